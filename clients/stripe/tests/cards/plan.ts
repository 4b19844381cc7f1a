// The arguments of a run: PAYMENTS DATA_DIRECTORY FIRST_POD_PORT [--old-worker FOLDER | --old-shops FOLDER].

import assert from "node:assert/strict";
import { parseArgs } from "node:util";

const { values, positionals } = parseArgs({
  options: { "old-worker": { type: "string" }, "old-shops": { type: "string" } },
  allowPositionals: true,
});

export const [PAYMENTS, DATA, POD_PORT] = [Number(positionals[0]), positionals[1]!, Number(positionals[2])];
/** Has kassa-stripe 0.5.0, which is then one of the two workers. It cannot tell clusters apart, so no ref is shared. */
export const OLD_WORKER = values["old-worker"];
/** Has the example shops of two releases. They know only manual capture and one cluster, and would pay a refused refund later. */
export const OLD_SHOPS = values["old-shops"];
export const CLUSTER = "shop";

assert.ok(
  PAYMENTS >= 20 && POD_PORT > 0,
  "usage: run.js PAYMENTS DATA_DIRECTORY FIRST_POD_PORT [--old-worker FOLDER | --old-shops FOLDER], with at least 20 payments",
);
