// Stops one cluster, and leaves another to end with this process. Prints the directory of the second.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { Kassa, Unavailable } from "kassa-client/exact";
import { startKassa } from "kassa-client/exact/testing";

const { client, urls, data, killPod, stop } = await startKassa();
await client.putItem("mug", { price: "7" });
await killPod();
const merging = new Kassa({ url: urls, merge: true });
const items = await Promise.all([merging.getItem("mug"), merging.getItem("mug")]);
assert.deepEqual(
  items.map(({ price }) => price),
  ["7", "7"],
);
await stop();
assert.ok(!existsSync(data));
await assert.rejects(client.getItem("mug", { retryMs: 0 }), Unavailable);

console.log((await startKassa()).data);
