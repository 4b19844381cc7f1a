// What the package assumes about Stripe. DESIGN.md has the source of each assumption.
// The cards and the evidence are those of https://docs.stripe.com/testing.

import { randomUUID } from "node:crypto";
import { toStripeAmount } from "../currencies.js";
import { hasFailed, kassaIdOf } from "../stripe.js";
import { AMOUNT, expect, expectRefusal, type Trial } from "./trial.js";

/** Each function throws if its assumption does not hold. */
export const ASSUMPTIONS: Record<string, (trial: Trial) => Promise<void>> = {
  async "A card is authorized without a return_url, which causes payment_intent.amount_capturable_updated."(trial) {
    const { id, status } = await trial.authorize();
    expect(status === "requires_capture", `The payment is ${status}.`);
    await trial.waitForEvent("payment_intent.amount_capturable_updated", id);
    await trial.stripe.paymentIntents.cancel(id);
  },

  async "A payment is captured once and in full, which causes payment_intent.succeeded."(trial) {
    const id = await trial.charge();
    const { status, amount_received } = await trial.stripe.paymentIntents.retrieve(id);
    expect(status === "succeeded" && amount_received === AMOUNT, `The payment is ${status}, with ${amount_received}.`);
    await expectRefusal(trial.stripe.paymentIntents.capture(id), "a second capture");
    await trial.waitForEvent("payment_intent.succeeded", id);
  },

  async "A cancelled payment is never charged, and causes payment_intent.canceled."(trial) {
    const { id } = await trial.stripe.paymentIntents.cancel((await trial.authorize()).id);
    await expectRefusal(trial.stripe.paymentIntents.capture(id), "the capture of a cancelled payment");
    await trial.waitForEvent("payment_intent.canceled", id);
  },

  async "A repeated idempotency key gets the first answer."(trial) {
    const [payment_intent, idempotencyKey] = [await trial.charge(), randomUUID()];
    const refund = () => trial.stripe.refunds.create({ payment_intent, amount: 100 }, { idempotencyKey });
    const [first, second] = [await refund(), await refund()];
    expect(first.id === second.id, "One key has made two refunds.");
  },

  async "A refund is listed at once with its label, and causes refund.created."(trial) {
    const payment_intent = await trial.charge();
    await trial.stripe.refunds.create({ payment_intent, amount: 100, metadata: { kassa_refund: "茶 1" } });
    const { data } = await trial.stripe.refunds.list({ payment_intent });
    expect(data.map(kassaIdOf).join() === "茶 1", "The list lacks the refund or its label.");
    await trial.waitForEvent("refund.created", payment_intent);
  },

  async "Refunds cannot exceed the charge."(trial) {
    const refund = { payment_intent: await trial.charge(), amount: 0.6 * AMOUNT };
    await trial.stripe.refunds.create(refund);
    await expectRefusal(trial.stripe.refunds.create(refund), "refunds beyond the charge");
  },

  async "A refund can fail later, which causes refund.failed."(trial) {
    const payment_intent = await trial.charge("pm_card_refundFail");
    await trial.stripe.refunds.create({ payment_intent });
    await trial.waitFor("a failed refund", async () =>
      (await trial.stripe.refunds.list({ payment_intent })).data.some(hasFailed),
    );
    await trial.waitForEvent("refund.failed", payment_intent);
  },

  async "A disputed payment takes new metadata, and keeps the old."(trial) {
    const id = await trial.charge("pm_card_createDispute");
    await trial.waitForDispute(id, "a dispute", () => true);
    await trial.stripe.paymentIntents.update(id, { metadata: { kassa_blocked_check: "yes" } });
    const { metadata } = await trial.stripe.paymentIntents.retrieve(id);
    expect(metadata.kassa_check && metadata.kassa_blocked_check, `The metadata is ${JSON.stringify(metadata)}.`);
  },

  async "A dispute's balance transactions show the money withdrawn and reinstated, each with its event."(trial) {
    const payment = await trial.charge("pm_card_createDispute");
    const { id } = await trial.waitForDispute(payment, "a withdrawal", (it) =>
      it.balance_transactions.some(({ amount }) => amount < 0),
    );
    await trial.waitForEvent("charge.dispute.funds_withdrawn", payment);
    await trial.stripe.disputes.update(id, { evidence: { uncategorized_text: "winning_evidence" }, submit: true });
    await trial.waitForDispute(
      payment,
      "a reinstatement",
      (it) => it.status === "won" && it.balance_transactions.some(({ amount }) => amount > 0),
    );
    await trial.waitForEvent("charge.dispute.funds_reinstated", payment);
  },

  async "A payment that is charged back cannot be refunded."(trial) {
    const payment_intent = await trial.charge("pm_card_createDispute");
    await trial.waitForDispute(payment_intent, "a dispute", () => true);
    await expectRefusal(trial.stripe.refunds.create({ payment_intent, amount: 100 }), "a refund during a dispute");
  },

  async "An inquiry moves no money."(trial) {
    const inquiry = await trial.waitForDispute(
      await trial.charge("pm_card_createDisputeInquiry"),
      "an inquiry",
      () => true,
    );
    expect(inquiry.balance_transactions.length === 0, "The inquiry has a balance transaction.");
  },

  async "Yen count in whole units, and ISK in hundredths."(trial) {
    // In hundredths, ¥500 would be below the minimum. In whole units, 50,050 ISK would be an amount like any other.
    const { id } = await trial.authorize(undefined, toStripeAmount("500", "JPY"), "jpy");
    await trial.stripe.paymentIntents.cancel(id);
    await trial.stripe.paymentIntents.cancel(
      (await trial.authorize(undefined, toStripeAmount("500", "ISK"), "isk")).id,
    );
    await expectRefusal(trial.authorize(undefined, 50_050, "isk"), "a fraction of a króna");
  },

  async "A payment has a minimum of about €0.50."(trial) {
    await expectRefusal(trial.authorize(undefined, 20), "a payment of €0.20");
  },

  async "Without manual capture, a later confirmation charges in full, which causes payment_intent.succeeded."(trial) {
    const { id } = await trial.create();
    await trial.stripe.paymentIntents.confirm(id, { payment_method: "pm_card_visa" });
    await trial.waitForEvent("payment_intent.succeeded", id);
    const { amount_received } = await trial.stripe.paymentIntents.retrieve(id);
    expect(amount_received === AMOUNT, `The payment has received ${amount_received}.`);
  },

  async "A failed attempt leaves the payment open, and causes payment_intent.payment_failed."(trial) {
    const { id } = await trial.create();
    const payment_method = "pm_card_visa_chargeDeclined";
    await expectRefusal(trial.stripe.paymentIntents.confirm(id, { payment_method }), "a card that it should decline");
    const { status } = await trial.stripe.paymentIntents.retrieve(id);
    expect(status === "requires_payment_method", `The payment is ${status}.`);
    await trial.waitForEvent("payment_intent.payment_failed", id);
  },

  async "A partial capture shows in amount_received, and makes no refund."(trial) {
    const { id } = await trial.authorize();
    const { amount_received } = await trial.stripe.paymentIntents.capture(id, { amount_to_capture: AMOUNT / 2 });
    const { data } = await trial.stripe.refunds.list({ payment_intent: id });
    expect(
      amount_received === AMOUNT / 2 && data.length === 0,
      `The payment has received ${amount_received}, and has ${data.length} refunds.`,
    );
  },
};

export const NOT_TRIED = [
  "An authorization expires, usually after 7 days, and the payment is then canceled.",
  "A capture that the bank declines gets 402.",
  "A debit is processing for days, and a failure after its success becomes a dispute.",
  "Checkout's payment gets only the metadata of payment_intent_data, and leads to its session.",
  "Checkout's payment can be cancelled only while it is authorized.",
  "An idempotency key is kept for a day, and also repeats a 500.",
  "A failed or canceled refund is never paid later.",
  "A partly won dispute stays lost, and an appeal by itself moves no money.",
  "Events can be listed for 30 days, and show up at most five minutes late.",
  "A webhook's signature covers its exact body. Stripe resends a failed webhook.",
  "An account may read 500 times for each transaction, and at least 10,000 times a month.",
];
