// For Bun and for a page. Makes one attempt at a purchase, over a connection that has been used before.

import { Kassa } from "kassa-client/exact";

const url = globalThis.location?.origin ?? process.env.KASSA_URL;
const kassa = new Kassa({ url, retryMs: 0, merge: true });
await Promise.all([kassa.getItem("mug"), kassa.getItem("tea")]);
const outcome = await kassa.placeOrder("c", "1", { lines: [{ sku: "mug", quantity: 1 }], payment: "external" }).then(
  ({ state }) => state,
  ({ name }) => name,
);
await fetch(`${url}/outcome/${outcome}`);
