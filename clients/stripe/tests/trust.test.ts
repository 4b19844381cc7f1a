// The client's switch for stubs never reaches the code that moves money.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Kassa } from "kassa-client/exact";
import { KassaStripe, settingsFromEnv } from "../src/index.js";
import { startProxy, variablesWith } from "./setup.js";

test("KASSA_TRUST_ANSWERS is ignored", async (t) => {
  t.mock.method(console, "warn", () => {});
  const url = await startProxy(async () => Response.json({ ref: "other", state: "paid" }));
  process.env.KASSA_TRUST_ANSWERS = "1";
  assert.equal((await new Kassa({ url }).getOrderByRef("asked")).state, "paid");
  const { kassa } = new KassaStripe(settingsFromEnv(variablesWith({ KASSA_URL: url })));
  await assert.rejects(kassa.getOrderByRef("asked", { retryMs: 0 }), { name: "Unavailable" });
});
