import { Kassa } from "kassa-client/exact";
import type Stripe from "stripe";
import { verifyKassa, verifyStripe } from "./access.js";
import { Reconciler } from "./job/reconciler.js";
import type { ListedMatter } from "./job/state.js";
import { checkSettings, type Settings, SetupError } from "./settings.js";
import type { Settlement } from "./settle/outcomes.js";
import { connectToStripe, isPaymentId } from "./stripe.js";
import { escapeInvisible, messageOf } from "./text.js";
import { type Refusal, Webhook } from "./webhook.js";

/** A customer may be waiting for `settle`, and the job tries again anyway. */
const KASSA_RETRY_MS = 8000;

/** Keeps the orders of one shop in agreement with their payments at Stripe. */
export class KassaStripe {
  readonly kassa: Kassa;
  /** The shop may create its PaymentIntents with this client. */
  readonly stripe: Stripe;
  readonly #reconciler: Reconciler;
  readonly #webhook: Webhook;

  /** Sends no request. Throws a `SetupError` for a wrong setting, an unconfirmed live key or a damaged state file. */
  constructor(settings: Settings) {
    checkSettings(settings);
    try {
      // Money moves on these answers, so KASSA_TRUST_ANSWERS must not count here.
      const options = { retryMs: KASSA_RETRY_MS, trustAnswers: false };
      this.kassa = new Kassa({ url: settings.kassaUrl, token: settings.kassaToken, ...options });
    } catch (error) {
      throw new SetupError(`KASSA_URL or KASSA_TOKEN is wrong: ${messageOf(error)}`);
    }
    this.stripe = connectToStripe(settings.stripeKey, settings.stripeUrl);
    const log = (line: string) => (settings.log ?? console.error)(escapeInvisible(line));
    this.#reconciler = new Reconciler(
      { kassa: this.kassa, stripe: this.stripe, orders: settings.orders, cluster: settings.cluster, log },
      settings,
    );
    this.#webhook = new Webhook(this.stripe, settings.webhookSecret, (payment) => this.settle(payment), log);
  }

  /** Throws a `SetupError` unless Stripe takes the key, kassa takes the token and has level 4, and the state can be saved. */
  async verify(): Promise<void> {
    await verifyStripe(this.stripe);
    await verifyKassa(this.kassa);
    try {
      this.#reconciler.save();
    } catch (error) {
      throw new SetupError(`Cannot write to STATE_DIR: ${messageOf(error)}`);
    }
  }

  /**
   * Does whatever is left to do about a PaymentIntent. It asks Stripe and kassa, so the id may come from a browser.
   * Calls may come late, twice or at the same time. If this throws, the job tries again.
   */
  async settle(payment: string): Promise<Settlement> {
    return isPaymentId(payment) ? this.#reconciler.agenda.settlePayment(payment) : { outcome: "ignored", matters: [] };
  }

  /** Verifies one of Stripe's webhooks, settles its payment, and gives the answer for Stripe. The body must be unread. */
  async handleWebhook(request: Request): Promise<Response> {
    return this.#webhook.handle(request);
  }

  /** The background job, which pays refunds and keeps the list. After `signal`, it ends the tries that have begun, and saves. */
  run(signal?: AbortSignal): Promise<void> {
    return this.#reconciler.run(signal);
  }

  /** What needs a person, oldest first. The list is complete only in a process that runs the job. */
  matters(): ListedMatter[] {
    return this.#reconciler.agenda.matters();
  }

  /** Takes a matter off this process's list, and changes nothing in kassa or at Stripe. Returns false for an unknown id. */
  dismiss(id: string): boolean {
    return this.#reconciler.dismiss(id);
  }

  /**
   * `failing` names the job's tasks whose last try has failed. `unsettled` counts the orders and payments that wait, and `backlog`
   * those of them that wait only for their turn. `refusedWebhooks` counts since the start of this process.
   */
  health(): { failing: string[]; unsettled: number; backlog: number; refusedWebhooks: Record<Refusal, number> } {
    const { failures, agenda } = this.#reconciler;
    const { unsettled, backlog } = agenda;
    return { failing: [...failures.keys()], unsettled, backlog, refusedWebhooks: { ...this.#webhook.refused } };
  }
}
