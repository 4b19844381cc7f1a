// The arguments of a run: PAYMENTS DATA_DIRECTORY FIRST_POD_PORT [OLD_WORKER PODS_PROGRAM NEW_KASSA].

import assert from "node:assert/strict";

export const [PAYMENTS, DATA, POD_PORT] = [Number(process.argv[2]), process.argv[3]!, Number(process.argv[4])];
/** Set if the run begins with 0.12.0. `kassa up` starts a pod that has ended from `PODS_PROGRAM`, whichever build lies there by then. */
export const [OLD_WORKER, PODS_PROGRAM, NEW_KASSA] = process.argv.slice(5);
export const CLUSTER = "shop";

assert.ok(
  PAYMENTS >= 20 && POD_PORT > 0,
  "usage: run.js PAYMENTS DATA_DIRECTORY FIRST_POD_PORT [OLD_WORKER PODS_PROGRAM NEW_KASSA], with at least 20 payments",
);
