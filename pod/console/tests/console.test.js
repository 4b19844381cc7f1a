import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { after, before, test } from "node:test";
import { holdBack, isDrawnInOrder } from "./page.js";
import { looksRight, openShop, podIs, press, shows } from "./shop.js";

const PORT = Number(process.env.PORT ?? 9300);
let shop, page;

before(async () => {
  shop = await openShop(PORT);
  page = await shop.visit();
});
after(() => shop.close());

const healthy = () => shows(page, "#verdict-what", "Healthy");

/** The rows of the statement, with a tab between two cells. */
const rows = () => page.locator("#statement-rows tr").evaluateAll((all) => all.map((row) => [...row.cells].map((cell) => cell.textContent).join("\t")));

async function lookUp(kind, id, customer = "") {
  await page.getByLabel("Kind").selectOption(kind);
  if (kind === "order") await page.getByLabel("Customer", { exact: true }).fill(customer);
  await page.getByLabel("Id", { exact: true }).fill(id);
  await press(page, "Look up");
  await shows(page, "#found h3", id);
  return page.locator("#found").innerText();
}

test("a pod is killed by its button, sales go on, it returns, and the books agree", async () => {
  await healthy();
  await press(page, "Start customers");
  await shows(page, "#books", "The books agree");
  await press(page, "Kill pod 0");
  await podIs(page, 0, "down");
  await shows(page, "#verdict-what", "Pod 0 does not answer");
  const books = await page.locator("#books").innerText();
  await page.waitForFunction((before) => {
    const text = (selector) => document.querySelector(selector).textContent;
    return text("#pods .badge") === "down" && text("#sold") !== "0" && text("#books") !== before;
  }, books);
  await shows(page, "#p50", /^\d/);
  await looksRight(page, "killed");
  await healthy();
  assert.match(await page.locator("#books").innerText(), /^The books agree: [^.]*\.$/);
});

test("a pod is paused, cut off and slowed down, and each is named", async () => {
  for (const [button, verdict] of [["Pause", "Pod 1 does not answer"], ["Cut off", "do not reach each other"], ["Slow down", "Pod 1: its disk is slow"]]) {
    await press(page, `${button} pod 1`);
    await shows(page, "#verdict-what", verdict);
    await healthy();
  }
  await press(page, "Stop customers");
  assert.match(await page.locator("#books").innerText(), /^The books agree: [^.]*\.$/);
});

test("a pod's own console has no faults, and reconnects when its stream breaks or hangs", async () => {
  const own = await shop.visit(`http://127.0.0.1:${PORT + 102}`);
  await podIs(own, 1, "ready");
  assert.equal(await own.getByRole("button", { name: /Kill|customers/ }).count(), 0);
  for (const fault of ["Kill", "Pause"]) {
    await press(page, `${fault} pod 2`);
    await shows(own, "#connection", "reconnecting");
    await shows(own, "#verdict-what", "Healthy");
  }
  await own.close();
});

test("ids are shown as text, and amounts with all their digits", async () => {
  const send = (path) => fetch(`http://127.0.0.1:${PORT}/${path}`, { method: "POST" });
  const post = async (path) => (await send(path)).json();
  const hostile = "<script>throw 1<script><img src=x onerror=alert(1)>";
  const { order_id: odd } = await post(`orders/create/${encodeURIComponent(hostile)}`);
  assert.ok((await lookUp("order", odd)).includes(`created for user ${hostile}`));
  assert.ok((await lookUp("user", hostile)).includes(`There is no user "${hostile}"`));
  assert.equal(await page.locator("main script, main img").count(), 0);

  const [{ user_id }, { item_id }] = [await post("payment/create_user"), await post("stock/item/create/2.000000000000000001")];
  const { order_id } = await post(`orders/create/${user_id}`);
  for (const path of [`payment/add_funds/${user_id}/10`, `stock/add/${item_id}/5`, `orders/addItem/${order_id}/${item_id}/2`]) await post(path);
  const request = (await send(`orders/checkout/${order_id}`)).headers.get("kassa-request-id");
  assert.match(await lookUp("request", request), /proposes the charge/);
  assert.match(await lookUp("user", user_id), /5\.999999999999999998.*payment\/\d+.*create\nadd 10\ncharge 4\.000000000000000002/s);
  assert.match(await lookUp("item", item_id), /Stock\n3.*stock\/\d+.*add 5\nreserve 2/s);
  assert.match(await lookUp("order", order_id), /Paid\nyes.*\(leads\).*checked out for 4\.000000000000000002/s);
});

test("today's sums, the events and a statement show a sale and its refund", async () => {
  const post = async (path) => (await fetch(`http://127.0.0.1:${PORT}/${path}`, { method: "POST" })).json();
  const [{ user_id }, { item_id }] = [await post("payment/create_user"), await post("stock/item/create/1200000.000000000000000001")];
  const { order_id } = await post(`orders/create/${user_id}`);
  for (let times = 0; times < 20; times++) await post(`payment/add_funds/${user_id}/100000`);
  await shows(page, "#event-rows tr:first-child", "2,000,000");
  for (const path of [`stock/add/${item_id}/5`, `orders/addItem/${order_id}/${item_id}/1`, `orders/checkout/${order_id}`]) await post(path);
  await post(`payment/cancel/${user_id}/${order_id}`);
  const today = await (await fetch(`${shop.url}/ledger/today`)).json();
  for (const sum of ["sold", "refunded"]) {
    assert.ok(Number(today[sum]) >= 1_200_000 || today.time.slice(11, 16) === "00:00", JSON.stringify(today));
    await page.waitForFunction(([id, amount]) => document.getElementById(id).textContent.replaceAll(",", "") === amount, [`today-${sum}`, today[sum]]);
  }
  await shows(page, "#event-rows tr", "stock.sold");
  await page.locator("#event-rows tr", { hasText: "cart.cancelled" }).getByRole("button", { name: user_id }).click();
  await shows(page, "#statement-note", `The customer ${user_id}, newest first.`);
  assert.match((await rows())[1], new RegExp(`^20\\S+ [\\d:.]{12}\t${order_id}\tcart.paid\t-1,200,000.000000000000000001\t799,999.999999999999999999$`));
  await press(page, "Older entries");
  await shows(page, "#statement-rows tr:last-child", "customer.opened");
  assert.equal((await rows()).length, 23);

  await page.getByLabel("Account type").selectOption("item");
  for (const [id, selector, text] of [["<b>a/b", "#statement-note", 'There is no item "<b>a/b"'], [item_id, "#statement-rows tr:first-child", "stock.sold"]]) {
    await page.getByLabel("Account id").fill(id);
    await press(page, "Show");
    await shows(page, selector, text);
  }
});

test("a card order shows its total, a small debit its sign, and an order of /v1 is found in three ways", async () => {
  const customer = "c/1 & ü";
  const send = async (method, path, body) => {
    const answer = await fetch(`http://127.0.0.1:${PORT}/v1/customers/${encodeURIComponent(customer)}/${path}`, { method, body: JSON.stringify(body) });
    assert.equal(answer.status, 200, path);
    return answer.json();
  };
  const lines = [{ sku: "POST", quantity: 3, unit_price: "4.95", stock: false }];
  const { ref } = await send("PUT", "orders/1001", { lines, payment: "external", hold_seconds: 900 });
  await send("POST", "orders/1001/capture", { reference: "pay_81" });
  await send("PUT", "orders/1001/refunds/r1", { amount: "0.5", reason: "late" });
  await send("PUT", "adjustments/gift", { delta: "1000", reason: "gift" });
  await send("PUT", "adjustments/fee", { delta: "-0.75", reason: "fee" });

  await page.getByLabel("Account type").selectOption("customer");
  await page.getByLabel("Account id").fill(customer);
  await press(page, "Show");
  await shows(page, "#statement-note", customer);
  assert.deepEqual((await rows()).slice(0, 5).map((row) => row.split("\t").slice(1).join(" | ")), [
    "fee | wallet.adjusted | -0.75 | 999.25",
    "gift | wallet.adjusted | +1,000 | 1,000",
    "1001 | order.refunded | 0.5 external | 0",
    "1001 | order.paid | 14.85 external | 0",
    "1001 | order.held | 14.85 due | 0",
  ]);

  const order = /3 × POST at 4\.95.*pay_81.*Refunded\n0\.5.*State\npaid.*Total\n14\.85.*payment\/\d+.*refund r1 of 0\.5: late/s;
  await page.locator("#statement-rows").getByRole("button", { name: "1001" }).first().click();
  await shows(page, "#found h3", "Order 1001");
  assert.match(await page.locator("#found").innerText(), order);
  assert.match(await lookUp("order", ref), order);
  assert.match(await lookUp("order", "1001", customer), order);
  assert.match(await lookUp("order", "1002"), /name its customer too/);
  await lookUp("order", ref);
});

test("today's sums show each currency", async () => {
  const send = async (method, path, body) => {
    const answer = await fetch(`http://127.0.0.1:${PORT}/v1/customers/traveller/orders/${path}`, { method, body: JSON.stringify(body) });
    assert.equal(answer.status, 200, path);
  };
  // The sums begin again at midnight.
  const day = () => new Date().getUTCDate();
  const firstDay = day();
  const showsToday = (selector, text) => shows(page, selector, text).catch((error) => assert.notEqual(day(), firstDay, error));
  for (const [id, currency, unit_price] of [["1", "GBP", "3.90"], ["2", "EUR", "1200"], ["3", undefined, "2"]]) {
    await send("PUT", id, { lines: [{ sku: "POST", quantity: 1, unit_price, stock: false }], currency, payment: "external" });
  }
  await send("PUT", "2/refunds/r1", { amount: "7.25", settled: true, reason: "dispute" });
  await send("POST", "2/refunds/r1/void", { reason: "won" });
  await showsToday("#today-sold", /^1,200 EUR \+ 3\.9 GBP \+ [\d,.]+ without a currency$/);
  await showsToday("#today-refunded", /^7\.25 EUR( \+ [\d,.]+ without a currency)?$/);
  await showsToday("#today-refunds", /, less 7\.25 EUR voided$/);
});

test("right-to-left ids keep their quantities in kassa's own sentences", async () => {
  const send = async (method, path, body) => (await fetch(`http://127.0.0.1:${PORT}/${path}`, { method, body })).json();
  const { order_id } = await send("POST", "orders/create/anybody");
  for (const [sku, units] of [["ספל", 7], ["צלחת", 5]]) {
    await send("PUT", `v1/items/${sku}`, '{"price": "1"}');
    await send("POST", `orders/addItem/${order_id}/${sku}/${units}`);
  }
  await lookUp("order", order_id);
  await isDrawnInOrder(page.locator("#found dd", { hasText: "×" }));
});

test("a slow lookup does not replace a later one", async () => {
  const release = await holdBack(page, "**/lookup/user/slow");
  await page.getByLabel("Kind").selectOption("user");
  await page.getByLabel("Id", { exact: true }).fill("slow");
  await press(page, "Look up");
  await lookUp("user", "fast");
  const answered = page.waitForEvent("requestfinished", (request) => request.url().endsWith("/slow"));
  release();
  await answered;
  // The page has read the slow answer by the time that it has read another.
  await page.evaluate(async () => (await fetch("ledger/today")).json());
  assert.equal(await page.locator("#found h3").first().textContent(), "User fast");
  await page.unrouteAll();
});

test("it is accessible in light and dark, narrow and wide", async () => {
  for (const colorScheme of ["dark", "light"]) {
    for (const width of [390, 1920, 1280]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 900 });
      await looksRight(page, `${colorScheme}-${width}`);
    }
  }
});

test("leaders move off a pod by the keyboard alone, after one confirmation", async () => {
  const posts = [];
  page.on("request", (request) => request.method() === "POST" && posts.push(request.url()));
  await page.reload();
  await healthy();
  for (let tabs = 0; (await page.evaluate(() => document.activeElement.textContent)) !== "Move leaders off pod 0"; tabs++) {
    assert.ok(tabs < 30, "Tab reaches the button");
    await page.keyboard.press("Tab");
  }
  await page.keyboard.press("Enter");
  await looksRight(page, "confirm");
  await page.keyboard.press("Escape");
  await page.evaluate(() => new Promise(requestAnimationFrame));
  for (const key of ["Enter", "Tab", "Enter"]) await page.keyboard.press(key);
  await podIs(page, 0, "drained");
  await shows(page, '[aria-label="Pod 0"] dd', /^0 of 48$/);
  assert.deepEqual(posts, [`${shop.url}/drain/0`]);
  await press(page, "Bring leaders back pod 0");
  await press(page, "Confirm");
  await podIs(page, 0, "ready");
});

test("a lost disk is replaced", async () => {
  await press(page, "Kill pod 1");
  await podIs(page, 1, "down");
  rmSync(`${shop.data}/pod-1`, { recursive: true });
  await press(page, "Replace disk pod 1");
  await press(page, "Confirm");
  await healthy();
});

test("the cluster grows, and a size that is impossible is refused with the reason", async () => {
  for (const [pods, selector, text] of [["2", "#notice", "2 pods are too few"], ["5", "#moves", "The data moves to 5 pods"]]) {
    await page.getByLabel("Number of pods").fill(pods);
    await press(page, "Change");
    await press(page, "Confirm");
    await shows(page, selector, text);
  }
  await shows(page, "#moves-now", /(stock|payment)\/\d+: pod [0-2] → [34]/);
  await looksRight(page, "growing");
  await page.locator("#moves").waitFor({ state: "hidden" });
  await podIs(page, 4, "ready");
});
