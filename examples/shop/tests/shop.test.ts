// The shop's rules about cards and its catalogue, against the cluster at KASSA_URL.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { kassa, must } from "../src/kassa.js";
import * as provider from "../src/provider.js";
import * as shop from "../src/shop.js";

/** A held order of two units, and the id of a payment for it. */
async function hold() {
  const sku = `Mug ${randomUUID()}`;
  await must(kassa.POST("/v1/items", { body: { rows: [{ sku, price: "5", adjustment: { id: "first", count: 2, reason: "test" } }] } }));
  return { order: await shop.hold(randomUUID(), "1", new Map([[sku, 2]]), "10"), payment: randomUUID() };
}

test("return page and webhook capture the same payment, and only a second payment is refunded", async () => {
  const { order, payment } = await hold();
  const second = randomUUID();
  for (const id of [payment, payment, second, second]) assert.equal(await shop.handleAccepted(order, id), id === payment);
  assert.deepEqual([payment, second].map((id) => provider.refundLabels(id).length), [0, 1]);
});

test("the only payment is not refunded after a capture without a reference", async () => {
  const { order, payment } = await hold();
  await must(kassa.POST("/v1/orders/{ref}/capture", { params: { path: { ref: order.ref } }, body: {} }));
  await assert.rejects(shop.handleAccepted(order, payment), /captured without a reference/);
  assert.deepEqual(provider.refundLabels(payment), []);
});

test("a refund that is repeated reaches the card once, although this provider remembers no key", async () => {
  const { order, payment } = await hold();
  await shop.handleAccepted(order, payment);
  for (const id of ["first", "first", "second"]) await shop.refund(order.ref, id, 0);
  assert.equal(provider.refundLabels(payment).length, 2);
});

test("the catalogue has every named item, and none with a generated id", async () => {
  const { item_id } = await must(kassa.POST("/stock/item/create/{price}", { params: { path: { price: "1" } } }));
  const samples = await shop.addSamples();
  const listed: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await shop.listItems(cursor);
    listed.push(...page.data.map(({ sku }) => sku));
    cursor = page.cursor ?? undefined;
  } while (cursor);
  assert.ok(!listed.includes(item_id));
  assert.deepEqual(samples.filter((sku) => !listed.includes(sku)), []);
});
