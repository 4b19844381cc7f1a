// Orders with rates of tax. Each test follows the advice of a matter.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { RefundTax } from "kassa-client/exact";
import { failRefund } from "./bank.js";
import { hold, refund, refundInDashboard, refundsAtStripe, voidRefund } from "./sales.js";
import { settle, textOf } from "./settling.js";

const line = (unit_price: string, tax_rate: string) => ({
  sku: "fee",
  quantity: 1,
  unit_price,
  tax_rate,
  stock: false,
});
const THREE_RATES = [line("119", "19"), line("107", "7"), line("50", "0")];

async function sell(lines: ReturnType<typeof line>[], wallet_amount = "0") {
  const sale = await hold({ tax_included: true, lines, wallet_amount });
  assert.deepEqual(await settle(sale.payment), []);
  return sale;
}

async function failNewestRefund(payment: string): Promise<string[]> {
  await settle(payment);
  await failRefund((await refundsAtStripe(payment))[0]!);
  return settle(payment);
}

const advisedTaxes = async (payment: string): Promise<RefundTax[]> =>
  JSON.parse((await textOf(payment)).match(/the "taxes" (\[.*?\])/)![1]!);

test("a withdrawal's tax is unknown exactly if the order has money at several rates", async () => {
  // The taxes of the second order are too close for a guess to tell its rates apart.
  for (const [lines, matters] of [
    [[line("1", "19"), line("119", "19.0"), line("0", "7")], []],
    [[line("1", "20"), line("1", "19")], ["tax_unknown 1"]],
  ] as const) {
    const { payment } = await sell([...lines]);
    await refundInDashboard(payment, 100);
    assert.deepEqual(await settle(payment), matters);
    if (matters.length > 0) assert.match(await textOf(payment), /its lines or its rate/);
  }
});

test("a failed refund is repaid with its former taxes", async () => {
  const { order, payment } = await sell(THREE_RATES);
  const taxes = [
    { rate: "19", amount: "11.9", tax: "1.91" },
    { rate: "0", amount: "5", tax: "0" },
  ];
  await refund(order, "first", { taxes });
  assert.deepEqual(await failNewestRefund(payment), ["refund_owed 16.9"]);
  const { refunds } = await refund(order, "again", { taxes: await advisedTaxes(payment) });
  assert.deepEqual([refunds[1]!.taxes, await settle(payment)], [taxes, []]);
});

test("a former rate takes what still fits, and the rest goes to all rates", async () => {
  const { order, payment } = await sell(THREE_RATES);
  await refund(order, "first", { taxes: [{ rate: "7", amount: "107" }] });
  await failNewestRefund(payment);
  await refund(order, "other", { taxes: [{ rate: "7", amount: "16.9" }] });
  const { refunds } = await refund(order, "again", { taxes: await advisedTaxes(payment) });
  const parts = refunds[2]!.taxes.map(({ rate, amount }) => `${amount} at ${rate}`);
  assert.deepEqual([parts, await settle(payment)], [["11.9 at 19", "90.1 at 7", "5 at 0"], []]);
});

test("a refund that staff have to void is repeated with its taxes", async () => {
  const { order, payment } = await sell(THREE_RATES, "2");
  const first = await refund(order, "first", { amount: "275" });
  assert.deepEqual(await failNewestRefund(payment), ["refund_unpaid 274"]);
  const taxes = await advisedTaxes(payment);
  await voidRefund(order, "first");
  const { refunds } = await refund(order, "again", { taxes });
  assert.deepEqual([refunds[1]!.taxes, await settle(payment)], [first.refunds[0]!.taxes, []]);
});
