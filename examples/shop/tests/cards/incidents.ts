// What happens to a payment at Stripe without the shop.

import { advanceDispute, chargeBack, failRefund, inquire } from "../bank.js";
import { stripe } from "../setup.js";

/** Takes at most `amount` of the payment. The function that it returns ends the incident. */
type Incident = (payment: string, amount: number) => Promise<() => Promise<unknown>>;

const refundInDashboard = (payment_intent: string, amount: number) => stripe.refunds.create({ payment_intent, amount });

export const refundsFail: Incident = async (payment_intent) => {
  const { data } = await stripe.refunds.list({ payment_intent });
  return () => Promise.all(data.map((refund) => failRefund(refund)));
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
    const refund = await refundInDashboard(payment, amount);
    return () => failRefund(refund);
  },
  async function disputeIsWonAtOnceAndAnotherFollows(payment, amount) {
    await advanceDispute(await chargeBack(payment, amount), "won", amount);
    return () => chargeBack(payment, 77);
  },
  refundsFail,
];
