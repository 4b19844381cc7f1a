// Makes four calls in one turn. Gives their results, and the number of requests.

const { Kassa } = require("kassa-client");

module.exports = async function merge() {
  const body = JSON.stringify({ data: [{ sku: "mug" }, { sku: "tea" }], has_more: false });
  let requests = 0;
  async function fetch(url) {
    requests++;
    const text = url.endsWith("/v1/orders")
      ? '{"done":[{"customer":"c","id":"1"},{"customer":"c","id":"2"}],"refused":[]}'
      : body;
    // jsdom has no `Response`.
    return { status: 200, ok: true, headers: new Headers(), text: async () => text };
  }
  const kassa = new Kassa({ url: "http://kassa.test", fetch, merge: true, mergeBy: () => null });
  const buy = (id) => kassa.placeOrder("c", id, { lines: [], payment: "external" });
  const results = await Promise.all([kassa.getItem("mug"), kassa.getItem("tea"), buy("1"), buy("2")]);
  return `${results.map(({ sku, id }) => sku ?? id)} in ${requests} requests`;
};
