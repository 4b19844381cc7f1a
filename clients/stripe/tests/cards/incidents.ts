// What happens to a payment at Stripe without the shop.

import type { Order } from "kassa-client/exact";
import { advanceDispute, chargeBack, failRefund, inquire } from "../bank.js";
import { refund, refundInDashboard } from "../sales.js";
import { stripe } from "../setup.js";
import { askToSettle } from "./faults.js";

/** Takes at most `amount` of the payment. The function that it returns ends the incident. */
type Incident = (payment: string, amount: number, order: Order) => Promise<() => Promise<unknown>>;

export const refundsFail: Incident = async (payment_intent) => {
  const { data } = await stripe.refunds.list({ payment_intent });
  return () => Promise.all(data.map((sent) => failRefund(sent)));
};

export const INCIDENTS: Incident[] = [
  async function disputeIsLost(payment, amount) {
    const dispute = await chargeBack(payment, amount);
    return () => advanceDispute(dispute, "lost");
  },
  async function twoDashboardRefunds(payment) {
    await refundInDashboard(payment, 101);
    return () => refundInDashboard(payment, 52);
  },
  async function disputeIsWon(payment, amount) {
    const dispute = await chargeBack(payment, amount);
    return () => advanceDispute(dispute, "won", amount);
  },
  async function inquiryIsClosed(payment, amount) {
    const dispute = await inquire(payment, amount);
    return () => advanceDispute(dispute, "warning_closed");
  },
  async function dashboardRefundFails(payment, amount) {
    const byHand = await refundInDashboard(payment, amount);
    return () => failRefund(byHand);
  },
  async function disputeIsWonAtOnceAndAnotherFollows(payment, amount) {
    await advanceDispute(await chargeBack(payment, amount), "won", amount);
    return () => chargeBack(payment, 77);
  },
  refundsFail,
];

/** The id of a refund that must never reach the card. */
export const REFUSED = "refused";

/** Staff refund during a dispute. They give store credit instead, and the dispute ends. */
const refundIsRefused =
  (outcome: "won" | "lost", isRecordedFirst: boolean): Incident =>
  async (payment, _, order) => {
    const dispute = await chargeBack(payment, 40);
    if (isRecordedFirst) await askToSettle(payment);
    await refund(order, REFUSED, { amount: "0.3" });
    return async () => {
      await refund(order, "credit", { amount: "0.29", to: "wallet" });
      await advanceDispute(dispute, outcome, outcome === "won" ? 40 : undefined);
    };
  };

export const REFUSALS = (["won", "lost", "won"] as const).flatMap((outcome) => [
  refundIsRefused(outcome, true),
  refundIsRefused(outcome, false),
]);
