// What staff can do about the money that is outstanding on an order.

import type { Order } from "kassa-client";
import { capitalize, make } from "../../dom";
import { describeDebt, outstanding } from "../../shared/debts";
import { present } from "../../shared/wording";
import { writeOffWarning } from "../refund-warnings";
import { hasRight } from "../rights";
import { card, muted } from "../widgets";

const IF_CUSTOMER_OWES =
  "When the money comes, use Record payment. If it never will, or if it was goodwill, use Write off. " +
  "For units that come back, use Refund, which pays only what the customer does not owe.";
const IF_SHOP_OWES =
  "Check that nobody has paid the customer yet, and that no dispute is open. Then pay by bank transfer or in the provider's " +
  "dashboard, and use Record payment, unless the shop's program records that payment. Record payment can also pay into the wallet.";

/** An order on which nobody owes anything has no such card. */
export function debtCard(order: Order): HTMLElement | false {
  const amount = outstanding(order);
  if (!amount || !hasRight("shop")) return false;
  const warnings = present(writeOffWarning(order)).map((warning) => make("p", "note warn", warning));
  const advice = muted(amount > 0n ? IF_CUSTOMER_OWES : IF_SHOP_OWES);
  return card(capitalize(describeDebt(amount, order.currency)), [...warnings, advice]);
}
