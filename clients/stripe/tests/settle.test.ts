// The rules of settling, one at a time.

import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { describe, test } from "node:test";
import type { Order } from "kassa-client/exact";
import { Stripe } from "../src/index.js";
import { advanceDispute, chargeBack, failRefund, forgetKeys } from "./bank.js";
import {
  authorize,
  balanceOf,
  cardRefunds,
  hold,
  markAsFailed,
  placeHold,
  recordPayment,
  refund,
  refundInDashboard,
  refundsAtStripe,
  ship,
  statusOf,
  TERMS,
  topUp,
  voidRefund,
  writeOff,
} from "./sales.js";
import { bookingsOf, capture, cards, ONE_UNIT, recordsOf, sell, sellAndShip, settle, textOf } from "./settling.js";
import { eventually, kassa, standIn, stripe } from "./setup.js";

const refusal = () =>
  Promise.reject(new Stripe.errors.StripeInvalidRequestError({ message: "The balance is too low." }));

/** As if a worker had paid a refund with this id. */
const sendFor = (kassa_refund: string, payment_intent: string, amount: number) =>
  stripe.refunds.create({ payment_intent, amount, metadata: { kassa_refund } });

/** The hold has ended, so a charge cannot capture the order. */
const endedHold = async () => kassa.releaseOrderByRef((await placeHold()).order.ref);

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

  test("that was never charged is owed, and so is a later return once staff have collected the money", async () => {
    const { order, payment } = await hold({ wallet_amount: "0" });
    await capture(order, payment).then(ship);
    await stripe.paymentIntents.cancel(payment);
    assert.deepEqual(await settle(payment), ["customer_owes 10"]);
    await recordPayment(order, "10", "other");
    assert.deepEqual(await settle(payment), []);
    await refund(order, "return", { lines: [{ line: 0, quantity: 2 }] });
    assert.deepEqual(await settle(payment), ["shop_owes 10"]);
    assert.doesNotMatch(await textOf(payment), /dashboard/);
    await recordPayment(order, "-10", "other");
    assert.deepEqual(await settle(payment), []);
  });

  test("that was never charged is booked less an earlier refund, which no card gets", async () => {
    const { order, payment } = await hold({ wallet_amount: "0" });
    await capture(order, payment).then(ship);
    await refund(order, "return", { lines: ONE_UNIT.lines });
    await stripe.paymentIntents.cancel(payment);
    assert.deepEqual(
      [await settle(payment), await bookingsOf(order)],
      [["customer_owes 5", "card_not_charged 5"], ["-5"]],
    );
    assert.match(await textOf(payment), /^No card gets refund "return"/m);
  });

  test("that was never charged lists what the order has no room for", async () => {
    const { order, payment } = await hold();
    await capture(order, payment);
    await refund(order, "credit", { amount: "5", to: "wallet" });
    await stripe.paymentIntents.cancel(payment);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["card_not_charged 3"], ["-5"]]);
  });

  test("for an invoice is left alone, also if the invoice has the tag and replaces a hold", async () => {
    const { sku, customer } = await placeHold();
    const terms = { ...TERMS, payment: "invoice", hold_seconds: undefined, replaces: "1" } as const;
    const invoice = await kassa.placeOrder(customer, "2", { ...terms, lines: [{ sku, quantity: 2 }] });
    const payment = await authorize(invoice, { amount: 1000 });
    assert.deepEqual(
      [await cards.settle(payment), await statusOf(payment)],
      [{ outcome: "ignored", matters: [] }, "requires_capture"],
    );
  });

  test("is listed if staff capture only a part", async () => {
    const { order, payment } = await hold();
    await capture(order, payment);
    await stripe.paymentIntents.capture(payment, { amount_to_capture: 500 });
    assert.deepEqual(await settle(payment), ["customer_owes 3"]);
    assert.match(await textOf(payment), /never charged 3 EUR. Do not ship units that are not paid for/);
  });

  test("whose capture the bank declines gives the units and the wallet's part back", async (t) => {
    const { sku, customer, order, payment } = await hold();
    t.mock.method(cards.stripe.paymentIntents, "capture", () =>
      Promise.reject(new Stripe.errors.StripeCardError({ type: "card_error" })),
    );
    assert.deepEqual(await cards.settle(payment), { outcome: "canceled", matters: [] });
    assert.deepEqual(
      [await statusOf(payment), await balanceOf(customer), (await kassa.getItem(sku)).available],
      ["canceled", "5", 2],
    );
    const { refunds, outstanding } = await kassa.getOrderByRef(order.ref);
    assert.deepEqual([refunds[0]!.external_amount, refunds[0]!.offset_amount, outstanding], ["0", "8", "0"]);
  });

  test("that expires after a parcel has left is listed, until the shipment is voided", async () => {
    const { sku, order, payment } = await hold();
    await capture(order, payment);
    await kassa.shipOrderByRef(order.ref, "parcel", { lines: ONE_UNIT.lines });
    await stripe.paymentIntents.cancel(payment);
    assert.deepEqual(await settle(payment), ["customer_owes 3"]);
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
    assert.deepEqual([await settle(payment), await unitsAndBalance()], [["card_not_charged 4"], [0, "3"]]);
    assert.match(await textOf(payment), /units are not cancelled.*Do not ship/);
    await refund(order, "rest", { unshipped: true, amount: "1" });
    assert.deepEqual([await settle(payment), await unitsAndBalance()], [["customer_owes 3"], [1, "3"]]);
  });

  test("that expires after a parcel and a settled refund is cancelled once that refund is voided", async () => {
    const { order, payment, unitsAndBalance } = await expiredAfterSettledRefund(true);
    await settle(payment);
    await voidRefund(order, "by-hand");
    assert.deepEqual([await settle(payment), await unitsAndBalance()], [["customer_owes 3"], [1, "3"]]);
  });

  test("that expires after a parcel and store credit is left to staff, who cancel or void", async () => {
    for (const [step, left] of [
      [(order: Order) => refund(order, "rest", { unshipped: true, amount: "4" }), ["customer_owes 4"]],
      [(order: Order) => voidRefund(order, "credit"), ["customer_owes 3"]],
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
    test(`that Stripe refuses in a dispute is owed, and is not sent after a win ${isLater ? "weeks later" : "on the same day"}`, async () => {
      const { order, payment, customer } = await sellAndShip();
      const dispute = await chargeBack(payment, 200);
      await settle(payment);
      await refund(order, "scratch", { amount: "3" });
      assert.deepEqual([await settle(payment), await recordsOf(order)], [["shop_owes 1"], ["failed"]]);
      assert.match(
        await textOf(payment),
        /has not reached the card. Stripe has refused it.*only if the dispute is won/,
      );
      if (isLater) await refund(order, "credit", { amount: "2.99", to: "wallet" }).then(forgetKeys);
      await advanceDispute(dispute, "won", 200);
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["shop_owes 3"], []]);
      assert.match(await textOf(payment), RegExp(`refund 3 EUR of ${payment} in Stripe's dashboard`));
      await refundInDashboard(payment, 300);
      assert.deepEqual(
        [await settle(payment), await cardRefunds(payment), await balanceOf(customer)],
        [[], [300], isLater ? "5.99" : "3"],
      );
    });
  }

  test("is neither marked as failed nor listed before Stripe has the block", async (t) => {
    const { order, payment } = await sell();
    await refund(order, "first", { amount: "3" });
    t.mock.method(cards.stripe.refunds, "create", refusal);
    t.mock.method(cards.stripe.paymentIntents, "update", () => Promise.reject(new Error("crash")), { times: 1 });
    await assert.rejects(cards.settle(payment), /crash/);
    assert.deepEqual(
      [cards.matters().filter((matter) => matter.payment === payment), await recordsOf(order)],
      [[], ["0"]],
    );
    await cards.settle(payment);
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["shop_owes 3"], []]);
  });

  test("that another worker sends while it is blocked is booked before anything is listed", async (t) => {
    const { order, payment } = await sellAndShip();
    await refund(order, "first", { amount: "3" });
    t.mock.method(cards.stripe.refunds, "create", refusal);
    t.mock.method(cards.kassa, "failRefundByRef", async (...request: Parameters<typeof kassa.failRefundByRef>) => {
      await stripe.refunds.create({ payment_intent: payment, amount: 300, metadata: { kassa_refund: "first" } });
      return kassa.failRefundByRef(...request);
    });
    assert.deepEqual((await cards.settle(payment)).matters, []);
    assert.deepEqual(
      [await recordsOf(order), await bookingsOf(order), await cardRefunds(payment)],
      [["failed"], ["-3"], [300]],
    );
  });

  test("that staff pay in the dashboard while it waits is not paid again, and is owed once if that refund fails", async () => {
    for (const amount of [3, 8]) {
      const { order, payment } = await sellAndShip();
      await refund(order, "waiting", { amount: `${amount}` });
      const byHand = await refundInDashboard(payment, 100 * amount);
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [100 * amount]]);
      await failRefund(byHand);
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[`shop_owes ${amount}`], []]);
    }
  });

  test("that staff pay in another way while it waits is not paid again, unless the amounts differ", async () => {
    for (const [via, amount, matters, onCard] of [
      ["other", "-3", [], []],
      ["wallet", "-3", [], []],
      ["provider", "-3", ["refund_mismatch 3"], []],
      ["other", "-1", ["customer_owes 1"], [300]],
    ] as const) {
      const { order, payment } = await sellAndShip();
      await refund(order, "waiting", { amount: "3" });
      await recordPayment(order, amount, via);
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [matters, onCard], via);
    }
  });

  test("is left to staff after store credit of the same amount, who void it or mark it as failed", async () => {
    for (const [decide, matters] of [
      [voidRefund, []],
      [markAsFailed, ["shop_owes 3"]],
    ] as const) {
      const { order, payment } = await sell();
      await refund(order, "waiting", { amount: "3" });
      await refund(order, "credit", { amount: "3", to: "wallet" });
      assert.deepEqual([await settle(payment), await recordsOf(order)], [["refund_unpaid 3"], ["0", "0"]]);
      assert.match(
        await textOf(payment),
        /whether refund "credit" has.*\n- If so, void refund "waiting".*\n- If not, press "Refund failed"/,
      );
      await decide(order, "waiting");
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [matters, []]);
    }
  });

  test("is paid although a write-off of the same amount follows", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "waiting", { amount: "3" });
    await recordPayment(order, "-4", "other");
    await writeOff(order, "write-off", { amount: "3" });
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["customer_owes 1"], [300]]);
  });

  test("is not paid after a day, and is then owed", async (t) => {
    const { order, payment } = await sell();
    await refund(order, "waiting", { amount: "3" });
    const tomorrow = Date.now() + 25 * 3600_000;
    t.mock.method(Date, "now", () => tomorrow);
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["shop_owes 3"], []]);
    assert.match(await textOf(payment), /may have been paid in another way. Check that nobody has paid this money yet/);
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

  test("that fails or is cancelled is owed, whatever else is refunded, until it is repaid", async () => {
    for (const status of ["failed", "canceled"]) {
      const { order, payment } = await sell();
      await refund(order, "first", { amount: "2" });
      await refund(order, "unrelated", { amount: "2" });
      await settle(payment);
      await failRefund((await refundsAtStripe(payment))[1]!, status);
      assert.deepEqual([await settle(payment), await recordsOf(order)], [["shop_owes 2"], ["failed", "0"]]);
      assert.doesNotMatch(await textOf(payment), /written off/);
      await refund(order, "other", { amount: "2" });
      assert.deepEqual(await settle(payment), ["shop_owes 2"]);
      await recordPayment(order, "-0.5", "wallet");
      assert.deepEqual(await settle(payment), ["shop_owes 1.5"]);
      await recordPayment(order, "-1.5", "other");
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [200, 200]]);
    }
  });

  test("that is blocked is owed beside another of the same amount, whether that is paid or not", async () => {
    for (const isSecondPaid of [false, true]) {
      const { order, payment } = await sellAndShip();
      const dispute = await chargeBack(payment, 50);
      await refund(order, "first", { amount: "1" }).then(() => settle(payment));
      if (isSecondPaid) await advanceDispute(dispute, "won", 50).then(() => settle(payment));
      await refund(order, "second", { amount: "1" }).then(() => settle(payment));
      if (!isSecondPaid) await advanceDispute(dispute, "won", 50);
      assert.deepEqual(await settle(payment), [isSecondPaid ? "shop_owes 1" : "shop_owes 2"]);
    }
  });

  test("that has failed and that staff have made again is to be voided", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "first", { amount: "2" }).then(() => settle(payment));
    await failRefund((await refundsAtStripe(payment))[0]!);
    await refund(order, "again", { amount: "2" }).then(() => settle(payment));
    assert.match(await textOf(payment), /has repeated refund "first", only void the failed one/);
    await voidRefund(order, "first");
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [200]]);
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
    const [matter, ...others] = (await cards.settle(payment)).matters;
    assert.deepEqual([matter!.kind, matter!.amount, others], ["debt_unknown", null, []]);
    assert.match(matter!.problem, /A refund of 3 was not sent to the card, and the order has lost it/);
  });

  test("that a restore has lost with its block is only booked if another worker has sent it", async () => {
    const { payment } = await sellAndShip();
    const mark = `kassa_blocked_${createHash("sha256").update("lost").digest("hex")}`.slice(0, 40);
    await stripe.paymentIntents.update(payment, { metadata: { [mark]: "3: Stripe has refused it." } });
    assert.deepEqual(await settle(payment), ["debt_unknown null"]);
    await sendFor("lost", payment, 300);
    assert.deepEqual(await settle(payment), ["customer_owes 3"]);
  });

  test("that fails with a wallet's part owes only the card's part, although the wallet is spent", async () => {
    const { customer, order, payment } = await sell();
    await refund(order, "all", { unshipped: true });
    await settle(payment);
    await topUp(customer, "-5");
    await failRefund((await refundsAtStripe(payment))[0]!);
    assert.deepEqual(await settle(payment), ["shop_owes 8"]);
    await recordPayment(order, "-8", "wallet");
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
    assert.deepEqual(await settle(payment), ["shop_owes 5"]);
    assert.doesNotMatch(await textOf(payment), /only if/);
  });

  test("that a restore has lost is not paid again under a new id, whichever comes first, and is owed if it fails", async () => {
    for (const isBookedFirst of [true, false]) {
      const { order, payment } = await sellAndShip();
      const lost = await sendFor("lost", payment, 300);
      if (isBookedFirst) assert.deepEqual(await settle(payment), ["customer_owes 3"]);
      await refund(order, "new id", { amount: "3" });
      assert.deepEqual(await settle(payment), []);
      await refund(order, "later", { amount: "2" });
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [300, 200]]);
      await failRefund(lost);
      assert.deepEqual(await settle(payment), ["shop_owes 3"]);
    }
  });

  test("that a restore has lost is to be checked if it has failed", async () => {
    const { payment } = await sellAndShip();
    await failRefund(await sendFor("lost", payment, 300));
    assert.deepEqual(await settle(payment), ["debt_unknown null"]);
  });

  test("that a restore has lost leaves its unit listed, until staff cancel that at its full value", async () => {
    const { order, payment } = await sell();
    await sendFor("lost", payment, 500);
    assert.deepEqual(await settle(payment), ["customer_owes 5", "parcel_open 5"]);
    assert.equal((await textOf(payment)).match(/at their full value/g)?.length, 2);
    await refund(order, "unit", ONE_UNIT).then(ship);
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [500]]);
  });

  test("that gets the id of a smaller one after a restore owes the rest", async () => {
    for (const isBookedFirst of [true, false]) {
      const { order, payment } = await sellAndShip();
      await sendFor("first", payment, 300);
      if (isBookedFirst) await settle(payment);
      await refund(order, "first", { amount: "5" });
      if (!isBookedFirst) {
        assert.match(await textOf(payment), /has paid only 3 EUR .* Press "Refund failed" on refund "first"/);
        await markAsFailed(order, "first");
      }
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["shop_owes 2"], [300]]);
    }
  });

  test("is owed by the customer if it is voided after its payment, or paid twice", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "voided", { amount: "1" });
    await refund(order, "twice", { amount: "2" });
    await settle(payment);
    await voidRefund(order, "voided");
    assert.deepEqual(await settle(payment), ["customer_owes 1"]);
    await sendFor("twice", payment, 200);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["customer_owes 3"], ["-1", "-2"]]);
  });

  test("that staff mark as failed although it is paid is not owed", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "first", { amount: "3" }).then(() => settle(payment));
    await markAsFailed(order, "first");
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [[], ["-3"]]);
  });
});
