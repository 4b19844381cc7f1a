// Disputes and dashboard refunds: as the package books them, as staff do, and as 0.12.0 has recorded them.

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Order } from "kassa-client/exact";
import { advanceDispute, chargeBack, failRefund, inquire } from "./bank.js";
import {
  balanceOf,
  cardRefunds,
  markAsFailed,
  recordPayment,
  refund,
  refundInDashboard,
  refundsAtStripe,
  voidRefund,
  writeOff,
} from "./sales.js";
import { bookingsOf, cards, ONE_UNIT, recordsOf, sell, sellAndShip, settle, textOf } from "./settling.js";
import { kassa } from "./setup.js";

const BY_CARD = { wallet_amount: "0" };
const BOTH_UNITS = { lines: [{ line: 0, quantity: 2 }] };

describe("a withdrawal", () => {
  test("in the dashboard is booked once, is not paid again by its write-off, and is owed if it then fails", async () => {
    const { order, payment } = await sellAndShip();
    const byHand = await refundInDashboard(payment, 250);
    assert.deepEqual(
      [await settle(payment), await bookingsOf(order), await recordsOf(order)],
      [["customer_owes 2.5"], ["-2.5"], []],
    );
    await writeOff(order, "goodwill");
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [250]]);
    await failRefund(byHand);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["shop_owes 2.5"], ["-2.5", "2.5"]]);
  });

  test("in the dashboard that fails before staff have booked it is to be checked, also beside an older one", async () => {
    for (const isRecorded of [false, true]) {
      const { order, payment } = await sellAndShip();
      await refundInDashboard(payment, 200).then(() => settle(payment));
      await writeOff(order, "goodwill");
      const second = await refundInDashboard(payment, 200);
      if (isRecorded) await settle(payment);
      await failRefund(second);
      assert.deepEqual(await settle(payment), ["debt_unknown null"]);
      assert.match(await textOf(payment), /check what is owed.*Refund any rest once/);
      await refund(order, "rest", { amount: "2" });
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["debt_unknown null"], [200, 200]]);
    }
  });

  test("that covers only a part of the returned units leaves the rest to the card and the wallet, and is owed if it fails", async () => {
    const { order, payment, customer } = await sellAndShip();
    const byHand = await refundInDashboard(payment, 100);
    await settle(payment);
    await refund(order, "return", BOTH_UNITS);
    assert.deepEqual(
      [await settle(payment), await cardRefunds(payment), await balanceOf(customer)],
      [[], [100, 700], "5"],
    );
    await failRefund(byHand);
    assert.deepEqual(await settle(payment), ["shop_owes 1"]);
  });

  test("lists an order that is still to be packed, until its units are cancelled and the wallet has its part", async () => {
    for (const [withdraw, matters] of [
      [chargeBack, ["parcel_open 8"]],
      [refundInDashboard, ["customer_owes 8", "parcel_open 8"]],
    ] as const) {
      const { order, payment, customer } = await sell();
      await withdraw(payment, 800);
      assert.deepEqual(await settle(payment), matters);
      assert.match(await textOf(payment), /Cancel the units that this money was for, at their full value/);
      await refund(order, "cancel", { unshipped: true });
      assert.deepEqual([await settle(payment), await balanceOf(customer), await bookingsOf(order)], [[], "5", ["-8"]]);
    }
  });

  test("that is written off is to be subtracted from its units", async () => {
    const { order, payment } = await sell();
    await refundInDashboard(payment, 300).then(() => settle(payment));
    await writeOff(order, "goodwill");
    assert.match(await textOf(payment), /their value less what refund "goodwill" has booked for them/);
    await refund(order, "cancel", { ...ONE_UNIT, amount: "2" });
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["parcel_open 3"], [300, 200]]);
  });

  for (const when of ["before", "after"]) {
    test(`that returns is owed for the units that were cancelled ${when} it was booked`, async () => {
      const { order, payment } = await sell(BY_CARD);
      const dispute = await chargeBack(payment, 1000);
      if (when === "after") await settle(payment);
      await refund(order, "cancel", { unshipped: true });
      assert.deepEqual(await settle(payment), []);
      await advanceDispute(dispute, "lost", 400);
      assert.deepEqual(await settle(payment), ["shop_owes 4"]);
      await advanceDispute(dispute, "won", 600);
      assert.deepEqual(await settle(payment), ["shop_owes 10"]);
      await refundInDashboard(payment, 1000);
      assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [1000]]);
    });
  }

  test("that never happens leaves nothing owed for the units that were cancelled during the inquiry", async () => {
    const { order, payment } = await sell(BY_CARD);
    const inquiry = await inquire(payment, 1000);
    await refund(order, "cancel", { unshipped: true });
    await advanceDispute(inquiry, "warning_closed");
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [1000]]);
  });

  test("follows a dispute's money, from an inquiry to a late win, and is listed only once it is lost", async () => {
    const { order, payment } = await sellAndShip();
    const dispute = await inquire(payment, 800);
    for (const [status, amount, matters, bookings] of [
      ["warning_under_review", undefined, [], []],
      ["needs_response", -800, [], ["-8"]],
      ["under_review", undefined, [], ["-8"]],
      ["lost", 300, ["customer_owes 5"], ["-8", "3"]],
      ["won", 500, [], ["-8", "3", "5"]],
    ] as const) {
      await advanceDispute(dispute, status, amount);
      assert.deepEqual([await settle(payment), await bookingsOf(order)], [matters, bookings], status);
    }
    assert.deepEqual([await cardRefunds(payment), await recordsOf(order)], [[], []]);
  });

  test("that is written off and then won has staff void the write-off, and pay nothing", async () => {
    const { order, payment } = await sellAndShip();
    const dispute = await chargeBack(payment, 800);
    await advanceDispute(dispute, "lost").then(() => settle(payment));
    await writeOff(order, "lost");
    await advanceDispute(dispute, "lost", 300);
    const { amount, next_step } = (await cards.settle(payment)).matters[0]!;
    assert.equal(amount, "3");
    assert.match(next_step, /^If refund "lost" has written off money that has since come, void it/);
    await voidRefund(order, "lost");
    assert.equal((await writeOff(order, "rest")).refunded, "5");
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], []]);
  });

  test("of refunded money is booked as far as it fits, and in full once that refund fails", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "first", { amount: "5" });
    await settle(payment);
    await chargeBack(payment, 800);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["withdrawal_unrecorded 5"], ["-3"]]);
    assert.match(await textOf(payment), /has no room/);
    await failRefund((await refundsAtStripe(payment))[0]!);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [[], ["-3", "-5"]]);
  });

  test("of money that went back as store credit is booked as far as the shop holds money", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "credit", { amount: "7", to: "wallet" });
    await chargeBack(payment, 800);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["withdrawal_unrecorded 5"], ["-3"]]);
  });

  test("changes no tax, until staff book it at its rate", async () => {
    const line = (unit_price: string, tax_rate: string) => ({
      sku: "fee",
      quantity: 1,
      unit_price,
      tax_rate,
      stock: false,
    });
    const { order, payment } = await sell({
      ...BY_CARD,
      ship: false,
      tax_included: true,
      lines: [line("119", "19"), line("107", "7")],
    });
    await refundInDashboard(payment, 10_700);
    assert.deepEqual([await settle(payment), await recordsOf(order)], [["customer_owes 107"], []]);
    const { refunds } = await refund(order, "book", { lines: [{ line: 1, quantity: 1 }] });
    assert.deepEqual([await settle(payment), refunds[0]!.taxes], [[], [{ rate: "7", amount: "107", tax: "7" }]]);
  });
});

describe("a dispute in another currency", () => {
  test("is not booked again when a won dispute goes to appeal, but when the appeal takes the money", async () => {
    const { order, payment } = await sellAndShip();
    const dispute = await inquire(payment, 800);
    for (const [status, amount, bookings] of [
      ["needs_response", -690, ["-8"]],
      ["won", 680, ["-8", "8"]],
      ["appeal_needs_response", undefined, ["-8", "8"]],
      ["appeal_under_review", undefined, ["-8", "8"]],
      ["lost", -700, ["-8", "8", "-8"]],
    ] as const) {
      await advanceDispute(dispute, status, amount, "gbp");
      const matters = status === "lost" ? ["customer_owes 8"] : [];
      assert.deepEqual([await settle(payment), await bookingsOf(order)], [matters, bookings], status);
    }
  });

  test("that is partly won is listed, until staff enter the difference", async () => {
    const { order, payment } = await sellAndShip();
    const dispute = await inquire(payment, 800);
    await advanceDispute(dispute, "needs_response", -690, "gbp");
    await settle(payment);
    await advanceDispute(dispute, "lost", 345, "gbp");
    assert.deepEqual(await settle(payment), ["dispute_partly_won 4", "customer_owes 8"]);
    assert.match(
      await textOf(payment),
      RegExp(`enter the difference .*"${dispute}".*\n.*First end the order's other matters`),
    );
    await recordPayment(order, "3.95", "provider", dispute);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["customer_owes 4.05"], ["-8", "3.95"]]);
  });

  test("is listed, and no guess is booked, if it is partly won before its booking or after a refund", async () => {
    for (const [refunded, bookings] of [
      [false, []],
      [true, ["-5"]],
    ] as const) {
      const { order, payment } = await sellAndShip();
      if (refunded) await refund(order, "first", { amount: "3" }).then(() => settle(payment));
      const dispute = await inquire(payment, 800);
      await advanceDispute(dispute, "needs_response", -690, "gbp");
      if (refunded) await settle(payment);
      await advanceDispute(dispute, "lost", 345, "gbp");
      assert.deepEqual([(await settle(payment))[0], await bookingsOf(order)], ["dispute_partly_won 4", bookings]);
    }
  });

  test("that staff have booked is listed when a small part comes back", async () => {
    const { order, payment } = await sellAndShip();
    const dispute = await inquire(payment, 800);
    await advanceDispute(dispute, "needs_response", -700, "gbp");
    await recordPayment(order, "-8", "provider", dispute);
    await advanceDispute(dispute, "lost", 35, "gbp");
    assert.equal((await settle(payment))[0], "dispute_partly_won 7.6");
  });
});

describe("a withdrawal that staff record too", () => {
  const outstandingOf = async ({ ref }: Order) => (await kassa.getOrderByRef(ref)).outstanding;

  test("counts once if they come just before the package, with a payment or a settled refund", async (t) => {
    for (const isSettled of [false, true]) {
      const { order, payment } = await sellAndShip();
      const reference = await chargeBack(payment, 300);
      const { mock } = t.mock.method(
        cards.kassa,
        "recordPaymentByRef",
        async (...request: Parameters<typeof kassa.recordPaymentByRef>) => {
          if (isSettled) await refund(order, "office", { settled: true, amount: "3", reference });
          else await recordPayment(order, "-3", "provider", reference);
          return kassa.recordPaymentByRef(...request);
        },
      );
      await cards.settle(payment);
      mock.restore();
      assert.deepEqual([await recordsOf(order), await bookingsOf(order)], isSettled ? [["3"], []] : [[], ["-3"]]);
    }
  });

  test("counts once if they come after the package, with the id of the dispute or of the payment", async () => {
    for (const namesDispute of [true, false]) {
      const { order, payment } = await sellAndShip();
      const dispute = await chargeBack(payment, 300);
      await settle(payment);
      await recordPayment(order, "-3", "provider", namesDispute ? dispute : payment);
      assert.deepEqual([await settle(payment), await outstandingOf(order)], [[], "3"]);
    }
  });

  test("is listed if they come after the package without an id, until they enter the opposite", async () => {
    const { order, payment } = await sellAndShip();
    await chargeBack(payment, 300).then(() => settle(payment));
    await recordPayment(order, "-3", "provider");
    assert.deepEqual(await settle(payment), ["refund_mismatch 3"]);
    assert.match(await textOf(payment), /enter the opposite payment of 3 EUR/);
    await recordPayment(order, "3", "provider");
    assert.deepEqual([await settle(payment), await outstandingOf(order)], [[], "3"]);
  });

  test("is not booked beside their record of the same amount that lacks Stripe's id", async () => {
    const ways = [
      [
        (order: Order) => refund(order, "by hand", { amount: "3", settled: true }),
        (order: Order) => voidRefund(order, "by hand"),
      ],
      [
        (order: Order) => recordPayment(order, "-3", "provider", "case 7"),
        (order: Order) => recordPayment(order, "3", "provider"),
      ],
    ] as const;
    for (const [record, undo] of ways) {
      for (const withdraw of [refundInDashboard, chargeBack]) {
        const { order, payment } = await sellAndShip(BY_CARD);
        await record(order);
        await refundInDashboard(payment, 200);
        await withdraw(payment, 300);
        assert.deepEqual((await settle(payment)).slice(0, 2), ["refund_mismatch 3", "withdrawal_unrecorded 3"]);
        assert.equal((await bookingsOf(order)).at(-1), "-2");
        await undo(order);
        assert.ok((await settle(payment)).every((matter) => matter.startsWith("customer_owes")));
        assert.equal(await outstandingOf(order), "5");
      }
    }
  });

  test("is not booked beside their two halves, and is booked by them if it is other money", async () => {
    const { order, payment } = await sellAndShip();
    for (const half of ["-1", "-2"]) await recordPayment(order, half, "provider");
    const dispute = await chargeBack(payment, 300);
    assert.deepEqual(await settle(payment), ["refund_mismatch 1", "refund_mismatch 2", "withdrawal_unrecorded 3"]);
    assert.match(await textOf(payment), RegExp(`If it is other money, enter a payment of -3 EUR .*"${dispute}"`));
    await recordPayment(order, "-3", "provider", dispute);
    assert.deepEqual(
      [await settle(payment), await outstandingOf(order)],
      [["refund_mismatch 1", "refund_mismatch 2"], "6"],
    );
  });

  test("returns once if they record its return without an id", async () => {
    const { order, payment } = await sellAndShip();
    await refundInDashboard(payment, 400);
    const dispute = await chargeBack(payment, 300);
    await settle(payment);
    await recordPayment(order, "3", "provider");
    await advanceDispute(dispute, "won", 300);
    assert.deepEqual(await settle(payment), ["refund_mismatch 3", "withdrawal_unrecorded 3", "customer_owes 4"]);
    await recordPayment(order, "-3", "provider");
    assert.deepEqual(await settle(payment), ["customer_owes 4"]);
  });

  test("stays out of the order once they take it out, and blocks refunds, until they enter it again or it returns", async () => {
    for (const isWon of [false, true]) {
      const { order, payment } = await sellAndShip();
      const dispute = await chargeBack(payment, 300);
      await settle(payment);
      await recordPayment(order, "3", "provider", dispute);
      assert.deepEqual([await settle(payment), await outstandingOf(order)], [["withdrawal_unrecorded 3"], "0"]);
      assert.match(await textOf(payment), /Staff have taken this money out.* enter a payment of -3 EUR/);
      await refund(order, "waiting", { amount: "3" });
      assert.match(await textOf(payment), /took money back at Stripe that the order did not show/);
      if (isWon) await advanceDispute(dispute, "won", 300);
      else await recordPayment(order, "-3", "provider", dispute);
      assert.deepEqual(await settle(payment), isWon ? ["shop_owes 3"] : []);
    }
  });
});

describe("a withdrawal that 0.12.0 has recorded as a settled refund", () => {
  const recordAsSettled = (order: Order, reference: string, amount: string) =>
    refund(order, `${reference}-2`, { settled: true, amount, reference });

  test("counts as recorded, is to be subtracted from its units, and lets later refunds be paid", async () => {
    const { order, payment } = await sell();
    const { id } = await refundInDashboard(payment, 300);
    await recordAsSettled(order, id, "3");
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["parcel_open 3"], []]);
    assert.match(await textOf(payment), RegExp(`their value less what refund "${id}-2" has booked`));
    await refund(order, "cancel", { unshipped: true, amount: "7" });
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [300, 500]]);
  });

  test("is voided if its money returns, and what is owed for its units is then to be checked", async () => {
    const { order, payment } = await sellAndShip(BY_CARD);
    const dispute = await chargeBack(payment, 1000);
    await recordAsSettled(order, dispute, "10");
    await refund(order, "return", { ...BOTH_UNITS, amount: "0" });
    assert.deepEqual(await settle(payment), []);
    await advanceDispute(dispute, "lost", 400);
    assert.deepEqual(
      [await settle(payment), await recordsOf(order), await bookingsOf(order)],
      [["customer_owes 6", "debt_unknown null"], ["voided", "0"], ["-6"]],
    );
    await writeOff(order, "lost");
    await advanceDispute(dispute, "won", 600);
    assert.deepEqual(await settle(payment), ["shop_owes 6", "debt_unknown null"]);
    await voidRefund(order, "lost");
    await refund(order, "rest", { amount: "10" });
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [["debt_unknown null"], [1000]]);
  });

  test("is voided and to be checked once if it fails, also if it stands for a refund that a restore has lost", async () => {
    for (const metadata of [undefined, { kassa_refund: "lost" }]) {
      const { order, payment } = await sellAndShip();
      const sent = await cards.stripe.refunds.create({ payment_intent: payment, amount: 300, metadata });
      await recordAsSettled(order, sent.id, "3");
      assert.deepEqual([await settle(payment), await bookingsOf(order)], [[], []]);
      await failRefund(sent);
      assert.deepEqual([await settle(payment), await recordsOf(order)], [["debt_unknown null"], ["voided"]]);
    }
  });

  test("leaves a failed refund to staff, and gets its rest as a payment once there is room", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "first", { amount: "5" }).then(() => settle(payment));
    const dispute = await chargeBack(payment, 800);
    await recordAsSettled(order, dispute, "3");
    await failRefund((await refundsAtStripe(payment))[0]!);
    assert.deepEqual(await settle(payment), ["refund_unpaid 5", "withdrawal_unrecorded 5"]);
    await markAsFailed(order, "first");
    assert.deepEqual(
      [await settle(payment), await recordsOf(order), await bookingsOf(order)],
      [[], ["failed", "3"], ["-5"]],
    );
    await advanceDispute(dispute, "won", 800);
    assert.deepEqual(
      [await settle(payment), await recordsOf(order), await bookingsOf(order)],
      [
        ["shop_owes 5", "debt_unknown null"],
        ["failed", "voided"],
        ["-5", "5"],
      ],
    );
  });

  test("leaves the refund that it has paid to staff, who void that", async () => {
    const { order, payment } = await sellAndShip();
    await refund(order, "waiting", { amount: "3" });
    await recordAsSettled(order, await chargeBack(payment, 300), "3");
    assert.deepEqual([await settle(payment), await recordsOf(order)], [["refund_unpaid 3"], ["0", "3"]]);
    await voidRefund(order, "waiting");
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], []]);
  });

  test("stays out of the order if staff void it, and can then be booked at another rate", async () => {
    const { order, payment } = await sellAndShip();
    const { id } = await refundInDashboard(payment, 300);
    await recordAsSettled(order, id, "3");
    await voidRefund(order, `${id}-2`);
    assert.deepEqual([await settle(payment), await bookingsOf(order)], [["withdrawal_unrecorded 3"], []]);
    await recordPayment(order, "-3", "provider", id);
    await refund(order, "with its tax", { amount: "3" });
    assert.deepEqual([await settle(payment), await cardRefunds(payment)], [[], [300]]);
  });

  test("is listed if it is partly won in another currency, until staff replace it", async () => {
    const { order, payment } = await sellAndShip();
    const dispute = await inquire(payment, 800);
    await advanceDispute(dispute, "needs_response", -690, "gbp");
    await recordAsSettled(order, dispute, "8");
    await advanceDispute(dispute, "lost", 345, "gbp");
    assert.match(await textOf(payment), /void the dispute's settled refunds/);
    await voidRefund(order, `${dispute}-2`);
    await recordPayment(order, "-4.05", "provider", dispute);
    assert.deepEqual(await settle(payment), ["customer_owes 4.05", "debt_unknown null"]);
  });
});

test("a failed refund keeps its taxes, however it is repaid", async () => {
  const line = (unit_price: string, tax_rate: string) => ({
    sku: "fee",
    quantity: 1,
    unit_price,
    tax_rate,
    stock: false,
  });
  const { order, payment } = await sell({
    ship: false,
    tax_included: true,
    lines: [line("119", "19"), line("107", "7")],
  });
  const before = await refund(order, "first", { taxes: [{ rate: "7", amount: "107" }] });
  await settle(payment);
  await failRefund((await refundsAtStripe(payment))[0]!);
  assert.deepEqual(await settle(payment), ["shop_owes 107"]);
  await refundInDashboard(payment, 10_700);
  assert.deepEqual(await settle(payment), []);
  const { refunds } = await kassa.getOrderByRef(order.ref);
  assert.deepEqual(
    refunds.map(({ taxes }) => taxes),
    [before.refunds[0]!.taxes],
  );
});
