// The package as a library, for the tests of its rules.

import assert from "node:assert/strict";
import type { Order } from "kassa-client/exact";
import { KassaStripe, settingsFromEnv } from "../src/index.js";
import { hold, ship } from "./sales.js";
import { kassa, variablesWith } from "./setup.js";

export const open = (variables: Record<string, string> = {}, log = (_line: string) => {}) =>
  new KassaStripe({ ...settingsFromEnv(variablesWith(variables)), log });
export const cards = open();
export const capture = ({ ref }: Order, reference?: string) => kassa.captureOrderByRef(ref, { reference });
export const ONE_UNIT = { lines: [{ line: 0, quantity: 1 }], unshipped: true };

/** Settles in two workers at once, one of which remembers nothing. Gives the kind and amount of each matter. */
export async function settle(payment: string): Promise<string[]> {
  const results = await Promise.all([cards.settle(payment), open().settle(payment)]);
  // The figures are read before a worker sends its refund, and the other worker may read them afterwards.
  const [first, second] = results.map(({ outcome, matters }) => [outcome, matters.map(({ figures, ...rest }) => rest)]);
  assert.deepEqual(first, second);
  return results[0].matters.map(({ kind, amount }) => `${kind} ${amount}`);
}

export const textOf = async (payment: string) =>
  (await cards.settle(payment)).matters.map(({ problem, next_step }) => `${problem} ${next_step}`).join("\n");

export async function sell(changes?: Parameters<typeof hold>[0]) {
  const sale = await hold(changes);
  assert.deepEqual(await cards.settle(sale.payment), { outcome: "paid", matters: [] });
  return sale;
}

export async function sellAndShip(changes?: Parameters<typeof hold>[0]) {
  const sale = await sell(changes);
  await ship(sale.order);
  return sale;
}

/** The amounts of the order's payments. */
export const bookingsOf = async ({ ref }: Order) =>
  (await kassa.getOrderByRef(ref)).payments.map(({ amount }) => amount);

/** Each refund's settled amount, or "voided", or "failed". */
export const recordsOf = async ({ ref }: Order) =>
  (await kassa.getOrderByRef(ref)).refunds.map(({ settled_amount, voided, failed }) =>
    voided ? "voided" : failed ? "failed" : settled_amount,
  );
