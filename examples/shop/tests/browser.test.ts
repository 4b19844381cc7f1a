// The shop in a real browser, against the cluster at KASSA_URL.

import assert from "node:assert/strict";
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { createInterface } from "node:readline";
import { buffer } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { chromium, type Browser, type Page } from "playwright-core";
import { encodeBasket } from "../src/cookies.js";
import { kassa, must } from "../src/kassa.js";

const KASSA_URL = process.env.KASSA_URL ?? "http://127.0.0.1:7900";
const CHROMIUM = process.env.CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();
const PATIENCE_MS = 60_000;

/** The proxy between shop and kassa passes on every request, and replaces the answers to so many writes with 504. */
let answersToLose = 0;
const proxy = createServer(async (request, response) => {
  const body = request.method === "GET" ? null : new Uint8Array(await buffer(request));
  const { authorization } = request.headers;
  const headers = { "Content-Type": "application/json", ...(authorization && { authorization }) };
  const answer = await fetch(KASSA_URL + request.url, { method: request.method, headers, body });
  const text = await answer.text();
  if (body && answersToLose-- > 0) response.writeHead(504).end();
  else response.writeHead(answer.status).end(text);
});

const processes: ChildProcess[] = [];
const cardRefunds: { amount: string; idempotencyKey: string }[] = [];
let browser: Browser;
let page: Page;
let shop: string;
let shopWithShortHolds: string;

async function startShop(holdSeconds: number): Promise<string> {
  const env = { ...process.env, PORT: "0", HOLD_SECONDS: `${holdSeconds}`, KASSA_URL: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
  const child = spawn(process.execPath, ["dist/src/main.js"], { env, stdio: ["ignore", "pipe", "pipe"] });
  // The test of the 504 causes one error on purpose.
  child.stderr.on("data", (text) => answersToLose === Infinity || process.stderr.write(text));
  processes.push(child);
  const lines = createInterface(child.stdout);
  const [first] = await once(lines, "line", { signal: AbortSignal.timeout(PATIENCE_MS) });
  lines.on("line", (line) => cardRefunds.push(JSON.parse(line.slice(line.indexOf("{")))));
  return first.match(/http\S+/)[0];
}

before(async () => {
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const launching = chromium.launch({ executablePath: CHROMIUM, args: ["--disable-gpu"] });
  [shop, shopWithShortHolds, browser] = await Promise.all([startShop(900), startShop(1), launching]);
  page = await browser.newPage({ viewport: { width: 1000, height: 640 } });
  page.setDefaultTimeout(PATIENCE_MS);
});
after(async () => {
  for (const child of processes) child.kill();
  proxy.close();
  await browser?.close();
});

const shows = (selector: string, hasText: string | RegExp) => page.locator(selector, { hasText }).waitFor();
const setPrice = (sku: string, price: string) => must(kassa.PUT("/v1/items/{sku}", { params: { path: { sku } }, body: { price } }));

async function press(name: string) {
  await Promise.all([page.waitForEvent("load"), page.getByRole("button", { name, exact: true }).click()]);
}

async function photograph(name: string) {
  if (process.env.SCREENSHOTS) await page.screenshot({ path: `screenshots/${name}.png`, fullPage: true });
}

async function eventually(what: string, isTrue: () => Promise<boolean> | boolean) {
  for (const deadline = Date.now() + PATIENCE_MS; !(await isTrue()); await pause(50)) assert.ok(Date.now() < deadline, what);
}

async function units(sku: string) {
  const { available, held } = await must(kassa.GET("/v1/items/{sku}", { params: { path: { sku } } }));
  return { available, held };
}

async function newVisitor(url: string) {
  await page.context().clearCookies();
  await page.goto(url);
}

/** A new visitor has one unit of a new item in the basket. The item has three units, and markup in its SKU. */
async function fillBasket(price: string, url = shop) {
  const sku = `<i>"Tea" & 茶</i> 5%+${randomUUID().slice(0, 8)}`;
  await must(kassa.POST("/v1/items", { body: { rows: [{ sku, price, adjustment: { id: "first", count: 3, reason: "test" } }] } }));
  await newVisitor(`${url}/?${new URLSearchParams({ sku })}`);
  assert.equal(await page.locator("h2").textContent(), sku);
  await press("Add to basket");
  await shows("td", sku);
  return sku;
}

test("a new visitor finds no orders, and can add the sample items", async () => {
  await newVisitor(`${shop}/orders`);
  await shows("main", "no orders yet");
  await page.goto(`${shop}/?sku=missing-${randomUUID()}`);
  await photograph("catalogue-empty");
  await press("Add sample items");
  await shows("li", /Blue mug\s+€7\.25/);
  await photograph("catalogue");
  await page.goto(shop);
  assert.ok((await page.locator(".items li").count()) >= 6);
});

test("an accepted card pays the exact total, and a return refunds one unit", async () => {
  const sku = await fillBasket("0.100000000000000001");
  await press("One more");
  await shows("tfoot", "€0.200000000000000002");
  await photograph("basket");
  await press("Pay by card");
  assert.equal((await units(sku)).available, 1);
  await photograph("provider");
  await press("Accept");
  await shows(".badge", "Paid");
  await press("Return one");
  await shows("tfoot", /Refunded\s*€0\.100000000000000001/);
  await photograph("order-paid");
  assert.deepEqual(await units(sku), { available: 2, held: 0 });
  await eventually("the provider refunds", () => cardRefunds.some(({ amount }) => amount === "0.100000000000000001"));

  const orderUrl = page.url();
  await page.goto(`${shop}/orders`);
  await shows("tbody tr", /Paid\s+€0\.200000000000000002\s+€0\.100000000000000001/);
  await photograph("orders");
  assert.equal((await fetch(orderUrl)).status, 404, "a stranger does not see the order");
});

test("a new price is refused until the customer has seen it, and a cancelled order frees the units", async () => {
  const sku = await fillBasket("7.25");
  await press("One more");
  await press("One less");
  await setPrice(sku, "8");
  await press("Pay by card");
  await shows("[role=alert]", "A price has changed");
  await page.goto(`${shop}/basket`);
  await press("Pay by card");
  await shows(".terminal", "€8.00");
  const paymentPage = page.url();
  await press("Cancel the order");
  await shows(".badge", "Cancelled");
  await photograph("order-cancelled");
  assert.deepEqual(await units(sku), { available: 3, held: 0 });
  await page.goto(paymentPage);
  await press("Accept");
  await shows("[role=alert]", "Your card was not charged");
});

test("after a decline the units stay held, and a second card pays", async () => {
  const sku = await fillBasket("6.10");
  await press("Pay by card");
  await press("Decline");
  await shows("[role=alert]", "try another card");
  await photograph("provider-declined");
  await press("Accept");
  await shows(".badge", "Paid");
  assert.deepEqual(await units(sku), { available: 2, held: 0 });
});

test("a silent provider leaves the order held, and its units are not for sale", async () => {
  const sku = await fillBasket("7.25");
  await press("Pay by card");
  await press("Stay silent");
  await shows(".badge", "Waiting for payment");
  await photograph("order-held");
  await page.context().addCookies([{ name: "basket", value: encodeURIComponent(encodeBasket(new Map([[sku, 3]]))), url: shop }]);
  await page.goto(`${shop}/basket`);
  await press("Pay by card");
  await shows("[role=alert]", `We do not have enough of ${sku}`);
  await photograph("out-of-stock");
});

test("a hold expires, and a payment that comes too late is refunded", async () => {
  const sku = await fillBasket("3.33", shopWithShortHolds);
  await press("Pay by card");
  await eventually("the units are for sale again", async () => (await units(sku)).available === 3);
  await page.goto(page.url().replace("/provider/", "/orders/"));
  await shows(".badge", "Expired");
  await page.goto(page.url().replace("/orders/", "/provider/"));
  await press("Accept");
  await shows("[role=alert]", "your card was refunded");
  await eventually("the provider refunds", () => cardRefunds.some(({ amount }) => amount === "3.33"));
});

test("after a 504 the shop repeats, and nothing happens twice", async () => {
  const sku = await fillBasket("5");
  answersToLose = Infinity;
  await press("Pay by card");
  await shows("h1", "No answer yet");
  await photograph("no-answer");
  for (const button of ["Try again", "Accept", "Return one"]) {
    answersToLose = 1;
    await press(button);
    assert.ok(answersToLose < 0, `the shop repeats after "${button}"`);
  }
  await page.goto(`${shop}/orders`);
  assert.equal(await page.locator("tbody tr").count(), 1);
  await shows("tbody tr", /Paid\s+€5\.00\s+€5\.00/);
  assert.deepEqual(await units(sku), { available: 3, held: 0 });
});
