// Clusters that share a Stripe account. Orders with the same ids have the same ref in all of them, so only names tell their payments apart.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import type { Order } from "kassa-client/exact";
import { KassaStripe, settingsFromEnv } from "../src/index.js";
import { AUTOMATIC, authorize, cardRefunds, placeHold, refund, statusOf } from "./sales.js";
import { capture, open } from "./settling.js";
import { eventually, kassa, startWorker, stripe, variablesWith } from "./setup.js";

const UNSHARED = "unshared-account";
const NAMED = { KASSA_STRIPE_CLUSTER: "shop" };
const PAID = { outcome: "paid", matters: [] };

const stateOf = async ({ ref }: Order) => (await kassa.getOrderByRef(ref)).state;
const metadataOf = ({ ref }: Order, kassa_cluster?: string) => ({
  kassa_order: ref,
  ...(kassa_cluster && { kassa_cluster }),
});

test("the setting is required, and its refusal names both choices", () => {
  const refusal = {
    name: "SetupError",
    message: /^KASSA_STRIPE_CLUSTER is not set.* unshared-account.* metadata.kassa_cluster/,
  };
  assert.throws(() => open({ KASSA_STRIPE_CLUSTER: "" }), refusal);
  assert.throws(() => new KassaStripe({ ...settingsFromEnv(variablesWith()), cluster: undefined! }), refusal);
});

test("a name may have spaces, but not at its ends", () => {
  for (const KASSA_STRIPE_CLUSTER of ["a", "Zoë's laptop"]) open({ KASSA_STRIPE_CLUSTER });
  assert.throws(() => open({ KASSA_STRIPE_CLUSTER: "shop " }), /KASSA_STRIPE_CLUSTER must be/);
});

test("a payment pays a hold only if it has the cluster's name, or if the account is not shared", async () => {
  for (const [KASSA_STRIPE_CLUSTER, name, outcome] of [
    ["shop", "shop", "paid"],
    ["shop", "staging", "ignored"],
    ["shop", undefined, "needs_staff"],
    ["shop", UNSHARED, "needs_staff"],
    [UNSHARED, undefined, "paid"],
    [UNSHARED, UNSHARED, "paid"],
    [UNSHARED, "staging", "paid"],
  ] as const) {
    for (const capture_method of ["manual", "automatic"] as const) {
      const { order } = await placeHold();
      const payment = await authorize(order, { capture_method, metadata: metadataOf(order, name) });
      const before = await statusOf(payment);
      const settlement = await open({ KASSA_STRIPE_CLUSTER }).settle(payment);
      assert.deepEqual(
        [settlement.outcome, await stateOf(order), await statusOf(payment)],
        outcome === "paid" ? [outcome, "paid", "succeeded"] : [outcome, "held", before],
        `${KASSA_STRIPE_CLUSTER} and ${name}`,
      );
    }
  }
});

test("an authorization without a name is not cancelled, although this cluster's order has ended", async () => {
  const order = await kassa.releaseOrderByRef((await placeHold()).order.ref);
  const payment = await authorize(order);
  assert.deepEqual(
    [(await open(NAMED).settle(payment)).outcome, await statusOf(payment)],
    ["needs_staff", "requires_capture"],
  );
});

test("a payment without a name is listed, and pays its order once staff have taken the step", async () => {
  const channel = randomUUID();
  const { order } = await placeHold({ metadata: { channel } });
  const payment = await authorize(order);
  const first = await startWorker({ ...NAMED, KASSA_STRIPE_ORDERS: `channel=${channel}` });
  const { kind, problem, next_step } = await eventually(
    async () => (await first.matters()).find((it) => it.payment === payment) ?? assert.fail("not listed"),
  );
  assert.equal(kind, "charge_mismatch");
  assert.match(problem, /has no metadata.kassa_cluster/);
  const [, key, value] =
    next_step.match(
      RegExp(
        `^If the payment is another cluster's, dismiss .* add (\\w+) with the value (\\w+) to the metadata of ${payment}.* restart`,
      ),
    ) ?? assert.fail(next_step);
  await stripe.paymentIntents.update(payment, { metadata: { [key!]: value! } });
  await first.kill("SIGTERM");

  const second = await startWorker(first.env);
  await eventually(async () =>
    assert.deepEqual(
      (await second.matters()).filter((it) => it.payment === payment),
      [],
    ),
  );
  assert.deepEqual([await stateOf(order), await statusOf(payment)], ["paid", "succeeded"]);
  await second.kill();
});

test("a payment that its order named before the cluster had a name is still captured and refunded", async () => {
  for (const name of [undefined, UNSHARED]) {
    const { order } = await placeHold();
    const payment = await authorize(order, { metadata: metadataOf(order, name) });
    await capture(order, payment);
    await refund(order, "first", { amount: "3" });
    assert.deepEqual([await open(NAMED).settle(payment), await cardRefunds(payment)], [PAID, [300]]);
  }
});

test("a dismissed charge without a name stays dismissed once the cluster has a name", async () => {
  const payment = await authorize(await kassa.releaseOrderByRef((await placeHold()).order.ref), AUTOMATIC);
  const { STATE_DIR } = variablesWith();
  const before = open({ STATE_DIR });
  assert.ok(before.dismiss((await before.settle(payment)).matters[0]!.id));
  const after = open({ ...NAMED, STATE_DIR });
  assert.deepEqual([(await after.settle(payment)).outcome, after.matters()], ["needs_staff", []]);
});

test("another cluster's payment is listed only if an order names it, and gets no refund", async () => {
  const channel = randomUUID();
  const { order } = await placeHold({ metadata: { channel } });
  const charge = (kassa_order: string) =>
    authorize(order, { ...AUTOMATIC, metadata: { kassa_order, kassa_cluster: "staging" } });
  const [named, unknown] = [await charge(order.ref), await charge("A".repeat(order.ref.length))];
  await capture(order, named);
  await refund(order, "first", { amount: "3" });
  const worker = await startWorker({ KASSA_STRIPE_CLUSTER: "shop", KASSA_STRIPE_ORDERS: `channel=${channel}` });
  for (const id of [named, unknown]) assert.equal((await worker.ask("POST", `/payments/${id}/settle`)).status, 404);
  await eventually(async () => {
    const matters = await worker.matters();
    assert.deepEqual(
      matters.map(({ kind, payment }) => [kind, payment]),
      [["payment_unknown", named]],
    );
    assert.match(matters[0]!.problem, /has "staging" as metadata.kassa_cluster, and KASSA_STRIPE_CLUSTER is "shop"/);
  });
  await worker.kill();
  assert.deepEqual(await cardRefunds(named), []);
  assert.equal(worker.log().match(/Payments of the cluster "staging" are left alone/g)?.length, 1);
});

test("this cluster's payment is listed if its order has no tag, and left alone if the order has another", async () => {
  for (const [KASSA_STRIPE_CLUSTER, name, metadata, outcome] of [
    ["shop", "shop", { note: "gift" }, "needs_staff"],
    [UNSHARED, UNSHARED, undefined, "needs_staff"],
    ["shop", "shop", { channel: "app" }, "ignored"],
    ["shop", undefined, undefined, "ignored"],
    [UNSHARED, undefined, undefined, "ignored"],
  ] as const) {
    const { order } = await placeHold({ metadata });
    const payment = await authorize(order, { ...AUTOMATIC, metadata: metadataOf(order, name) });
    const settlement = await open({ KASSA_STRIPE_CLUSTER }).settle(payment);
    assert.deepEqual([settlement.outcome, await stateOf(order)], [outcome, "held"]);
    if (outcome === "needs_staff")
      assert.match(settlement.matters[0]!.problem, /lacks the metadata of KASSA_STRIPE_ORDERS/);
  }
});
