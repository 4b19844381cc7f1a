// The TypeScript client's log and variable for stubs. stubs.mjs has what both clients share.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Kassa } from "../../clients/typescript/dist/index.js";

const url = "http://kassa.test";

/** A client whose `fetch` gives these bodies or throws these errors, and repeats the last. */
function stubbed(steps, options) {
  async function fetch() {
    const step = steps.length > 1 ? steps.shift() : steps[0];
    if (step instanceof Error) throw step;
    return Response.json(step);
  }
  return new Kassa({ url, fetch, ...options });
}

test("a foreign answer is logged once, before the call goes on", async (t) => {
  const foreign = { "a\n\u001b\u2028": 1 };
  const steps = [foreign, foreign, { available: 3 }];
  const lines = [];
  t.mock.method(console, "warn", (line) => lines.push({ line, stepsLeft: steps.length }));
  assert.equal((await stubbed(steps).getItem("mug")).available, 3);
  assert.deepEqual(
    lines.map(({ stepsLeft }) => stepsLeft),
    [2],
  );
  assert.match(
    lines[0].line,
    /^[ -~]*GET \/v1\/items\/mug[ -~]*"sku" is missing[ -~]*trustAnswers.*KASSA_TRUST_ANSWERS/,
  );
});

test("a console that throws does not end the call", async (t) => {
  const warn = t.mock.method(console, "warn", () => assert.fail("no warning is allowed"));
  assert.equal((await stubbed([{}, { available: 3 }]).getItem("mug")).available, 3);
  assert.equal(warn.mock.callCount(), 1);
});

test("the variable counts for a client that exists already, unless the option is set", async (t) => {
  t.mock.method(console, "warn", () => {});
  const clients = [undefined, false, true].map((trustAnswers) => stubbed([{}], { trustAnswers, retryMs: 0 }));
  const isTrusting = (kassa) => kassa.getItem("mug").then(Boolean, () => false);
  t.after(() => delete process.env.KASSA_TRUST_ANSWERS);
  for (const [value, isOn] of Object.entries({ 1: true, true: true, 0: false, "": false })) {
    process.env.KASSA_TRUST_ANSWERS = value;
    assert.deepEqual(await Promise.all(clients.map(isTrusting)), [isOn, false, true], value);
  }
});

test("a trusted stub may word a failure of the network as it likes", async () => {
  const steps = () => [new Error("boom"), { sku: "mug" }];
  assert.equal((await stubbed(steps(), { trustAnswers: true }).getItem("mug")).sku, "mug");
  await assert.rejects(stubbed(steps()).getItem("mug"), { message: "boom" });
});
