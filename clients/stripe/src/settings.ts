// The settings, and the variables that they come from.

import { quote } from "./text.js";

const LIVE_CONFIRMATION = "never-tested-against-stripe";
/** Stands for the cluster's name if no other cluster uses the Stripe account. */
export const UNSHARED_ACCOUNT = "unshared-account";
/** A day. Far longer waits overflow a timer, which then fires at once. */
const SECONDS_MAX = 86_400;

/** A setting, key, token or cluster that cannot work. The message says what to change. */
export class SetupError extends Error {
  override name = "SetupError";
}

export interface Settings {
  /** `KASSA_URL`: kassa's nginx, or several pods. */
  kassaUrl: string | string[];
  /** `KASSA_TOKEN`: a token with the right `shop`. */
  kassaToken?: string;
  /** `KASSA_STRIPE_ORDERS`: the `metadata` that marks the orders to settle. `{}` means all orders. */
  orders: Record<string, string>;
  /**
   * `KASSA_STRIPE_CLUSTER`: this cluster's name, which each of its payments must have as `metadata.kassa_cluster`.
   * With `unshared-account` instead, every payment of the Stripe account counts as this cluster's.
   */
  cluster: string;
  /** `STRIPE_SECRET_KEY` */
  stripeKey: string;
  /** `STRIPE_WEBHOOK_SECRET` */
  webhookSecret: string;
  /** `STRIPE_URL`: the address of a stand-in for Stripe. */
  stripeUrl?: string;
  /** `KASSA_STRIPE_LIVE`: a live key needs the value `never-tested-against-stripe`. */
  live?: string;
  /** `STATE_DIR`: the folder for cursors and matters. The default is `state`. */
  stateDir?: string;
  /** `RECONCILE_SECONDS`: how often the job reads kassa's feed. The default is 2. */
  reconcileSeconds?: number;
  /** `STRIPE_POLL_SECONDS`: how often the job looks for lost webhooks. The default is 600. */
  stripePollSeconds?: number;
  /** Gets each line of the log. The default prints to standard error. */
  log?: (line: string) => void;
}

export type Variables = Record<string, string | undefined>;

/** An empty variable counts as not set. */
export function settingsFromEnv(env: Variables = process.env): Settings {
  return {
    kassaUrl: (env.KASSA_URL || "http://127.0.0.1:7900").split(",").map((url) => url.trim()),
    kassaToken: env.KASSA_TOKEN || undefined,
    orders: parseOrders(env.KASSA_STRIPE_ORDERS ?? ""),
    cluster: env.KASSA_STRIPE_CLUSTER ?? "",
    stripeKey: env.STRIPE_SECRET_KEY ?? "",
    webhookSecret: env.STRIPE_WEBHOOK_SECRET ?? "",
    stripeUrl: env.STRIPE_URL || undefined,
    live: env.KASSA_STRIPE_LIVE,
    stateDir: env.STATE_DIR || undefined,
    reconcileSeconds: env.RECONCILE_SECONDS ? Number(env.RECONCILE_SECONDS) : undefined,
    stripePollSeconds: env.STRIPE_POLL_SECONDS ? Number(env.STRIPE_POLL_SECONDS) : undefined,
  };
}

function parseOrders(text: string): Record<string, string> {
  if (text === "all") return {};
  const [, key, value] = text.match(/^([^=]+)=(.+)$/) ?? [];
  if (key && value) return { [key]: value };
  throw new SetupError(
    `KASSA_STRIPE_ORDERS is ${quote(text)}. Set it to the metadata of the orders that cards pay, such as channel=web, or to all.`,
  );
}

export const isTestKey = (key: string): boolean => /^[sr]k_test_\w+$/.test(key);

/** No message quotes a key. */
export function checkSettings(settings: Settings): void {
  const { stripeKey, webhookSecret, stripeUrl, live, reconcileSeconds, stripePollSeconds } = settings;
  if (!/^[sr]k_(test|live)_\w+$/.test(stripeKey)) {
    throw new SetupError("STRIPE_SECRET_KEY must be a secret or restricted key of Stripe, such as sk_test_….");
  }
  if (!isTestKey(stripeKey) && live !== LIVE_CONFIRMATION) {
    throw new SetupError(
      "STRIPE_SECRET_KEY is a live key, and kassa-stripe has never run against Stripe. Run `kassa-stripe check` with a test key. " +
        `To move real money anyway, set KASSA_STRIPE_LIVE=${LIVE_CONFIRMATION}.`,
    );
  }
  if (!/^whsec_\S+$/.test(webhookSecret)) {
    throw new SetupError("STRIPE_WEBHOOK_SECRET must be the webhook's secret (whsec_…), which `stripe listen` prints.");
  }
  if (typeof settings.orders !== "object" || settings.orders === null) {
    throw new SetupError('`orders` must be the metadata of the orders to settle, such as { channel: "web" }.');
  }
  checkCluster(settings.cluster);
  checkStripeUrl(stripeUrl);
  const waits = { RECONCILE_SECONDS: reconcileSeconds, STRIPE_POLL_SECONDS: stripePollSeconds };
  for (const [name, seconds] of Object.entries(waits)) {
    if (seconds === undefined || (seconds > 0 && seconds <= SECONDS_MAX)) continue;
    throw new SetupError(`${name} must be a number above 0, and at most ${SECONDS_MAX}.`);
  }
}

function checkCluster(cluster: string): void {
  if (!cluster) {
    throw new SetupError(
      "KASSA_STRIPE_CLUSTER is not set, so another cluster's payment could pay an order of this one. " +
        `If no other cluster uses this Stripe account, not even for staging, set it to ${UNSHARED_ACCOUNT}. ` +
        "Otherwise set it to a name that no other cluster has, and give each payment that name as metadata.kassa_cluster.",
    );
  }
  // A stray space would make the worker ignore all its own payments. Stripe allows 500 characters in a value of metadata.
  if (!/^\S(.{0,498}\S)?$/u.test(cluster)) {
    throw new SetupError(
      "KASSA_STRIPE_CLUSTER must be one line of at most 500 characters, without a space at either end.",
    );
  }
}

export function checkStripeUrl(url: string | undefined): void {
  if (url && !(/^https?:\/\/[^/?#@]+\/?$/.test(url) && URL.canParse(url))) {
    throw new SetupError("STRIPE_URL must look like http://127.0.0.1:8420. Leave it out to use Stripe itself.");
  }
}
