// The console and the office say the same of an order, an account and an entry.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { lookUp, PORT, send, showStatement, statementRows } from "./console.js";
import { looksRight, openShop, press, shows } from "./shop.js";

const POD = `http://127.0.0.1:${PORT}`;
const REASON = "a gift card for the parcel that arrived three weeks late, as agreed on the telephone";
let shop, page, office;

before(async () => {
  shop = await openShop(PORT, [], { KASSA_CLUSTER_SHARDS: "2" }, null, ["--pods=1"]);
  [page, office] = [await shop.visit(), await shop.visit(`${POD}/office`, POD)];
  await send("PUT", "items/LAMP", { name: "Desk lamp", prices: { EUR: "44" }, locations: ["berlin", "york"] });
  for (const [location, delta] of [
    ["berlin", 1500],
    ["york", 7],
  ])
    await send("PUT", `items/LAMP/adjustments/${location}`, { delta, location, reason: "delivery" });
});
after(() => shop.close());

/** Gives the customer 50, and sells two lamps for 83, of which the wallet pays 12.5. They stay on hand until they are shipped. */
async function sell(customer) {
  await send("PUT", `customers/${customer}`, {});
  await send("PUT", `customers/${customer}/adjustments/gift`, { delta: "50", currency: "EUR", reason: REASON });
  const lines = [{ sku: "LAMP", quantity: 2, discount: "5", location: "berlin" }];
  const terms = { currency: "EUR", payment: "external", wallet_amount: "12.5", hold_seconds: 900, ship: true };
  const { ref } = await send("PUT", `customers/${customer}/orders/1001`, { lines, ...terms });
  await send("POST", `orders/${ref}/capture`, { reference: `pi_${customer}` });
  return ref;
}

async function inOffice(path, selector = "#view") {
  await office.goto(`${POD}/office#/${path}`);
  await office.reload();
  await office.locator("#view:has(h1[tabindex]):not(:has(.loading))").waitFor();
  return office.locator(selector).innerText();
}

function allSay(texts, phrases) {
  for (const text of texts.map((it) => it.replace(/\s+/g, " "))) {
    for (const phrase of phrases) assert.ok(text.includes(phrase), `"${phrase}" is in: ${text}`);
  }
}

test("a statement tells the wallet's part from the card's, and has whole reasons", async () => {
  await sell("ann");
  await showStatement(page, "customer", "ann");
  assert.deepEqual(await statementRows(page), [
    "1001 | Order paid | – | €37.50 | Amount: €83.00 · Paid by card: €70.50 · Paid from wallet: €12.50",
    "1001 | Order placed | −€12.50 | €37.50 | Amount: €83.00 · Due by card: €70.50 · Paid from wallet: €12.50",
    ` | Wallet adjusted | +€50.00 | €50.00 | ${REASON}`,
    " | Customer created | – | – | ",
  ]);
  allSay([await inOffice("customers/ann")], ["Order paid Paid by card: €70.50 · Paid from wallet: €12.50", REASON]);
  for (const width of [320, 1280]) {
    await page.setViewportSize({ width, height: 900 });
    assert.ok(
      await page
        .locator("#statement-rows td", { hasText: REASON })
        .evaluate((cell) => cell.scrollWidth <= cell.clientWidth),
      `at ${width} px`,
    );
  }
});

test("an order has its lines' discounts and locations, and the wallet's part", async () => {
  const ref = await sell("bob");
  const texts = [await lookUp(page, "order", ref), await inOffice(`orders/${ref}`)];
  allSay(texts, [
    "berlin · 2 to pack",
    "−€5.00",
    "Subtotal €88.00 Discounts −€5.00",
    "Total €83.00",
    "Paid by card €70.50 Paid from wallet €12.50",
  ]);
  const found = await (await fetch(`${shop.url}/lookup/order/${ref}`)).json();
  assert.deepEqual(found.order, await send("GET", `orders/${ref}`));
});

test("a customer is called so, and has no credit of 0 beside the wallet", async () => {
  await sell("cat");
  const text = await lookUp(page, "user", "cat");
  allSay([text, await inOffice("customers/cat")], ["Customer cat", "Wallet in EUR €37.50"]);
  assert.doesNotMatch(text + (await page.getByLabel("Kind").innerText()), /user|credit|Wallet\n/i);
  await showStatement(page, "customer", "nobody");
  await shows(page, "#statement-note", "There is no customer nobody.");
});

test("the release of an id that was never placed has no amount", async () => {
  await send("PUT", "customers/gus", {});
  await send("PUT", "customers/gus/adjustments/gift", { delta: "5", reason: "gift" });
  await send("POST", "customers/gus/orders/never/release", {});
  await showStatement(page, "customer", "gus");
  assert.equal((await statementRows(page))[0], "never | Hold released | – | 5.00 | ");
  assert.match(
    await lookUp(page, "order", "never", "gus"),
    /released before any purchase arrived.*History\nReleased /s,
  );
});

test("an item's statement has the units of all its locations, and leads to theirs", async () => {
  await showStatement(page, "item", "LAMP");
  assert.equal(
    await page.locator("#statement-note + *").textContent(),
    "On hand: 1,507. Each location has its own statement: 0 in Main stock, 1,500 in berlin, 7 in york.",
  );
  assert.deepEqual(await statementRows(page), [
    " | Item changed | – | – | Desk lamp · On sale · €44.00",
    " | Opening stock | – | 0 in Main stock | ",
  ]);
  await looksRight(page, "item-statement");
  await press(page, "york");
  await shows(page, "#statement-note", "LAMP/york");
  assert.equal((await statementRows(page))[0], " | Stock adjusted | +7 | 7 | delivery");
});

test("the office shows an item's price changes whichever location is open", async () => {
  await send("PUT", "items/RUG", { prices: { EUR: "60" }, locations: ["york"] });
  await send("PUT", "items/RUG/adjustments/1", { delta: 3, location: "york", reason: "delivery" });
  await send("PUT", "items/RUG", { prices: { EUR: "65" } });
  await send("PUT", "items/RUG", { price: "70" });
  for (const tab of ["", "?location=york", "?location="]) {
    assert.match(
      await inOffice(`items/RUG${tab}`),
      /Price changes and settings.*70\.00.*On sale · €65\.00.*On sale · €60\.00/s,
      tab,
    );
  }
  await looksRight(office, "office-price-changes");
});

test("a chargeback is not called a refund, and a voided refund keeps its parts", async () => {
  const ref = await sell("dan");
  await send("PUT", `orders/${ref}/refunds/dispute`, { amount: "20", settled: true, reason: "fraud" });
  const both = async () => [await lookUp(page, "order", ref), await inOffice(`orders/${ref}`)];
  const disputed = await both();
  allSay(disputed, ["Chargeback or provider's refund of €20.00", "Given back by the provider −€20.00"]);
  for (const text of disputed) assert.doesNotMatch(text, /refunded/i);

  await send("POST", `orders/${ref}/refunds/dispute/void`, { reason: "won" });
  await send("PUT", `orders/${ref}/refunds/r1`, { amount: "75", reason: "broken" });
  await send("POST", `orders/${ref}/refunds/r1/void`, { reason: "a mistake" });
  allSay(await both(), [
    "Voided the chargeback or provider's refund of €20.00",
    "Refunded €75.00",
    "€70.50 was for the shop's program to pay to the card",
    "€4.50 to the wallet",
    "Voided the refund of €75.00",
    "€4.50 taken out of the wallet",
  ]);
  await showStatement(page, "customer", "dan");
  await looksRight(page, "order");
  await looksRight(office, "office-voids");

  // Without the entries, a voided chargeback is only known as a refund.
  await page.route("**/customers/dan/entries?*", (route) =>
    route.fulfill({ status: 503, json: { detail: "the pod is busy" } }),
  );
  allSay(
    [await lookUp(page, "order", ref)],
    ["Voided the refund of €20.00", "statement could not be read. The pod is busy."],
  );
  await page.unrouteAll({ behavior: "wait" });
  await shows(page, "#found", "Voided the chargeback or provider's refund of €20.00");
});

test("an invoice is not paid by card, and both pages say who owes what", async () => {
  const lines = [{ sku: "POST", quantity: 1, unit_price: "30", stock: false }];
  const { ref } = await send("PUT", "customers/ida/orders/1", { lines, currency: "EUR", payment: "invoice" });
  await send("PUT", `orders/${ref}/payments/part`, { amount: "10", via: "other", reason: "instalment" });
  const texts = [await lookUp(page, "order", ref), await inOffice(`orders/${ref}`)];
  allSay(texts, ["The customer owes €20.00", "Invoiced €30.00", "Received €10.00 by bank transfer or in cash"]);
  for (const text of texts) assert.doesNotMatch(text, /card/);
  await showStatement(page, "customer", "ida");
  assert.deepEqual((await statementRows(page)).slice(0, 2), [
    "1 | Payment | – | €0.00 | Amount: €10.00 · Received €10.00 by bank transfer or in cash · instalment",
    "1 | Order invoiced | – | €0.00 | Amount: €30.00 · Invoiced: €30.00",
  ]);
});

test("a ref or a cart is found whatever the customer's field holds", async () => {
  const ref = await sell("eve");
  for (const customer of ["eve", "ann", "nobody"])
    assert.match(await lookUp(page, "order", ref, customer), /^Order 1001 of customer eve\n/);
  const { order_id } = await (await fetch(`${POD}/orders/create/eve`, { method: "POST" })).json();
  assert.match(await lookUp(page, "order", order_id, "ann"), new RegExp(`^Cart ${order_id}\\n.*Customer\\neve`, "s"));
  assert.match(await lookUp(page, "order", "1002", "eve"), /There is no such order/);

  // A customer's own id comes first, even if it looks like a ref.
  const lines = [{ sku: "POST", quantity: 1, unit_price: "1", stock: false }];
  await send("PUT", `customers/fay/orders/${ref}`, { lines, payment: "external" });
  assert.match(await lookUp(page, "order", ref, "fay"), new RegExp(`^Order ${ref} of customer fay\\n`));
});
