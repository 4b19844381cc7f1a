// The back office behind the nginx of `kassa up`, and the steps that its tests share.

import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { openShop, press, shows } from "./shop.js";

export const PORT = Number(process.env.PORT ?? 9380);
export const SHOP = `http://127.0.0.1:${PORT - 100}`;
export const OFFICE = `${SHOP}/office`;
export const WRITES = /\/v1\/.+\//;
/** A zone in which it is about noon, so that no test runs across midnight. */
export const ZONE = `Etc/GMT${(new Date().getUTCHours() - 12).toLocaleString("en", { signDisplay: "always" })}`;
export let shop, page;

/** Gives the file's tests one cluster, and one `page` that is signed in with the first of the `rights`. */
export function useOffice(rights, settings = {}) {
  before(async () => {
    shop = await openShop(PORT, rights, { KASSA_CLUSTER_SHARDS: "3", ...settings });
    page = await shop.visit(OFFICE, SHOP, { timezoneId: ZONE });
    await signIn(page, shop.tokens[rights[0]]);
    await page.locator("#sign-out").waitFor();
  });
  after(() => shop.close());
  beforeEach(() => page.setViewportSize({ width: 1280, height: 900 }));
  afterEach(() => page.unrouteAll({ behavior: "ignoreErrors" }));
}

/** Calls /v1 as a shop's program does: the same request is sent until its outcome is known. */
export async function v1(path, body, method = body ? "PUT" : "GET") {
  const headers = { Authorization: `Bearer ${shop.tokens.shop}`, "Content-Type": "application/json", "Idempotency-Key": crypto.randomUUID() };
  for (; ; await pause(100)) {
    const response = await fetch(`${SHOP}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
    const json = await response.json();
    if (response.ok) return json;
    assert.ok([429, 503, 504].includes(response.status), `${path}: ${json.detail}`);
  }
}

/** Creates an item with 20 units, and an order of 6 with untaxed postage. Item, customer and order are all called `name`. */
export async function sell(name, terms = { reference: `pi_${name}` }) {
  const id = encodeURIComponent(name);
  await v1(`items/${id}`, { prices: { EUR: "10", USD: "11", JPY: "1500", IQD: "13000" }, locations: ["Leeds"] });
  await v1(`items/${id}/adjustments/first`, { delta: 20, reason: name });
  const lines = [{ sku: name, quantity: 6, tax: "11" }, { sku: "postage", quantity: 1, unit_price: "5", stock: false }];
  const { ref } = await v1(`customers/${id}/orders/${id}`, { currency: "EUR", lines, discount: "1", payment: "external", ship: true, ...terms });
  return { ref, order: `orders/${ref}`, item: `items/${id}`, customer: `customers/${id}` };
}

export async function signIn(tab, token) {
  await tab.getByLabel("Token").fill(token);
  await press(tab, "Sign in");
}

export const loaded = (tab = page) => tab.locator("#view:has(h1[tabindex]):not(:has(.loading))").waitFor();

export async function open(path, tab = page) {
  await tab.evaluate((hash) => {
    history.pushState(null, "", hash);
    dispatchEvent(new Event("hashchange"));
  }, `#/${path}`);
  await loaded(tab);
}

/** The control of the open form whose label begins like this. */
export const controlOf = (label) => page.locator("dialog").getByLabel(new RegExp(`^${label}`));

/** Fills in the open form by the beginnings of its labels. An array is a choice. */
export async function review(fields) {
  for (const [label, value] of Object.entries(fields)) {
    const control = controlOf(label);
    await (Array.isArray(value) ? control.selectOption(value) : typeof value === "boolean" ? control.setChecked(value) : control.fill(value));
  }
  await press(page, "Review");
}

export async function prepare(action, fields, question) {
  await press(page, action);
  if (fields) await review(fields);
  await shows(page, "#dialog-title", question);
}

export const warns = (text) => shows(page, "dialog .warn", text);

export async function hasNoWarning() {
  assert.deepEqual(await page.locator("dialog .warn").allTextContents(), []);
}

export const recorded = () => shows(page, "#notice", /./);

export async function act(...steps) {
  await prepare(...steps);
  await confirm();
}

export async function confirm() {
  await press(page, "Confirm");
  await recorded();
}

/** Lets the page's writes reach kassa, and then answers 504 if `isLost` says so. */
export const loseAnswers = (isLost, meanwhile) =>
  page.route(WRITES, async (route) => {
    if (route.request().method() === "GET" || !isLost(route.request().headers()["idempotency-key"])) return route.fallback();
    await Promise.all([route.fetch({ timeout: 0 }), meanwhile?.()]);
    await route.fulfill({ status: 504, json: { code: "outcome_unknown", detail: "the outcome is unknown" } });
  });
