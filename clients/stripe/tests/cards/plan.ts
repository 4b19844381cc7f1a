// The arguments of a run: PAYMENTS DATA_DIRECTORY FIRST_POD_PORT.

import assert from "node:assert/strict";

export const [PAYMENTS, DATA, POD_PORT] = [Number(process.argv[2]), process.argv[3]!, Number(process.argv[4])];
export const CLUSTER = "shop";

assert.ok(
  PAYMENTS >= 20 && POD_PORT > 0,
  "usage: run.js PAYMENTS DATA_DIRECTORY FIRST_POD_PORT, with at least 20 payments",
);
