// The console, the office and /docs behind a real nginx. The browser resolves every name under .test to this machine.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { looksRight, openShop, podIs, press, shows } from "./shop.js";

const PORT = Number(process.env.PORT ?? 9360);
const PROXY = PORT + 50;
const [SHOP, OPERATORS] = [PORT, PORT + 100].map((port) => `http://127.0.0.1:${port}`);
const CONFIG = `
  daemon off; master_process off; pid pid; events {}
  http {
    access_log off;
    ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path temp;`).join(" ")}
    server {
      listen 127.0.0.1:${PROXY};
      location / { proxy_pass ${OPERATORS}; }
    }
    server {
      listen 127.0.0.1:${PROXY + 1};
      location /stripped { rewrite ^/stripped/?(.*) /$1 break; proxy_pass ${OPERATORS}; }
      location /of-up/ { proxy_pass http://127.0.0.1:${PORT + 99}/; }
      location /buffered/ { proxy_pass ${OPERATORS}/; proxy_ignore_headers X-Accel-Buffering; proxy_buffer_size 256k; proxy_buffers 4 256k; }
      location /shop/ { proxy_pass ${SHOP}/; }
      location /undecoded/ { if ($request_uri ~ ^/undecoded(/.*)) { proxy_pass ${SHOP}$1; } }
      location = /only/docs { proxy_pass ${SHOP}/docs; }
      location ~ ^/(?:failing|swallowing|scriptless)/(.*) { proxy_pass ${OPERATORS}/$1; }
      location = /failing/events { return 502; }
      location = /swallowing/events { default_type text/html; return 200 "Please sign in"; }
      location = /scriptless/console.js { return 404; }
      location / { return 404; }
    }
  }`;
/** Over plain HTTP a browser says that a request is of the same origin only to loopback's own names. */
const [LOOPBACK, KNOWN, UNKNOWN] = ["127.0.0.1", "known.test", "unknown.test"].map((name) => `http://${name}:${PROXY}`);
const BELOW = `http://known.test:${PROXY + 1}`;
let shop, nginx, dir;

before(async () => {
  shop = await openShop(PORT, [], { KASSA_API_HOSTS: "known.test", KASSA_CLUSTER_SHARDS: "4" });
  dir = mkdtempSync(join(tmpdir(), "kassa-proxy-"));
  writeFileSync(join(dir, "nginx.conf"), CONFIG);
  nginx = spawn(process.env.NGINX ?? "/usr/sbin/nginx", ["-p", dir, "-c", "nginx.conf", "-e", "stderr"], { stdio: "inherit" });
  process.on("exit", () => nginx.kill());
  while (!(await fetch(`${LOOPBACK}/healthz`).catch(() => null))) {
    assert.equal(nginx.exitCode, null, "nginx runs");
    await pause(20);
  }
});
after(async () => {
  nginx.kill();
  await once(nginx, "exit");
  rmSync(dir, { recursive: true });
  await shop.close();
});

async function drainAndUndo(page) {
  for (const [button, state] of [["Move leaders off", "drained"], ["Bring leaders back", "ready"]]) {
    await press(page, `${button} pod 1`);
    await press(page, "Confirm");
    await podIs(page, 1, state);
  }
}

for (const [what, url, within] of [
  ["behind a plain proxy_pass", LOOPBACK],
  ["at a name in api.hosts", KNOWN],
  // The browser asks for the page's files beside the path, before the page has added the slash.
  ["under a sub-path that is opened without its final slash", `${BELOW}/stripped`, BELOW],
  ["of `kassa up` under a sub-path", `${BELOW}/of-up/`],
  ["behind a proxy that buffers", `${BELOW}/buffered/`],
]) {
  test(`the console ${what} shows the pods and acts`, async () => {
    const page = await shop.visit(url, within);
    await shows(page, "#connection", "live");
    await shows(page, "#level", /^The cluster is at level \d+\.$/);
    await shows(page, "#backup", /^This cluster has no backup/);
    await shows(page, '[aria-label="Pod 0"] dd', /^\d+\.\d+\.\d+ \(.+\)$/);
    await drainAndUndo(page);
    await page.close();
  });
}

test("at a name that the pod does not know, an action is refused with the remedy", async () => {
  const page = await shop.visit(UNKNOWN);
  await press(page, "Move leaders off pod 1");
  await press(page, "Confirm");
  await shows(page, "#notice", /"unknown\.test".*add the name to api\.hosts/);
  await looksRight(page, "proxy-unknown-name");
  await page.close();
});

test("a page on another port of a known name cannot act", async () => {
  const page = await shop.visit(`${BELOW}/swallowing/events`, "http://known.test");
  const send = (options) => page.evaluate(([url, options]) => fetch(url, options).catch(() => {}), [`${KNOWN}/drain/2`, options]);
  const answered = page.waitForResponse(`${KNOWN}/drain/2`);
  await send({ method: "POST", mode: "no-cors" });
  assert.equal((await answered).status(), 403);
  const failed = page.waitForEvent("requestfailed", (request) => request.headers()["kassa-console"]);
  await send({ method: "POST", headers: { "Kassa-Console": "1" } });
  await failed;
  assert.equal((await (await fetch(`http://127.0.0.1:${PORT + 102}/status`)).json()).drained, false);
  await page.close();
});

test("a proxy that is in the way is named as the reason", async () => {
  for (const [path, reason] of [
    ["failing", "A proxy in front of the pod answers 502 Bad Gateway"],
    ["swallowing", "Something other than the pod answers at /swallowing/events"],
    ["scriptless", "console.js has not arrived"],
  ]) {
    const page = await shop.visit(`${BELOW}/${path}/`);
    await shows(page, "#verdict-advice", reason);
    await page.screenshot({ path: `screenshots/proxy-${path}.png` });
    await page.close();
  }
});

test("an id cannot reorder the text around it", async () => {
  const page = await shop.visit(KNOWN);
  await page.getByLabel("Kind").selectOption("user");
  await page.getByLabel("Id", { exact: true }).fill("a`\u202eb");
  await press(page, "Look up");
  await shows(page, "#found p", 'There is no customer "a`\\u202eb"');
  await page.close();
});

test("/docs sends its requests below its sub-path, and says what it lacks", async () => {
  const page = await shop.visit(`${BELOW}/shop/docs`, `${BELOW}/shop/`);
  const operation = page.locator("details", { hasText: "/payment/create_user" });
  await operation.locator("summary").click();
  await operation.getByRole("button").click();
  await shows(page, "output", /^200 OK.*user_id/s);
  await page.close();
  await shows(await shop.visit(`${BELOW}/only/docs`, BELOW), "#about", "/only/openapi.json answers 404");
});

/** Opens an operation of /docs, fills in the given fields, sends the request, and returns what the page then shows. */
async function tryOut(page, operationId, values) {
  const operation = page.locator(`#${operationId}`);
  if ((await operation.getAttribute("open")) === null) await operation.locator("summary").click();
  for (const [name, value] of Object.entries(values)) await operation.getByLabel(name, { exact: true }).fill(value);
  await operation.getByRole("button").click();
  return operation.locator("output", { hasText: /^(\d{3}|No)/ }).textContent();
}

test("/docs leads with /v1, shows fields, and sends bodies and queries below its sub-path", async () => {
  const page = await shop.visit(`${BELOW}/shop/docs`, `${BELOW}/shop/`);
  assert.equal(await page.locator("h2").first().textContent(), "/v1: items");
  const [sku, price] = ["<br>a&b #5%+\u202e", "0.100000000000000001"];
  assert.match(await tryOut(page, "put_item", { sku: "example" }), /^200 OK/, "the example is a valid body");
  assert.match(await tryOut(page, "put_item", { sku, body: '{"price": "7,25"}' }), /^400 .*comma/s);
  assert.match(await tryOut(page, "put_item", { body: JSON.stringify({ price }) }), /^200 OK/);
  assert.match(await tryOut(page, "put_item", { sku: ".." }), /^Not sent: sku cannot be "\.\."/);

  const listed = await tryOut(page, "list_items", { id: `${sku}\nexample` });
  assert.ok(listed.includes('"sku": "<br>a&b #5%+\\u202e"') && listed.includes('"sku": "example"'), listed);
  assert.match(await tryOut(page, "list_items", { id: "", limit: "0" }), /^400 .*bad_query/s);
  assert.match(await tryOut(page, "stock_find_item_id", { item_id: sku }), /"price": 0\.100000000000000001/);

  assert.match(await tryOut(page, "adjust_stock", { sku: "example", id: "first" }), /^200 OK/);
  assert.match(await tryOut(page, "place_order", { customer: "nobody", id: "first" }), /^404 .*user_not_found/s);
  await shows(page, "#place_order .request tr", /^lines\[\]\.quantityinteger/);
  await shows(page, "#place_order .request tr", /^hold_seconds.*optional/);
  await shows(page, "#place_order .answer tr", /^refunds\[\]\.lines\[\]\.restockboolean/);
  await shows(page, "#place_order .errors tr", /^409.*out_of_stock/);
  await shows(page, "#problem tr", /^codestring/);
  const openOnly = (selector) => page.locator("details").evaluateAll((all, selector) => all.forEach((it) => (it.open = it.matches(selector))), selector);
  await openOnly("#put_item");
  await looksRight(page, "docs");

  await openOnly("*");
  await page.waitForFunction(() => [...document.querySelectorAll("details")].every((details) => details.querySelector(".answer td")));
  await page.close();
});

test("the office works below a sub-path, with and without a final slash, and needs no token on an open cluster", async () => {
  await fetch(`${SHOP}/v1/items/a%2Fb`, { method: "PUT", headers: { "Content-Type": "application/json" }, body: '{"price":"1"}' });
  for (const [path, action, state] of [["office", "Take off sale", "Off sale"], ["office/", "Put on sale", "On sale"]]) {
    const page = await shop.visit(`${BELOW}/undecoded/${path}#/items/a%2Fb`, `${BELOW}/undecoded/`);
    await press(page, action);
    await press(page, "Confirm");
    await shows(page, ".badge", state);
    await page.close();
  }
});

test("a page of another origin can neither write to a cluster without tokens nor frame its pages", async () => {
  await fetch(`${SHOP}/v1/items/mug`, { method: "PUT", body: '{"price":"7"}' });
  const page = await shop.visit(`http://unknown.test:${PROXY + 1}/swallowing/events`, "http://");
  const body = JSON.stringify({ rows: [{ sku: "mug", price: "0.01" }] });
  const send = (url, options) => page.evaluate(([url, options]) => fetch(url, options).then(() => "sent", () => "blocked"), [url, options]);
  for (const url of [`${SHOP}/v1/items`, `${BELOW}/shop/v1/items`]) {
    assert.equal(await send(url, { method: "POST", body, mode: "no-cors" }), "sent");
    assert.equal(await send(url, { method: "POST", body, headers: { "Kassa-Page": "1" } }), "blocked");
  }
  assert.equal((await (await fetch(`${SHOP}/v1/items/mug`)).json()).price, "7");
  await page.close();
  for (const url of [`${SHOP}/docs`, `${SHOP}/office`, OPERATORS]) {
    assert.match((await fetch(url, { method: "HEAD" })).headers.get("Content-Security-Policy"), /frame-ancestors 'none'/, url);
  }
});

test("pages and the OpenAPI document are compressed on request, and answers of /v1 are not", async () => {
  const get = (url, encoding) => fetch(url, { headers: { "Accept-Encoding": encoding } });
  for (const url of [`${SHOP}/docs`, `${SHOP}/openapi.json`, `${SHOP}/office/office.js`, `${OPERATORS}/console.js`]) {
    const [packed, plain] = [await get(url, "gzip"), await get(url, "identity")];
    assert.deepEqual([packed.headers.get("Content-Encoding"), plain.headers.has("Content-Length")], ["gzip", true], url);
    assert.equal(await packed.text(), await plain.text());
  }
  assert.equal((await get(`${SHOP}/v1/items`, "gzip")).headers.get("Content-Encoding"), null);
});
