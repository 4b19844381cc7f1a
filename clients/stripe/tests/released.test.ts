// The state files that releases have stored open whole. strays.test.ts has those of 0.6.0, with their dismissals.

import assert from "node:assert/strict";
import { cpSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { KassaStripe, settingsFromEnv } from "../src/index.js";
import { Reconciler } from "../src/job/reconciler.js";
import type { State } from "../src/job/state.js";
import { kassa, stripe, variablesWith } from "./setup.js";

const stateIn = (folder: string): State => JSON.parse(readFileSync(`${folder}/reconciler.json`, "utf8"));

function assertOpensWhole(commit: string): void {
  const recorded = `../../tests/released/${commit}/stripe`;
  // The file was recorded with these settings. No request is sent.
  const variables = variablesWith({ KASSA_STRIPE_ORDERS: "channel=web", STRIPE_URL: "http://127.0.0.1:23420" });
  cpSync(recorded, variables.STATE_DIR, { recursive: true });
  const settings = settingsFromEnv(variables);
  const all = Object.values(stateIn(recorded).matters).flat();
  const open = all.filter(({ dismissed }) => !dismissed);
  assert.ok(open.length > 0 && open.length < all.length);
  assert.deepEqual(new Set(new KassaStripe(settings).matters()), new Set(open));
  new Reconciler({ kassa, stripe, orders: settings.orders, cluster: settings.cluster, log() {} }, settings).save();
  assert.deepEqual(stateIn(variables.STATE_DIR), { lanes: {}, ...stateIn(recorded) });
}

test("the recorded state files open whole", () => {
  assert.ok(stateIn("../../tests/released/8176fcc0/stripe").unsettled.length > 0);
  for (const commit of ["8176fcc0", "41bbbbbf"]) assertOpensWhole(commit);
});
