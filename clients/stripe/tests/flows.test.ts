// Payments as shops make them: without manual capture, through Checkout, as debits, and on an account that serves several clusters.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, test } from "node:test";
import type { Order } from "kassa-client/exact";
import { Stripe } from "../src/index.js";
import { chargeBack, endDebit, failRefund, inquire } from "./bank.js";
import {
  AUTOMATIC,
  authorize,
  cardRefunds,
  DEBIT,
  hold,
  payAtCheckout,
  placeHold,
  recordPayment,
  refund,
  refundInDashboard,
  refundsAtStripe,
  ship,
  statusOf,
  TERMS,
} from "./sales.js";
import { bookingsOf, capture, cards, ONE_UNIT, open, recordsOf, settle, textOf } from "./settling.js";
import { eventually, kassa, startWorker, stripe } from "./setup.js";

const IGNORED = { outcome: "ignored", matters: [] };
const stateOf = async ({ ref }: Order) => (await kassa.getOrderByRef(ref)).state;
const forbidden = () => Promise.reject(new Stripe.errors.StripePermissionError({ message: "The key lacks a right." }));

/** Returns the id of the payment. */
async function checkOut(changes: Partial<Stripe.Checkout.SessionCreateParams>, method?: string): Promise<string> {
  const price_data = { currency: "eur", unit_amount: 800, product_data: { name: "Mugs" } };
  const session = await stripe.checkout.sessions.create({
    mode: "payment",
    line_items: [{ price_data, quantity: 1 }],
    success_url: "http://127.0.0.1/",
    ...changes,
  });
  return (await payAtCheckout(session, method)).payment;
}

/** The card pays all €10, of which staff capture `captured` cents. */
async function sellByHand(captured = 1000) {
  const { order, payment } = await hold({ wallet_amount: "0" });
  await stripe.paymentIntents.capture(payment, { amount_to_capture: captured });
  await capture(order, payment);
  return { order, payment };
}

describe("a payment without manual capture", () => {
  test("captures its held order, and gets its refunds. A second charge is listed, and is not refunded", async () => {
    const { order } = await placeHold();
    const [first, second] = [await authorize(order, AUTOMATIC), await authorize(order, AUTOMATIC)];
    assert.deepEqual([await settle(first), (await kassa.getOrderByRef(order.ref)).reference], [[], first]);
    assert.deepEqual([await settle(second), await cardRefunds(second)], [["charge_mismatch 8"], []]);
    await refund(order, "first", { amount: "3" });
    assert.deepEqual([await settle(first), await cardRefunds(first)], [[], [300]]);
  });

  test("captures nothing with another amount or currency, a refund or a dispute", async () => {
    const { order } = await placeHold();
    const charge = (changes = {}) => authorize(order, { ...AUTOMATIC, ...changes });
    const [refunded, disputed, questioned] = await Promise.all([charge(), charge(), charge()]);
    await Promise.all([refundInDashboard(refunded, 1), chargeBack(disputed, 1), inquire(questioned, 1)]);
    const others = await Promise.all([{ amount: 799 }, { amount: 801 }, { currency: "usd" }].map(charge));
    for (const payment of [refunded, disputed, questioned, ...others]) {
      assert.deepEqual([(await cards.settle(payment)).outcome, await stateOf(order)], ["needs_staff", "held"]);
    }
  });

  test("captures nothing while it is processing, and is listed if its hold has ended by then", async () => {
    for (const hasEnded of [false, true]) {
      const { order } = await placeHold();
      const payment = await authorize(order, DEBIT);
      assert.deepEqual([await cards.settle(payment), await stateOf(order)], [{ outcome: "open", matters: [] }, "held"]);
      if (hasEnded) await kassa.releaseOrderByRef(order.ref);
      await endDebit(payment, "succeeded");
      assert.deepEqual(
        [await settle(payment), await stateOf(order), await cardRefunds(payment)],
        hasEnded ? [["charge_mismatch 8"], "released", []] : [[], "paid", []],
      );
    }
  });
});

test("the stand-in takes a payment that is confirmed later, also after a decline, and reports its authorization", async () => {
  const { id, status } = await stripe.paymentIntents.create({
    amount: 800,
    currency: "eur",
    capture_method: "manual",
    automatic_payment_methods: { enabled: true },
    description: "Order 1",
  });
  const confirm = (payment_method: string) =>
    stripe.paymentIntents.confirm(id, { payment_method, return_url: "http://127.0.0.1/" });
  await assert.rejects(confirm("pm_card_visa_chargeDeclined"), Stripe.errors.StripeCardError);
  assert.deepEqual([status, (await confirm("pm_card_visa")).status], ["requires_payment_method", "requires_capture"]);
  await assert.rejects(confirm("pm_card_visa"), /cannot be confirmed/);
  const { data } = await stripe.events.list({ types: ["payment_intent.amount_capturable_updated"], limit: 1 });
  assert.equal((data[0]!.data.object as Stripe.PaymentIntent).id, id);
});

test("the stand-in refuses a session whose amount it would get wrong, and takes those that cost nothing more", async () => {
  const shipping = (amount: number) => ({
    shipping_options: [
      { shipping_rate_data: { display_name: "Post", type: "fixed_amount", fixed_amount: { amount, currency: "eur" } } },
    ] satisfies Stripe.Checkout.SessionCreateParams.ShippingOption[],
  });
  for (const changes of [shipping(495), { automatic_tax: { enabled: true } }, { discounts: [{ coupon: "half" }] }]) {
    await assert.rejects(checkOut(changes), RegExp(`${Object.keys(changes)} would change the amount`));
  }
  const payment = await checkOut({ ...shipping(0), automatic_tax: { enabled: false }, allow_promotion_codes: true });
  assert.equal((await stripe.paymentIntents.retrieve(payment)).amount_received, 800);
});

describe("manual capture for cards only", () => {
  const FOR_CARDS = { ...AUTOMATIC, payment_method_options: { card: { capture_method: "manual" } } } as const;

  test("cancels a second card payment, and leaves a debit at Checkout as it is", async () => {
    const { order } = await placeHold();
    const [first, second] = [await authorize(order, FOR_CARDS), await authorize(order, FOR_CARDS)];
    for (const payment of [first, second]) assert.deepEqual(await settle(payment), []);
    assert.deepEqual([await statusOf(first), await statusOf(second)], ["succeeded", "canceled"]);
    const debit = await checkOut({ payment_method_options: FOR_CARDS.payment_method_options }, DEBIT.payment_method);
    assert.equal(await statusOf(debit), "processing");
  });

  test("lists a declined capture whose answer is lost", async (t) => {
    const { order } = await placeHold();
    const payment = await authorize(order, FOR_CARDS);
    const authorized = await stripe.paymentIntents.retrieve(payment);
    assert.deepEqual([authorized.status, authorized.capture_method], ["requires_capture", "automatic"]);
    t.mock.method(cards.stripe.paymentIntents, "capture", () => {
      const declined = { ...authorized, status: "requires_payment_method" };
      t.mock.method(cards.stripe.paymentIntents, "retrieve", async () => declined);
      return Promise.reject(new Stripe.errors.StripeConnectionError({ message: "The answer is lost." }));
    });
    await assert.rejects(cards.settle(payment), /answer is lost/);
    const { outcome, matters } = await cards.settle(payment);
    assert.deepEqual([outcome, matters.map(({ kind }) => kind)], ["needs_staff", ["card_not_charged"]]);
    assert.match(matters[0]!.next_step, /^Do not ship this order.*cancel the order's units/);
    assert.deepEqual([await stateOf(order), await statusOf(payment)], ["paid", "requires_capture"]);
  });
});

describe("a charge whose ref is only on its Checkout Session", () => {
  test("is listed, and is settled only once staff have added the ref", async () => {
    for (const place of ["metadata", "client_reference_id"]) {
      const { order } = await placeHold();
      const payment = await checkOut({ [place]: place === "metadata" ? { kassa_order: order.ref } : order.ref });
      assert.deepEqual([await settle(payment), await stateOf(order)], [["charge_mismatch 8"], "held"]);
      assert.match(await textOf(payment), RegExp(`add kassa_order with the value ${order.ref}`));
      await stripe.paymentIntents.update(payment, { metadata: { kassa_order: order.ref } });
      assert.deepEqual([await settle(payment), await stateOf(order)], [[], "paid"]);
    }
  });

  test("leaves the list when its money goes back", async () => {
    const client_reference_id = (await placeHold()).order.ref;
    const charged = await checkOut({ client_reference_id });
    const authorized = await checkOut({ client_reference_id, payment_intent_data: { capture_method: "manual" } });
    for (const payment of [charged, authorized]) assert.deepEqual(await settle(payment), ["charge_mismatch 8"]);
    await Promise.all([refundInDashboard(charged, 800), stripe.paymentIntents.cancel(authorized)]);
    await Promise.all([charged, authorized].map(settle));
    assert.ok(!cards.matters().some(({ order }) => order?.ref === client_reference_id));
  });

  test("is left alone without money, or without one of the package's orders", async () => {
    const [ours, theirs] = await Promise.all([placeHold(), placeHold({ metadata: { channel: "invoice" } })]);
    const payments = await Promise.all([
      checkOut({ client_reference_id: ours.order.ref }, DEBIT.payment_method),
      checkOut({ client_reference_id: theirs.order.ref }),
      checkOut({ client_reference_id: "cart 7" }),
      checkOut({ metadata: { kassa_order: ours.order.ref, kassa_cluster: "staging" } }),
      checkOut({}),
    ]);
    const named = open({ KASSA_STRIPE_CLUSTER: "shop" });
    for (const payment of payments) assert.deepEqual(await named.settle(payment), IGNORED);
  });

  test("is left alone, with one line in the log, if the key cannot read sessions", async (t) => {
    const lines: string[] = [];
    const restricted = open({}, (line) => lines.push(line));
    const payment = await checkOut({ client_reference_id: (await placeHold()).order.ref });
    const { mock } = t.mock.method(restricted.stripe.checkout.sessions, "list", forbidden);
    for (const _ of [1, 2]) assert.deepEqual(await restricted.settle(payment), IGNORED);
    assert.match(lines.join("\n"), /^Cannot read Checkout Sessions[^\n]*$/);
    mock.mockImplementation(() => Promise.reject(new Error("500")));
    await assert.rejects(restricted.settle(payment), /500/);
  });
});

describe("an order without the tag that replaces a hold", () => {
  async function replaceTwice(metadata: Record<string, string>) {
    const { sku, customer } = await placeHold({ metadata });
    const purchase = { ...TERMS, lines: [{ sku, quantity: 1 }], metadata: undefined };
    await kassa.placeOrder(customer, "2", { ...purchase, replaces: "1" });
    return kassa.placeOrder(customer, "3", { ...purchase, replaces: "2" });
  }

  test("has its payments listed if that hold was the package's, and is never settled", async () => {
    const order = await replaceTwice(TERMS.metadata);
    const [authorized, charged] = [await authorize(order), await authorize(order, AUTOMATIC)];
    for (const payment of [authorized, charged]) assert.deepEqual(await settle(payment), ["charge_mismatch 5"]);
    assert.match(await textOf(charged), /lacks the metadata of KASSA_STRIPE_ORDERS.*pay its refunds at Stripe by hand/);
    assert.deepEqual([await stateOf(order), await statusOf(authorized)], ["held", "requires_capture"]);
    await capture(order, charged);
    await refund(order, "first", { amount: "3" });
    assert.deepEqual([await settle(charged), await cardRefunds(charged)], [[], []]);
  });

  test("is left alone if that hold was another program's, or if Stripe has no money for it", async () => {
    const [ours, theirs] = await Promise.all([replaceTwice(TERMS.metadata), replaceTwice({ channel: "invoice" })]);
    for (const payment of [await authorize(ours, DEBIT), await authorize(theirs, AUTOMATIC)]) {
      assert.deepEqual(await cards.settle(payment), IGNORED);
    }
  });
});

describe("money that the customer already has", () => {
  const RETURN = { lines: ONE_UNIT.lines };

  test("as a refund without the label pays its unsent record, which is blocked", async () => {
    const { order, payment } = await sellByHand();
    await ship(order).then(() => refund(order, "old", RETURN));
    await refundInDashboard(payment, 500);
    assert.deepEqual(
      [await settle(payment), await recordsOf(order), await bookingsOf(order)],
      [[], ["failed"], ["-5"]],
    );
    assert.match(Object.keys((await stripe.paymentIntents.retrieve(payment)).metadata).join(), /kassa_blocked_/);
    await refund(order, "second", RETURN);
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [500, 500]]);
  });

  test("as a refund beside a sent record is other money", async () => {
    const { order, payment } = await sellByHand();
    await ship(order).then(() => refund(order, "sent", { amount: "1" }));
    await settle(payment);
    await refundInDashboard(payment, 100);
    assert.deepEqual([await settle(payment), await recordsOf(order)], [["customer_owes 1"], ["0"]]);
  });

  test("because staff captured only a part is offset, and later refunds are paid in full", async () => {
    const { order, payment } = await sellByHand(500);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["customer_owes 5"], ["-5"]]);
    await refund(order, "missing", ONE_UNIT).then(ship);
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], []]);
    await refund(order, "return", RETURN);
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [500]]);
  });

  test("is held back from a refund that came before its booking, and only the rest is booked", async () => {
    const { order, payment } = await sellByHand(700);
    await refund(order, "goodwill", { amount: "1" });
    assert.deepEqual(
      [await settle(payment), await bookingsOf(order)],
      [["customer_owes 2", "card_not_charged 1"], ["-2"]],
    );
    await refund(order, "missing", { ...ONE_UNIT, amount: "5" });
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["card_not_charged 1"], [300]]);
  });

  test("is held back only up to the uncharged amount, which is not owed if the rest fails", async () => {
    const { order, payment } = await sellByHand(700);
    await refund(order, "missing", ONE_UNIT);
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["card_not_charged 3"], [200]]);
    await failRefund((await refundsAtStripe(payment))[0]!);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["shop_owes 2"], ["-3"]]);
  });

  test("stays held back if staff book the uncharged amount afterwards", async () => {
    const { order, payment } = await sellByHand(500);
    await refund(order, "missing", ONE_UNIT).then(() => settle(payment));
    await recordPayment(order, "-5", "provider", payment);
    assert.deepEqual(
      [await settle(payment), await bookingsOf(order), await cardRefunds(payment)],
      [["card_not_charged 5"], ["-5", "5"], []],
    );
  });

  test("is neither booked nor held back after staff have recorded the uncharged amount without its id", async () => {
    for (const isSettled of [true, false]) {
      const { order, payment } = await sellByHand(500);
      if (!isSettled) await recordPayment(order, "-5", "provider");
      await refund(order, "missing", { ...ONE_UNIT, amount: "5", settled: isSettled }).then(ship);
      await refund(order, "return", RETURN);
      assert.deepEqual(
        [await settle(payment), await cardRefunds(payment), await bookingsOf(order)],
        [["refund_mismatch 5"], [500], isSettled ? [] : ["-5"]],
      );
    }
  });

  test("counts once if staff record the uncharged amount after the package", async () => {
    const { order, payment } = await sellByHand(700);
    await settle(payment);
    await recordPayment(order, "-3", "provider");
    assert.deepEqual(await settle(payment), ["refund_mismatch 3", "customer_owes 3"]);
  });
});

test("a charge that is too large is listed, and is not booked", async () => {
  const { order } = await placeHold();
  const payment = await authorize(order, { ...AUTOMATIC, amount: 900 });
  await capture(order, payment);
  assert.deepEqual([await settle(payment), await bookingsOf(order)], [["charge_mismatch 1"], []]);
});

describe("a paid order whose card is not charged", () => {
  test("is listed after the first try, until a try succeeds", async (t) => {
    const { payment } = await hold();
    const listed = () => cards.matters().filter((matter) => matter.payment === payment);
    const { mock } = t.mock.method(cards.stripe.paymentIntents, "capture", forbidden);
    await assert.rejects(cards.settle(payment), Stripe.errors.StripePermissionError);
    const [matter] = listed();
    assert.deepEqual([matter?.kind, matter?.amount, matter?.figures?.stripe?.charged], ["card_not_charged", "8", "0"]);
    assert.match(`${matter!.problem} ${matter!.next_step}`, /The key lacks a right.*Do not ship/);
    for (let tries = 1; tries < 8; tries++) await assert.rejects(cards.settle(payment));
    assert.deepEqual(
      listed().map(({ kind }) => kind),
      ["card_not_charged", "stuck"],
    );
    mock.restore();
    assert.deepEqual([await settle(payment), listed()], [[], []]);
  });

  test("is listed while its debit is processing, and again by the event of its failure", async () => {
    const channel = randomUUID();
    const { order } = await placeHold({ metadata: { channel } });
    const payment = await checkOut(
      { payment_intent_data: { metadata: { kassa_order: order.ref } } },
      DEBIT.payment_method,
    );
    await capture(order, payment);
    const worker = await startWorker({ KASSA_STRIPE_ORDERS: `channel=${channel}` });
    const listed = async () => (await worker.matters()).filter((matter) => matter.payment === payment);
    const waitFor = (problem: RegExp) =>
      eventually(async () => {
        const [matter] = await listed();
        assert.match(`${matter?.kind} ${matter?.problem} ${matter?.next_step}`, problem);
        return matter!.id;
      });
    await worker.ask("POST", `/matters/${await waitFor(/^card_not_charged .*processing.*Do not ship/)}/dismiss`);
    await endDebit(payment, "failed");
    await waitFor(/^card_not_charged .*has failed.*Do not ship/);
    await refund(order, "cancel", { unshipped: true });
    await worker.ask("POST", `/payments/${payment}/settle`);
    assert.deepEqual([await listed(), await cardRefunds(payment)], [[], []]);
    await worker.kill();
  });

  test("owes a later return if staff have collected a failed debit in another way", async () => {
    const { order } = await placeHold({ wallet_amount: "0" });
    const payment = await authorize(order, DEBIT);
    await capture(order, payment).then(ship);
    await endDebit(payment, "failed");
    assert.deepEqual(await settle(payment), ["card_not_charged 10"]);
    await recordPayment(order, "10", "other");
    assert.deepEqual(await settle(payment), []);
    await refund(order, "return", { lines: [{ line: 0, quantity: 2 }] });
    assert.deepEqual(await settle(payment), ["shop_owes 10"]);
  });

  test("owes a cancellation if the customer completes a failed debit afterwards", async () => {
    const { order } = await placeHold({ wallet_amount: "0" });
    const payment = await authorize(order, DEBIT);
    await capture(order, payment);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["card_not_charged 10"], []]);
    await endDebit(payment, "failed").then(() => settle(payment));
    await refund(order, "cancel", { unshipped: true });
    await stripe.paymentIntents.confirm(payment, { payment_method: "pm_card_visa" });
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["shop_owes 10"], ["-10", "10"]]);
  });
});

test("a matter's figures add up in both systems, also with a wallet's part", async () => {
  const { order, payment } = await hold();
  await settle(payment);
  await refund(order, "card", { amount: "1.5" });
  await refund(order, "credit", { amount: "0.25", to: "wallet" });
  await settle(payment);
  await chargeBack(payment, 300);
  await recordPayment(order, "1", "other");
  assert.deepEqual((await cards.settle(payment)).matters[0]!.figures, {
    stripe: { charged: "8", refunded: "1.5", withdrawn: "3" },
    kassa: {
      total: "10",
      refunded: "1.75",
      wallet: { paid: "2", refunded: "0.25" },
      outstanding: "2",
      paid_otherwise: "1",
    },
  });
  const stray = await authorize(order, { ...AUTOMATIC, currency: "jpy" });
  await refundInDashboard(stray, 100);
  assert.deepEqual((await cards.settle(stray)).matters[0]!.figures, {
    stripe: { charged: "800", refunded: "100", withdrawn: "0" },
    kassa: null,
  });
});
