// The rules of settling, one at a time.

import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { describe, test } from "node:test";
import type { Order } from "kassa-client/exact";
import { Stripe } from "../src/index.js";
import { advanceDispute, chargeBack, failRefund, forgetKeys, inquire } from "./bank.js";
import {
  authorize,
  balanceOf,
  cardRefunds,
  hold,
  placeHold,
  refund,
  refundInDashboard,
  refundsAtStripe,
  ship,
  statusOf,
  TERMS,
  topUp,
  voidRefund,
} from "./sales.js";
import { capture, cards, ONE_UNIT, recordsOf, settle, textOf } from "./settling.js";
import { eventually, kassa, standIn, stripe } from "./setup.js";

const refusal = () =>
  Promise.reject(new Stripe.errors.StripeInvalidRequestError({ message: "The balance is too low." }));

async function sell(changes?: Parameters<typeof hold>[0]) {
  const sale = await hold(changes);
  assert.deepEqual(await cards.settle(sale.payment), { outcome: "paid", matters: [] });
  return sale;
}

/** The hold has ended, so a charge cannot capture the order. */
const endedHold = async () => kassa.releaseOrderByRef((await placeHold()).order.ref);

async function sellAndShip() {
  const sale = await sell();
  await ship(sale.order);
  return sale;
}

describe("a payment", () => {
  test("is captured once, and a second payment is cancelled", async () => {
    const { order, payment } = await hold();
    const second = await authorize(order);
    for (const id of [payment, second]) assert.deepEqual(await settle(id), []);
    assert.deepEqual([await statusOf(payment), await statusOf(second)], ["succeeded", "canceled"]);
  });

  test("is cancelled if its order is released, replaced or expired, or if its amount or currency is wrong", async () => {
    const [released, replaced, held] = await Promise.all([hold(), hold(), hold()]);
    await kassa.releaseOrderByRef(released.order.ref);
    const lines = [{ sku: replaced.sku, quantity: 1 }];
    const expired = await kassa.placeOrder(replaced.customer, "2", { ...TERMS, lines, hold_seconds: 1, replaces: "1" });
    await eventually(async () => assert.equal((await kassa.getOrderByRef(expired.ref)).state, "expired"));
    const wrong = await Promise.all([
      authorize(held.order, { amount: 100 }),
      authorize(held.order, { currency: "usd" }),
    ]);
    for (const payment of [released.payment, replaced.payment, await authorize(expired), ...wrong]) {
      assert.deepEqual([(await cards.settle(payment)).outcome, await statusOf(payment)], ["canceled", "canceled"]);
    }
    assert.equal((await kassa.getOrderByRef(held.order.ref)).state, "held");
  });

  test("is left alone if its order is another program's, or if it names no order", async () => {
    const { order, payment } = await hold({ metadata: { channel: "invoice" } });
    for (const id of [payment, await authorize(order, { metadata: {} }), "pi_unknown", "../refunds"]) {
      assert.deepEqual(await cards.settle(id), { outcome: "ignored", matters: [] });
    }
    assert.deepEqual(
      [await statusOf(payment), (await kassa.getOrderByRef(order.ref)).state],
      ["requires_capture", "held"],
    );
  });

  test("is not cancelled after a capture without a reference", async () => {
    const { order, payment } = await hold();
    await capture(order);
    assert.match(await textOf(payment), /captured without a reference/);
    assert.equal(await statusOf(payment), "requires_capture");
  });

  test("is listed until it is refunded, if it is charged for an order that is unknown or does not name it", async () => {
    const order = await endedHold();
    for (const kassa_order of [order.ref, "A".repeat(order.ref.length), "no ref\n"]) {
      const payment = await authorize(order, { capture_method: "automatic", metadata: { kassa_order } });
      assert.deepEqual(await settle(payment), ["charge_mismatch 8"]);
      await refundInDashboard(payment, 800);
      assert.deepEqual(await settle(payment), []);
      await chargeBack(payment, 800);
      assert.deepEqual(await settle(payment), ["charge_mismatch 8"]);
    }
  });

  test("that charges a paid order again is to be refunded, and no other stray is kept beside another payment", async () => {
    const { order } = await sell();
    const second = await authorize(order, { capture_method: "automatic" });
    assert.match(await textOf(second), RegExp(`the customer has paid twice:(\n- .*)*\n- .*refund ${second} in `));
    const unknown = await authorize(order, { metadata: { kassa_order: "A".repeat(order.ref.length) } });
    assert.match(await textOf(unknown), /gets the goods, and no other payment pays for them, capture/);
  });

  test("that does not fit its order is a new matter when its refund fails", async () => {
    const payment = await authorize(await endedHold(), { capture_method: "automatic" });
    assert.ok(cards.dismiss((await cards.settle(payment)).matters[0]!.id));
    await failRefund(await refundInDashboard(payment, 800));
    await settle(payment);
    assert.match(cards.matters().find((it) => it.payment === payment)!.problem, /Refund \S+ has failed/);
  });

  test("that does not fit its order stays listed while its refund waits at Stripe", async () => {
    const payment = await authorize(await endedHold(), { capture_method: "automatic" });
    await failRefund(await refundInDashboard(payment, 800), "pending", "insufficient_funds");
    assert.deepEqual(await settle(payment), ["refund_pending 8"]);
  });

  test("that does not fit its order is a new matter when it is disputed", async () => {
    const payment = await authorize(await endedHold(), { capture_method: "automatic" });
    const before = (await cards.settle(payment)).matters[0]!;
    assert.ok(cards.dismiss(before.id));
    await chargeBack(payment, 800);
    await settle(payment);
    assert.match(cards.matters().find((it) => it.payment === payment)!.problem, /Dispute \S+ has taken money back/);
  });

  test("that was never charged lists a later refund, since staff may have collected the money", async () => {
    const { order, payment } = await hold({ wallet_amount: "0" });
    await capture(order, payment).then(ship);
    await stripe.paymentIntents.cancel(payment);
    assert.deepEqual(await settle(payment), ["card_not_charged 10"]);
    await refund(order, "return", { lines: [{ line: 0, quantity: 2 }] });
    assert.match(await textOf(payment), /^No card gets refund "return"/);
  });

  test("is listed if staff capture only a part", async () => {
    const { order, payment } = await hold();
    await capture(order, payment);
    await stripe.paymentIntents.capture(payment, { amount_to_capture: 500 });
    assert.deepEqual(await settle(payment), ["charge_mismatch 3"]);
  });

  test("whose capture the bank declines gives the units and the wallet's part back", async (t) => {
    const { sku, customer, payment } = await hold();
    t.mock.method(cards.stripe.paymentIntents, "capture", () =>
      Promise.reject(new Stripe.errors.StripeCardError({ type: "card_error" })),
    );
    assert.deepEqual(await cards.settle(payment), { outcome: "canceled", matters: [] });
    assert.deepEqual(
      [await statusOf(payment), await balanceOf(customer), (await kassa.getItem(sku)).available],
      ["canceled", "5", 2],
    );
  });

  test("that expires after a parcel has left is listed, until the shipment is voided", async () => {
    const { sku, order, payment } = await hold();
    await capture(order, payment);
    await kassa.shipOrderByRef(order.ref, "parcel", { lines: ONE_UNIT.lines });
    await stripe.paymentIntents.cancel(payment);
    assert.deepEqual(await settle(payment), ["card_not_charged 3"]);
    await kassa.voidShipmentByRef(order.ref, "parcel", { reason: "test" });
    assert.deepEqual([await settle(payment), (await kassa.getItem(sku)).available], [[], 2]);
  });

  /** Staff have recorded a settled refund of €4 without lines. */
  async function expiredAfterSettledRefund(isShipped: boolean) {
    const sale = await hold();
    const { order, payment } = sale;
    await capture(order, payment);
    if (isShipped) await kassa.shipOrderByRef(order.ref, "parcel", { lines: ONE_UNIT.lines });
    await refund(order, "by-hand", { settled: true, amount: "4" });
    await stripe.paymentIntents.cancel(payment);
    const unitsAndBalance = async () => [(await kassa.getItem(sale.sku)).available, await balanceOf(sale.customer)];
    return { ...sale, unitsAndBalance };
  }

  test("that expires after a parcel and a settled refund is left to staff, who cancel with an amount", async () => {
    const { order, payment, unitsAndBalance } = await expiredAfterSettledRefund(true);
    assert.deepEqual([await settle(payment), await unitsAndBalance()], [["card_not_charged 8"], [0, "3"]]);
    assert.match(await textOf(payment), /units are not cancelled.*Do not ship/);
    await refund(order, "rest", { unshipped: true, amount: "1" });
    assert.deepEqual([await settle(payment), await unitsAndBalance()], [["card_not_charged 7"], [1, "3"]]);
    assert.match(await textOf(payment), /Collect the amount/);
  });

  test("that expires after a parcel and a settled refund is cancelled once that refund is voided", async () => {
    const { order, payment, unitsAndBalance } = await expiredAfterSettledRefund(true);
    await settle(payment);
    await voidRefund(order, "by-hand");
    assert.deepEqual([await settle(payment), await unitsAndBalance()], [["card_not_charged 3"], [1, "3"]]);
  });

  test("that expires after a parcel and store credit is left to staff, who cancel or void", async () => {
    for (const [step, left] of [
      [(order: Order) => refund(order, "rest", { unshipped: true, amount: "4" }), ["card_not_charged 4"]],
      [(order: Order) => voidRefund(order, "credit"), ["card_not_charged 3"]],
    ] as const) {
      const { order, payment, sku } = await hold();
      await capture(order, payment);
      await kassa.shipOrderByRef(order.ref, "parcel", { lines: ONE_UNIT.lines });
      await refund(order, "credit", { amount: "1", to: "wallet" });
      await stripe.paymentIntents.cancel(payment);
      assert.match(await textOf(payment), /units are not cancelled: a refund without lines/);
      await step(order);
      assert.deepEqual([await settle(payment), (await kassa.getItem(sku)).available], [left, 1]);
    }
  });

  test("that expires after a settled refund is cancelled if nothing has shipped", async () => {
    const { payment, unitsAndBalance } = await expiredAfterSettledRefund(false);
    await settle(payment);
    assert.deepEqual(await unitsAndBalance(), [2, "5"]);
  });

  test("and its refund are in Stripe's unit for the order's currency", async () => {
    for (const [currency, factor] of Object.entries({
      JPY: 1,
      KRW: 1,
      ISK: 100,
      UGX: 100,
      HUF: 100,
      TWD: 100,
      USD: 100,
    })) {
      const lines = [{ sku: "fee", quantity: 1, unit_price: "5000", stock: false }];
      const order = await kassa.placeOrder(randomUUID(), "1", { ...TERMS, currency, lines });
      const payment = await authorize(order, { amount: 5000 * factor });
      await cards.settle(payment);
      await refund(order, "first", { amount: "300" });
      await cards.settle(payment);
      assert.deepEqual(await cardRefunds(payment), [300 * factor]);
    }
  });

  test("is settled by a webhook only with a fresh signature of its body", async () => {
    const { payment } = await hold();
    const payload = JSON.stringify({
      type: "payment_intent.amount_capturable_updated",
      data: { object: { id: payment } },
    });
    const sign = (change: object) =>
      stripe.webhooks.generateTestHeaderString({ payload, secret: standIn.env.STRIPE_WEBHOOK_SECRET, ...change });
    const send = async (signature: string) => {
      const request = new Request("http://127.0.0.1/any/path", {
        method: "POST",
        body: payload,
        headers: { "Stripe-Signature": signature },
      });
      return [(await cards.handleWebhook(request)).status, await statusOf(payment)];
    };
    for (const bad of ["", sign({ secret: "whsec_other" }), sign({ payload: "{}" }), sign({ timestamp: 1 })]) {
      assert.deepEqual(await send(bad), [400, "requires_capture"]);
    }
    assert.deepEqual(await send(sign({})), [204, "succeeded"]);
  });
});

describe("a refund in kassa", () => {
  test("reaches the card once, with the label and key that every release has sent", async () => {
    const { order, payment } = await sell();
    for (const id of ["first", "茶"]) await refund(order, id, ONE_UNIT);
    await settle(payment);
    const idempotencyKey = `${payment}-${createHash("sha256").update("茶").digest("hex")}`;
    await stripe.refunds.create(
      { payment_intent: payment, amount: 300, metadata: { kassa_refund: "茶" } },
      { idempotencyKey },
    );
    assert.deepEqual(await cardRefunds(payment), [500, 300]);
  });

  test("is not sent again after a lost answer, when Stripe has forgotten the key", async (t) => {
    const { order, payment } = await sell();
    await refund(order, "first", { amount: "3" });
    const create = cards.stripe.refunds.create.bind(cards.stripe.refunds);
    t.mock.method(cards.stripe.refunds, "create", (...request: Parameters<typeof create>) =>
      create(...request).then(() => Promise.reject(new Error("lost"))),
    );
    await assert.rejects(cards.settle(payment), /lost/);
    await forgetKeys();
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [300]]);
  });

  for (const isLater of [true, false]) {
    test(`that Stripe refuses in a dispute stays listed and unpaid after a win ${isLater ? "weeks later" : "on the same day"}`, async () => {
      const { order, payment, customer } = await sellAndShip();
      const dispute = await chargeBack(payment, 200);
      await settle(payment);
      await refund(order, "scratch", { amount: "3" });
      assert.deepEqual(await settle(payment), ["refund_unpaid 3"]);
      assert.match(await textOf(payment), /will not be sent again. Stripe has refused it.*only if the dispute is won/);
      if (isLater) await refund(order, "credit", { amount: "2.99", to: "wallet" }).then(forgetKeys);
      await advanceDispute(dispute, "won", 200);
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["refund_unpaid 3"], []]);
      await voidRefund(order, "scratch");
      assert.deepEqual(await settle(payment), ["refund_owed 3"]);
      await refund(order, "again", { amount: "3" });
      assert.deepEqual(
        [await settle(payment), await cardRefunds(payment), await balanceOf(customer)],
        [[], [300], isLater ? "5.99" : "3"],
      );
    });
  }

  test("is not listed as unpaid before Stripe has the block, and a blocked repayment takes the debt over", async (t) => {
    const { order, payment } = await sell();
    await refund(order, "first", { amount: "3" });
    t.mock.method(cards.stripe.refunds, "create", refusal);
    t.mock.method(cards.stripe.paymentIntents, "update", () => Promise.reject(new Error("crash")), { times: 1 });
    await assert.rejects(cards.settle(payment), /crash/);
    assert.deepEqual(
      cards.matters().filter((matter) => matter.payment === payment),
      [],
    );
    await cards.settle(payment);
    await voidRefund(order, "first");
    await refund(order, "second", { amount: "3" });
    await cards.settle(payment);
    await voidRefund(order, "second");
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["refund_owed 3"], []]);
  });

  test("that staff pay in the dashboard while it waits is not paid again, even if that refund fails", async () => {
    for (const [amount, matters] of [
      [3, ["refund_unpaid 3", "withdrawal_unrecorded 3"]],
      [8, ["refund_unpaid 8", "withdrawal_unrecorded 8"]],
    ] as const) {
      const { order, payment } = await sellAndShip();
      await refund(order, "waiting", { amount: `${amount}` });
      const byHand = await refundInDashboard(payment, 100 * amount);
      assert.deepEqual(await settle(payment), matters);
      if (amount === 3) await failRefund(byHand).then(() => settle(payment));
      await voidRefund(order, "waiting");
      // Unless both refunds are from the same second, each is listed, with a step for debts that may overlap.
      assert.deepEqual(
        [[...new Set(await settle(payment))], await cardRefunds(payment)],
        amount === 3 ? [["refund_owed 3"], []] : [[], [800]],
      );
    }
  });

  test("is not paid after store credit of the same amount, or after a day", async (t) => {
    const [credited, old] = await Promise.all([sell(), sell()]);
    for (const { order } of [credited, old]) await refund(order, "waiting", { amount: "3" });
    await refund(credited.order, "credit", { amount: "3", to: "wallet" });
    assert.deepEqual([await settle(credited.payment), await cardRefunds(credited.payment)], [["refund_unpaid 3"], []]);
    const tomorrow = Date.now() + 25 * 3600_000;
    t.mock.method(Date, "now", () => tomorrow);
    assert.deepEqual([await settle(old.payment), await cardRefunds(old.payment)], [["refund_unpaid 3"], []]);
  });

  test("is not paid by a process that was suspended while staff voided it", async (t) => {
    const { order, payment } = await sell();
    await refund(order, "first", { amount: "3" });
    const [read, later] = [cards.kassa.getOrderByRef.bind(cards.kassa), Date.now() + 3600_000];
    t.mock.method(cards.kassa, "getOrderByRef").mock.mockImplementationOnce(async (ref: string) => {
      const stale = await read(ref);
      await voidRefund(order, "first");
      t.mock.method(Date, "now", () => later);
      return stale;
    }, 1);
    assert.deepEqual([(await cards.settle(payment)).matters, await cardRefunds(payment)], [[], []]);
  });

  test("that fails or is cancelled is voided, and listed until exactly its amount is refunded again", async () => {
    for (const status of ["failed", "canceled"]) {
      const { order, payment } = await sell();
      await refund(order, "first", { amount: "2" });
      await refund(order, "unrelated", { amount: "2" });
      await settle(payment);
      await failRefund((await refundsAtStripe(payment))[1]!, status);
      assert.deepEqual([await settle(payment), await recordsOf(order)], [["refund_owed 2"], ["voided", "0"]]);
      await refund(order, "other", { amount: "3" });
      assert.deepEqual(await settle(payment), ["refund_owed 2"]);
      await refund(order, "again", { amount: "2", to: "wallet" });
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [200, 300]]);
    }
  });

  test("that is blocked is not repaid by another of the same amount from before its void", async () => {
    for (const isSecondPaid of [false, true]) {
      const { order, payment } = await sellAndShip();
      const dispute = await chargeBack(payment, 200);
      await refund(order, "first", { amount: "1" }).then(() => settle(payment));
      if (isSecondPaid) await advanceDispute(dispute, "won", 200);
      await refund(order, "second", { amount: "1" }).then(() => settle(payment));
      await voidRefund(order, "first");
      if (!isSecondPaid) await voidRefund(order, "second");
      assert.deepEqual(await settle(payment), Array(isSecondPaid ? 1 : 2).fill("refund_owed 1"));
    }
  });

  test("is listed while Stripe's balance is too low to pay it", async () => {
    const { order, payment } = await sell();
    await refund(order, "first", { amount: "3" });
    await settle(payment);
    const sent = (await refundsAtStripe(payment))[0]!;
    await failRefund(sent, "pending", "insufficient_funds");
    assert.deepEqual(await settle(payment), ["refund_pending 3"]);
    await failRefund(sent, "succeeded");
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [300]]);
  });

  test("that is blocked stays listed if a restore loses it", async (t) => {
    const { order, payment } = await sell();
    const backup = await kassa.getOrderByRef(order.ref);
    await refund(order, "first", { amount: "3" });
    t.mock.method(cards.stripe.refunds, "create", refusal);
    await cards.settle(payment);
    t.mock.method(cards.kassa, "getOrderByRef", async () => backup);
    assert.match(await textOf(payment), /A refund of 3 was not sent to the card, and the order has lost it/);
    // Another worker has sent the refund while the block was written.
    await stripe.refunds.create({ payment_intent: payment, amount: 300, metadata: { kassa_refund: "first" } });
    assert.deepEqual(
      (await cards.settle(payment)).matters.map(({ kind }) => kind),
      ["refund_mismatch"],
    );
  });

  test("that fails with a wallet's part is left to staff, whose steps repay the card's part exactly", async () => {
    const { customer, order, payment } = await sell();
    await refund(order, "all", { unshipped: true });
    await settle(payment);
    await topUp(customer, "-5");
    await failRefund((await refundsAtStripe(payment))[0]!);
    assert.match(await textOf(payment), /part of 2 with "Adjust wallet".* void refund "\w+", and refund 10 /);
    await topUp(customer, "2");
    assert.deepEqual(await settle(payment), ["refund_unpaid 8"]);
    await voidRefund(order, "all");
    await refund(order, "again", { amount: "10", to: "wallet" });
    await topUp(customer, "-2");
    assert.deepEqual([await settle(payment), await balanceOf(customer), await cardRefunds(payment)], [[], "8", []]);
  });

  test("that fails because of a dispute is owed only once the dispute is won", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "first", { amount: "5" });
    await settle(payment);
    await failRefund((await refundsAtStripe(payment))[0]!, "failed", "charge_for_pending_refund_disputed");
    assert.match(await textOf(payment), /only if the dispute is won/);
    const dispute = await chargeBack(payment, 500);
    assert.deepEqual(await settle(payment), []);
    await advanceDispute(dispute, "won", 500);
    assert.deepEqual(await settle(payment), ["refund_owed 5"]);
    assert.doesNotMatch(await textOf(payment), /only if/);
  });

  test("that a restore has lost is not paid again under a new id, and is voided if it fails after it was settled", async () => {
    const { order, payment } = await sellAndShip();
    const lost = await stripe.refunds.create({
      payment_intent: payment,
      amount: 300,
      metadata: { kassa_refund: "lost" },
    });
    assert.deepEqual(await settle(payment), ["refund_mismatch 3"]);
    await refund(order, "new id", { amount: "3" });
    assert.deepEqual(await settle(payment), ["refund_unpaid 3", "refund_mismatch 3"]);
    await voidRefund(order, "new id");
    await refund(order, "again", { amount: "3", settled: true, reference: lost.id });
    await refund(order, "later", { amount: "2" });
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [300, 200]]);
    await failRefund(lost);
    assert.deepEqual([await settle(payment), await recordsOf(order)], [["refund_owed 3"], ["voided", "voided", "0"]]);
  });

  test("that a restore has lost leaves its unit listed, until staff cancel that for 0", async () => {
    const { order, payment } = await sell();
    const lost = await stripe.refunds.create({
      payment_intent: payment,
      amount: 500,
      metadata: { kassa_refund: "lost" },
    });
    assert.match(await textOf(payment), /cancel or return those with an "amount" of their value less/);
    await refund(order, "again", { amount: "5", settled: true, reference: lost.id });
    assert.deepEqual(await settle(payment), ["parcel_open 5"]);
    await refund(order, "unit", { ...ONE_UNIT, amount: "0" }).then(ship);
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [500]]);
  });

  test("that has failed is not repaid by an older dashboard refund that staff record again", async () => {
    const { order, payment } = await sellAndShip();
    const { id: reference } = await refundInDashboard(payment, 200);
    await settle(payment);
    const { refunds } = await refund(order, "second", { amount: "2" });
    await settle(payment);
    await failRefund((await refundsAtStripe(payment))[0]!).then(() => settle(payment));
    await voidRefund(order, refunds[0]!.id);
    await refund(order, "with its tax", { amount: "2", settled: true, reference });
    assert.deepEqual(await settle(payment), ["refund_owed 2"]);
  });

  test("is listed if it is voided after its payment, paid twice, or settled without Stripe's id", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "voided", { amount: "1" });
    await refund(order, "twice", { amount: "2" });
    await settle(payment);
    await voidRefund(order, "voided");
    await stripe.refunds.create({ payment_intent: payment, amount: 200, metadata: { kassa_refund: "twice" } });
    await refund(order, "nameless", { amount: "3", settled: true });
    assert.deepEqual((await settle(payment)).sort(), ["refund_mismatch 1", "refund_mismatch 2", "refund_mismatch 3"]);
  });
});

describe("a withdrawal", () => {
  test("in the dashboard is recorded once, is not paid again, and is voided and listed if it fails", async () => {
    const { order, payment } = await sellAndShip();
    const byHand = await refundInDashboard(payment, 250);
    assert.deepEqual([await settle(payment), await recordsOf(order), await cardRefunds(payment)], [[], ["2.5"], [250]]);
    await failRefund(byHand);
    assert.deepEqual([await settle(payment), await recordsOf(order)], [["refund_owed 2.5"], ["voided"]]);
    // This refund fails before it is recorded.
    await failRefund(await refundInDashboard(payment, 100));
    assert.deepEqual((await settle(payment)).sort(), ["refund_owed 1", "refund_owed 2.5"]);
  });

  test("in the dashboard that fails before it is recorded is not repaid by an older one", async () => {
    const { payment } = await sellAndShip();
    await refundInDashboard(payment, 200);
    await failRefund(await refundInDashboard(payment, 200));
    assert.deepEqual(await settle(payment), ["refund_owed 2"]);
    assert.match(await textOf(payment), /less what the customer has got in another way/);
  });

  test("that covers only a part of the units returned for 0 lists the rest, also while voided or after it fails", async () => {
    const { order, payment } = await sellAndShip();
    const byHand = await refundInDashboard(payment, 100);
    await settle(payment);
    const { refunds } = await refund(order, "return", { lines: [{ line: 0, quantity: 2 }], amount: "0" });
    assert.deepEqual(await settle(payment), ["units_owed 9"]);
    await voidRefund(order, refunds[0]!.id);
    assert.deepEqual(await settle(payment), ["units_owed 9", "withdrawal_unrecorded 1"]);
    await failRefund(byHand);
    assert.deepEqual(await settle(payment), ["refund_owed 1", "units_owed 9"]);
    assert.equal((await textOf(payment)).match(/several debts, whose amounts may overlap/g)?.length, 2);
    await refund(order, "rest", { amount: "9", to: "wallet" });
    assert.deepEqual(await settle(payment), ["refund_owed 1"]);
    assert.match(await textOf(payment), /may have several debts/, "the 9 may have been meant for either debt");
  });

  test("that is recorded again with only some of its lines still covers the others", async () => {
    const fee = (sku: string, unit_price: string) => ({ sku, quantity: 1, unit_price, stock: false });
    const { order, payment } = await sell({ lines: [fee("a", "3"), fee("b", "2"), fee("c", "5")], ship: false });
    const byHand = await refundInDashboard(payment, 500);
    await settle(payment);
    const { refunds } = await refund(order, "b", { lines: [{ line: 1, quantity: 1 }], amount: "0" });
    await voidRefund(order, refunds[0]!.id);
    await refund(order, "a", { lines: [{ line: 0, quantity: 1 }], amount: "5", settled: true, reference: byHand.id });
    assert.deepEqual(await settle(payment), []);
    await failRefund(byHand);
    assert.deepEqual(await settle(payment), ["refund_owed 5"]);
  });

  test("lists an order that is still to be packed, until its units are cancelled and the wallet has its part", async () => {
    for (const withdraw of [chargeBack, refundInDashboard]) {
      const { order, payment, customer } = await sell();
      await withdraw(payment, 800);
      assert.deepEqual(await settle(payment), ["parcel_open 8"]);
      await refund(order, "cancel", { unshipped: true, amount: "0" });
      assert.deepEqual(await settle(payment), ["units_owed 2"]);
      await refund(order, "rest", { amount: "2" });
      assert.deepEqual([await settle(payment), await balanceOf(customer)], [[], "5"]);
    }
  });

  for (const when of ["before", "after"]) {
    test(`that returns lists the units that were cancelled for 0 ${when} it was recorded`, async () => {
      const { order, payment } = await sell({ wallet_amount: "0" });
      const dispute = await chargeBack(payment, 1000);
      if (when === "after") await settle(payment);
      await refund(order, "cancel", { unshipped: true, amount: "0" });
      assert.deepEqual(await settle(payment), []);
      await advanceDispute(dispute, "lost", 400);
      assert.deepEqual(await settle(payment), ["units_owed 4"]);
      await advanceDispute(dispute, "won", 600);
      assert.deepEqual(await settle(payment), ["units_owed 10"]);
      await refund(order, "repaid", { amount: "10" });
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [1000]]);
    });
  }

  test("that never happens lists the units that were cancelled for 0 during the inquiry", async () => {
    const { order, payment } = await sell({ wallet_amount: "0" });
    const inquiry = await inquire(payment, 1000);
    await refund(order, "cancel", { unshipped: true, amount: "0" });
    await advanceDispute(inquiry, "warning_closed");
    assert.deepEqual(await settle(payment), ["units_owed 10"]);
  });

  test("follows a dispute's money, from an inquiry to a late win", async () => {
    const { order, payment } = await sellAndShip();
    const dispute = await inquire(payment, 800);
    for (const [status, amount, expected] of [
      ["warning_under_review", undefined, []],
      ["needs_response", -800, ["8"]],
      ["under_review", undefined, ["8"]],
      ["lost", 300, ["voided", "5"]],
      ["won", 500, ["voided", "voided"]],
    ] as const) {
      await advanceDispute(dispute, status, amount);
      assert.deepEqual([await settle(payment), await recordsOf(order)], [[], expected], status);
    }
    assert.deepEqual(await cardRefunds(payment), []);
  });

  test("in another currency is not recorded again when a won dispute goes to appeal, but when the appeal takes the money", async () => {
    const { order, payment } = await sellAndShip();
    const dispute = await inquire(payment, 800);
    for (const [status, amount, expected] of [
      ["needs_response", -690, ["8"]],
      ["won", 680, ["voided"]],
      ["appeal_needs_response", undefined, ["voided"]],
      ["appeal_under_review", undefined, ["voided"]],
      ["lost", -700, ["voided", "8"]],
    ] as const) {
      await advanceDispute(dispute, status, amount, "gbp");
      assert.deepEqual([await settle(payment), await recordsOf(order)], [[], expected], status);
    }
  });

  test("in another currency that is partly won is listed, until staff record its amount", async () => {
    const { order, payment } = await sellAndShip();
    const reference = await inquire(payment, 800);
    await advanceDispute(reference, "needs_response", -690, "gbp");
    await settle(payment);
    await advanceDispute(reference, "lost", 345, "gbp");
    assert.deepEqual(await settle(payment), ["dispute_partly_won 4"]);
    await voidRefund(order, (await kassa.getOrderByRef(order.ref)).refunds[0]!.id);
    assert.deepEqual(await settle(payment), ["dispute_partly_won 4"]);
    await refund(order, "exact", { settled: true, amount: "4.05", reference });
    assert.deepEqual([await settle(payment), await recordsOf(order)], [[], ["voided", "4.05"]]);
  });

  test("in another currency is listed, and no guess is recorded, if it is partly won before its record or after a refund", async () => {
    for (const [refunded, records] of [
      [false, []],
      [true, ["0", "5"]],
    ] as const) {
      const { order, payment } = await sellAndShip();
      if (refunded) await refund(order, "first", { amount: "3" }).then(() => settle(payment));
      const dispute = await inquire(payment, 800);
      await advanceDispute(dispute, "needs_response", -690, "gbp");
      if (refunded) await settle(payment);
      await advanceDispute(dispute, "lost", 345, "gbp");
      assert.deepEqual([await settle(payment), await recordsOf(order)], [["dispute_partly_won 4"], records]);
    }
  });

  test("in another currency that staff have recorded is listed when a small part comes back", async () => {
    const { order, payment } = await sellAndShip();
    const reference = await inquire(payment, 800);
    await advanceDispute(reference, "needs_response", -700, "gbp");
    await refund(order, "by staff", { settled: true, amount: "8", reference });
    await advanceDispute(reference, "lost", 35, "gbp");
    assert.deepEqual(await settle(payment), ["dispute_partly_won 7.6"]);
  });

  test("of refunded money is recorded as far as it fits, and in full once that refund fails", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "first", { amount: "5" });
    await settle(payment);
    await chargeBack(payment, 800);
    assert.deepEqual([await settle(payment), await recordsOf(order)], [["withdrawal_unrecorded 5"], ["0", "3"]]);
    await failRefund((await refundsAtStripe(payment))[0]!);
    assert.deepEqual([await settle(payment), await recordsOf(order)], [[], ["voided", "3", "5"]]);
  });

  test("that staff record just before the package does counts once", async (t) => {
    const { order, payment } = await sellAndShip();
    const reference = await chargeBack(payment, 300);
    t.mock.method(cards.kassa, "refundOrderByRef", async (...request: Parameters<typeof kassa.refundOrderByRef>) => {
      await refund(order, "office", { settled: true, amount: "3", reference });
      return kassa.refundOrderByRef(...request);
    });
    await cards.settle(payment);
    assert.deepEqual(await recordsOf(order), ["3"]);
  });

  test("from an order with several rates of tax is listed, until staff name its lines", async () => {
    const line = (sku: string, unit_price: string, tax: string) => ({
      sku,
      quantity: 1,
      unit_price,
      tax,
      stock: false,
    });
    const oneRate = await sell({ tax_included: true, lines: [line("pen", "0.99", "0.16"), line("coat", "119", "19")] });
    await refundInDashboard(oneRate.payment, 99);
    assert.deepEqual(await settle(oneRate.payment), []);

    const { order, payment } = await sell({
      tax_included: true,
      lines: [line("book", "100", "0"), line("coat", "119", "19")],
    });
    const { id: reference } = await refundInDashboard(payment, 10_000);
    assert.deepEqual(await settle(payment), ["tax_unknown 100"]);
    await voidRefund(order, (await kassa.getOrderByRef(order.ref)).refunds[0]!.id);
    assert.deepEqual(await settle(payment), ["withdrawal_unrecorded 100"]);
    const { refunds } = await refund(order, "book", {
      settled: true,
      amount: "100",
      reference,
      lines: [{ sku: "book", quantity: 1 }],
    });
    assert.deepEqual([await settle(payment), refunds.map(({ tax }) => tax)], [[], ["0", "0"]]);
  });
});
