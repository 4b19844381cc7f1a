// Recording that the provider has failed to pay a refund, and voiding a refund that should not count.

import type { Order, Refund } from "kassa-client";
import { path } from "kassa-client/transport";
import { exact, money } from "../../shared/amounts";
import { offsetOf } from "../../shared/debts";
import { kindOf, unitsCameBack } from "../../shared/refund";
import { balancesOf, present } from "../../shared/wording";
import { isolate } from "../../text";
import { kassa } from "../api";
import { field, noteInput } from "../fields";
import { describeUnits } from "../names";
import { voidWarning } from "../refund-warnings";
import { hasLevel4, requireLevel7 } from "../settings";
import { muted, type Warning } from "../widgets";
import type { Action, Draft, Offer } from "./dialog";
import { debtAfterwards } from "./order";

/** The corrections of the order's refund with this index. */
export function refundCorrections(index: number) {
  const failing: Action<Order> = (order) => failRefund(order, order.refunds[index]!);
  const voiding: Action<Order> = (order) => voidRefund(order, order.refunds[index]!);
  return (order: Order) => {
    const { amount, external_amount } = order.refunds[index]!;
    return present<Offer<Order>>(
      external_amount !== "0" && ["Refund failed", failing, "shop"],
      amount !== "0" && hasLevel4() && ["Void", voiding, "shop"],
    );
  };
}

async function failRefund(order: Order, refund: Refund): Promise<Draft> {
  await requireLevel7();
  const [shown, reason] = [money(refund.external_amount, order.currency), noteInput(true)];
  return {
    title: `A refund of order ${isolate(order.id)} has failed`,
    warnings: [
      `Go on only if the provider has not paid the ${shown} to the card, and never will. Otherwise the customer may be paid twice.`,
    ],
    fields: [field("Reason (no personal data)", reason)],
    plan: () => ({
      method: "POST",
      path: path`orders/${order.ref}/refunds/${refund.id}/fail`,
      body: { reason: reason.value.trim(), if_version: order.version },
      question: `Record that ${shown} has not reached the card?`,
      effects: present(
        "The refund and its tax still count.",
        refund.wallet_amount !== "0" &&
          `The customer keeps the ${money(refund.wallet_amount, order.currency)} that went to the wallet.`,
        debtAfterwards(order, -exact(refund.external_amount)),
      ),
      done: `Recorded that ${shown} has not reached the card.`,
    }),
  };
}

const WHEN_TO_VOID = {
  refund: "Void a refund only if it was entered by mistake.",
  chargeback: "Void a chargeback if the provider has returned its money, or if it was entered by mistake.",
  "write-off": "Void a write-off if its money has come after all, or if it was entered by mistake.",
};

async function voidRefund(order: Order, refund: Refund): Promise<Draft> {
  const show = (amount: string) => money(amount, order.currency);
  const [kind, reason] = [kindOf(order, refund), noteInput(true)];
  return {
    title: `Void a ${kind} of order ${isolate(order.id)}`,
    warnings: [providerWarning(order, refund), await lowWalletWarning(order, refund), restockWarning(order, refund)],
    fields: [muted(WHEN_TO_VOID[kind]), field("Reason (no personal data)", reason)],
    plan: () => ({
      method: "POST",
      path: path`orders/${order.ref}/refunds/${refund.id}/void`,
      body: { reason: reason.value.trim(), if_version: order.version },
      question: `Void the ${kind} of ${show(refund.amount)}?`,
      warnings: [voidWarning(order, refund)],
      effects: present(
        `The ${kind} no longer counts${refund.tax === "0" ? "" : `, so its ${show(refund.tax)} of tax is due again`}.`,
        refund.wallet_amount !== "0" && `${show(refund.wallet_amount)} is taken out of the customer's wallet at once.`,
        refund.lines.some((line) => unitsCameBack(refund, line)) &&
          `The units stay ${refund.unshipped ? "cancelled" : "returned"}.`,
        debtAfterwards(order, offsetOf(refund)),
      ),
      done: `Voided the ${kind} of ${show(refund.amount)}.`,
    }),
  };
}

function providerWarning({ currency }: Order, { external_amount, settled_amount }: Refund): Warning {
  const condition =
    settled_amount === "0"
      ? external_amount !== "0" &&
        `Go on only if the ${money(external_amount, currency)} has not gone to the card, and never will. ` +
          "If the refund was right, but the provider could not pay it, use Refund failed instead."
      : `Go on only if the customer does not have the ${money(settled_amount, currency)}, as when a dispute is won.`;
  return (
    condition &&
    `A void recalls nothing from the provider, so a customer who keeps the money can be refunded twice. ${condition}`
  );
}

async function lowWalletWarning(order: Order, refund: Refund): Promise<Warning> {
  const show = (amount: bigint) => money(amount, order.currency);
  const part = exact(refund.wallet_amount);
  if (!part) return false;
  const balance = exact(balancesOf(await kassa().getCustomer(order.customer)).get(order.currency) ?? "0");
  return (
    balance < part &&
    `This void takes ${show(part)} out of the wallet, which has only ${show(balance)}. kassa refuses it while ` +
      `${show(part - balance)} is missing. The customer has spent that money, so what you add to the wallet is a gift.`
  );
}

/** A void takes back only the money. After a mistaken return, kassa would go on selling units that do not exist. */
function restockWarning(order: Order, { lines, unshipped }: Refund): Warning {
  const restocked = lines.filter(({ restock }) => restock);
  return (
    restocked.length > 0 &&
    `These units stay on sale after the void: ${describeUnits(order, restocked, Infinity).join(", ")}. ` +
      `If they ${unshipped ? "are not on the shelf" : "never came back"}, correct the stock with Count on each item's page.`
  );
}
