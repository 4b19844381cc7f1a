import assert from "node:assert/strict";
import { test } from "node:test";
import { looksRight, openShop, podIs, press, shows } from "./shop.js";

test("looking needs the right read, acting needs operate, and the page keeps no token", async (t) => {
  const shop = await openShop(9330, ["read", "operate"]);
  t.after(() => shop.close());
  const page = await shop.visit("http://127.0.0.1:9430");
  const logIn = async (why, token) => {
    await shows(page, "#login-why", why);
    await page.getByLabel("Token", { exact: true }).fill(token);
    await press(page, "Use it");
  };
  await shows(page, "#login-title", "needs a token");
  await looksRight(page, "token");
  await press(page, "Cancel");
  await shows(page, "#verdict-what", "This page needs a token");
  await looksRight(page, "no-token");
  await press(page, "Enter a token");
  await logIn("needs the right read", "wrong");
  await logIn("This token is unknown", shop.tokens.read);
  await press(page, "Move leaders off pod 1");
  await press(page, "Confirm");
  await logIn("lacks the right operate", shop.tokens.operate);
  await podIs(page, 1, "drained");
  const kept = await page.evaluate(() =>
    JSON.stringify([document.documentElement.outerHTML, document.getElementById("token").value, localStorage, sessionStorage, document.cookie]));
  assert.ok(!kept.includes("kassa_"));
});
