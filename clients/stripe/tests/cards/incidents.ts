// What happens to a payment at Stripe without the shop. Each incident also says what the customer is then entitled to.

import type { Order } from "kassa-client/exact";
import { advanceDispute, chargeBack, failRefund, inquire } from "../bank.js";
import { recordPayment, refund, refundInDashboard } from "../sales.js";
import { stripe } from "../setup.js";
import { type Customer, cents, euros, forMugs, sum, takeMugBack } from "./customers.js";
import { askToSettle } from "./faults.js";
import { cluster } from "./upgrade.js";

/** `amount` is the most that the incident may take of the payment. */
type Sale = { payment: string; amount: number; order: Order; customer: Customer };

/** The function that it returns ends the incident. */
type Incident = (sale: Sale) => Promise<() => Promise<unknown>>;

export const refundsFail: Incident = async ({ payment }) => {
  const { data } = await stripe.refunds.list({ payment_intent: payment });
  return () => Promise.all(data.map((sent) => failRefund(sent)));
};

const disputeIsLost: Incident = async ({ payment, amount, customer }) => {
  const dispute = await chargeBack(payment, amount);
  return () => {
    customer.credit += amount;
    return advanceDispute(dispute, "lost");
  };
};

/** After a refund without lines, a mug has no default amount. */
const forMug =
  (incident: Incident): Incident =>
  (sale) => {
    const fits = sale.amount >= sale.customer.price && sale.order.refunds.every(({ lines }) => lines.length > 0);
    return (fits ? incident : disputeIsLost)(sale);
  };

/** The mug comes back during its dispute. Staff subtract what the order shows as settled, as 0.12.0 asks them to. */
const mugIsDisputed = (outcome: "won" | "lost") =>
  forMug(async ({ payment, customer }) => {
    const dispute = await chargeBack(payment, customer.price);
    await askToSettle(payment);
    const order = await customer.paidOrder();
    const settled = sum(order.refunds.map(({ settled_amount }) => cents(settled_amount)));
    customer.credit += customer.price;
    await takeMugBack(order, "disputed", settled > 0 ? euros(customer.price - settled) : undefined);
    return () => advanceDispute(dispute, outcome, outcome === "won" ? customer.price : undefined);
  });

/** Staff and the workers race to record a chargeback. */
const staffRecordDispute =
  (knowsId: boolean): Incident =>
  async ({ payment, order, customer }) => {
    const dispute = await chargeBack(payment, 40);
    if (cluster.hasLevel7) await recordPayment(order, "-0.4", "provider", knowsId ? dispute : undefined);
    return () => {
      customer.credit += 40;
      return advanceDispute(dispute, "lost");
    };
  };

/** The id of a refund that must never reach the card. */
export const REFUSED = "refused";

/** A customer disputes a part of what staff then refund. Staff add store credit, and the dispute ends. */
const refundIsRefused =
  (outcome: "won" | "lost", isRecordedFirst: boolean): Incident =>
  async ({ payment, order, customer }) => {
    const dispute = await chargeBack(payment, 40);
    if (isRecordedFirst) await askToSettle(payment);
    customer.credit += 70;
    await refund(order, REFUSED, forMugs(70));
    return async () => {
      customer.credit += 29;
      await refund(order, "credit", { ...forMugs(29), to: "wallet" });
      await advanceDispute(dispute, outcome, outcome === "won" ? 40 : undefined);
    };
  };

export const INCIDENTS: Incident[] = [
  disputeIsLost,
  refundIsRefused("won", true),
  async function twoDashboardRefunds({ payment, customer }) {
    const giveGoodwill = (amount: number) => {
      customer.credit += amount;
      return refundInDashboard(payment, amount);
    };
    await giveGoodwill(101);
    return () => giveGoodwill(52);
  },
  refundIsRefused("lost", false),
  async function disputeIsWon({ payment, amount }) {
    const dispute = await chargeBack(payment, amount);
    return () => advanceDispute(dispute, "won", amount);
  },
  mugIsDisputed("won"),
  async function inquiryIsClosed({ payment, amount }) {
    const dispute = await inquire(payment, amount);
    return () => advanceDispute(dispute, "warning_closed");
  },
  staffRecordDispute(false),
  async function dashboardRefundFails({ payment, amount, customer }) {
    customer.credit += amount;
    const byHand = await refundInDashboard(payment, amount);
    return () => failRefund(byHand);
  },
  refundIsRefused("won", false),
  async function disputeIsWonAtOnceAndAnotherIsLost({ payment, amount, customer }) {
    await advanceDispute(await chargeBack(payment, amount), "won", amount);
    return async () => {
      customer.credit += 77;
      await advanceDispute(await chargeBack(payment, 77), "lost");
    };
  },
  refundsFail,
  async function lostDisputeIsWon({ payment, amount, customer }) {
    const dispute = await chargeBack(payment, amount);
    customer.credit += amount;
    await advanceDispute(dispute, "lost");
    return () => {
      customer.credit -= amount;
      return advanceDispute(dispute, "won", amount);
    };
  },
  refundIsRefused("lost", true),
  forMug(async function mugIsRefundedInDashboard({ payment, customer }) {
    customer.credit += customer.price;
    customer.hasMugRefunded = true;
    await refundInDashboard(payment, customer.price);
    return async () => {};
  }),
  staffRecordDispute(true),
  mugIsDisputed("lost"),
  async function disputeIsPartlyWon({ payment, amount, customer }) {
    const dispute = await chargeBack(payment, amount);
    return () => {
      customer.credit += amount - 60;
      return advanceDispute(dispute, "lost", 60);
    };
  },
  async function refundFailsAndIsDisputed(sale) {
    const failRefunds = await refundsFail(sale);
    const dispute = await chargeBack(sale.payment, 40);
    return () => failRefunds().then(() => advanceDispute(dispute, "won", 40));
  },
];
