import assert from "node:assert/strict";
import { test } from "node:test";
import merge from "./merge.cjs";

test("calls are merged under fake timers, and afterwards", async (t) => {
  t.mock.timers.enable();
  assert.equal(await merge(), "mug,tea,1,2 in 2 requests");
  t.mock.timers.reset();
  assert.equal(await merge(), "mug,tea,1,2 in 2 requests");
});
