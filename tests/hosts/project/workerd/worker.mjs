// Buys the orders that the query names, with one client for all requests of the worker.

import { Kassa } from "./index.js";

let kassa;

export default {
  async fetch(request, { KASSA_URL }) {
    kassa ??= new Kassa({ url: KASSA_URL, merge: true });
    const buy = (id) => kassa.placeOrder("c", id, { lines: [{ sku: "mug", quantity: 1 }], payment: "external" });
    const outcomes = new URL(request.url).searchParams
      .getAll("id")
      .map((id) => buy(id).then(({ state }) => state, String));
    return new Response(`${await Promise.all(outcomes)}`);
  },
};
