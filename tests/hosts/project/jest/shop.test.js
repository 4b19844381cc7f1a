// Jest's defaults: CommonJS, no transform of node_modules, and a realm of its own for each test file.

const { isRefused, Kassa, Unavailable } = require("kassa-client/exact");
const { startKassa } = require("kassa-client/testing");
const { verifyWebhook, WebhookVerificationError } = require("kassa-client/webhooks");

test("a purchase and a refusal", async () => {
  const { urls, stop } = await startKassa();
  const kassa = new Kassa({ url: urls, merge: true });
  await kassa.putItems([{ sku: "mug", price: "7", adjustment: { id: "first", count: 1, reason: "test" } }]);
  const buy = (id, quantity) => kassa.placeOrder("c", id, { lines: [{ sku: "mug", quantity }], payment: "external" });
  const [order, error] = await Promise.all([buy("1", 1), buy("2", 2).catch((error) => error)]);
  expect([order.state, isRefused(error, "out_of_stock")]).toStrictEqual(["paid", true]);

  await stop();
  // The error of Node's `fetch` comes from outside the test's realm.
  await expect(kassa.getItem("mug", { retryMs: 0 })).rejects.toBeInstanceOf(Unavailable);
}, 120_000);

test("kassa's 503 means that nothing has changed", async () => {
  const fetch = async () => Response.json({ type: "urn:kassa:problem:unavailable" }, { status: 503 });
  await expect(new Kassa({ url: "http://kassa.test", fetch, retryMs: 0 }).putCustomer("c")).rejects.toBeInstanceOf(
    Unavailable,
  );
});

test("a webhook without a signature", () => {
  expect(() => verifyWebhook("{}", {}, "whsec_AAAA")).toThrow(WebhookVerificationError);
});
