// The plain sums of both systems, with which a person can check a matter. No decision rests on them.

import { fromMinorUnits, type Order, toMinorUnits } from "kassa-client/exact";
import type Stripe from "stripe";
import { fromStripeAmount, isSupported } from "../currencies.js";
import { hasFailed } from "../stripe.js";
import { type Books, listDisputes, listRefunds, sum } from "./books.js";
import { disputesOf, withheldBy } from "./withdrawals.js";

/**
 * Decimals, in the matter's currency. A side is null if its system has nothing in that currency, or could not be asked.
 * A paid order agrees with its payment if `charged - refunded - withdrawn` at Stripe equals
 * `total - refunded - (wallet.paid - wallet.refunded) - outstanding - paid_otherwise` in kassa.
 */
export interface Figures {
  /** `refunded` leaves out failed refunds. `withdrawn` is what disputes have taken and not given back, without fees. */
  stripe: { charged: string; refunded: string; withdrawn: string } | null;
  /** An optional field is absent if it is 0. */
  kassa: {
    total: string;
    refunded: string;
    /** The wallet's part of `total` and of `refunded`. */
    wallet?: { paid: string; refunded: string };
    outstanding?: string;
    /** The sum of the order's payments that did not go through the provider. */
    paid_otherwise?: string;
  } | null;
}

export function figuresOfOrder(order: Order): Figures["kassa"] {
  const { total, refunded, wallet_amount, refunds, currency, outstanding = "0", payments = [] } = order;
  const credits = refunds.map((record) => record.wallet_amount).filter((amount) => amount !== "0");
  const others = payments.filter(({ via }) => via !== "provider").map(({ amount }) => amount);
  const plain = { total, refunded, ...(outstanding !== "0" && { outstanding }) };
  if (wallet_amount === "0" && credits.length === 0 && others.length === 0) return plain;
  // Only a named currency has a smallest coin to count in.
  if (currency === null) return null;
  const sumOf = (amounts: string[]) => fromMinorUnits(sum(amounts.map((it) => toMinorUnits(it, currency))), currency);
  return {
    ...plain,
    ...((wallet_amount !== "0" || credits.length > 0) && { wallet: { paid: wallet_amount, refunded: sumOf(credits) } }),
    ...(sumOf(others) !== "0" && { paid_otherwise: sumOf(others) }),
  };
}

export function figuresInBooks(books: Books): Figures["stripe"] {
  if (books.payment.currency.toUpperCase() !== books.order.currency) return null;
  return figuresWith(
    books.payment,
    books.refunds,
    sum(disputesOf(books).map(({ amount, estimate }) => estimate ?? amount)),
  );
}

/** Without an order's records, a dispute that was taken in another currency counts in full. */
export function figuresOfPayment(
  payment: Stripe.PaymentIntent,
  refunds: Stripe.Refund[] = [],
  disputes: Stripe.Dispute[] = [],
): Figures["stripe"] {
  const costOf = (dispute: Stripe.Dispute) =>
    dispute.balance_transactions.every((it) => it.currency === payment.currency) ? withheldBy(dispute) : dispute.amount;
  return figuresWith(payment, refunds, sum(disputes.filter((it) => withheldBy(it) > 0).map(costOf)));
}

export async function readFigures(stripe: Stripe, payment: Stripe.PaymentIntent): Promise<Figures["stripe"]> {
  if (payment.status !== "succeeded") return figuresOfPayment(payment);
  return figuresOfPayment(payment, await listRefunds(stripe, payment.id), await listDisputes(stripe, payment.id));
}

function figuresWith(payment: Stripe.PaymentIntent, refunds: Stripe.Refund[], withdrawn: number): Figures["stripe"] {
  const currency = payment.currency.toUpperCase();
  if (!isSupported(currency)) return null;
  const refunded = sum(refunds.filter((refund) => !hasFailed(refund)).map(({ amount }) => amount));
  return {
    charged: fromStripeAmount(payment.amount_received, currency),
    refunded: fromStripeAmount(refunded, currency),
    withdrawn: fromStripeAmount(withdrawn, currency),
  };
}
