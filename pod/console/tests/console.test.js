import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { after, before, test } from "node:test";
import { askForPods, lookUp, PORT, send, showStatement, statementRows } from "./console.js";
import { holdBack, isDrawnInOrder } from "./page.js";
import { looksRight, openShop, podIs, press, shows } from "./shop.js";

let shop, page;

before(async () => {
  shop = await openShop(PORT);
  page = await shop.visit();
});
after(() => shop.close());

const healthy = () => shows(page, "#verdict-what", "Healthy");

/** Runs `act`, and returns the verdict with the pods' states after each change of the page, and the texts drawn on the charts. */
async function watch(page, act) {
  const seen = await page.evaluateHandle(() => {
    const [views, drawn] = [[], new Set()];
    const texts = (selector) => Array.from(document.querySelectorAll(selector), (element) => element.textContent);
    const look = () => views.push({ verdict: texts("#verdict")[0], states: texts("#pods .badge") });
    new MutationObserver(look).observe(document.getElementById("pods"), { subtree: true, childList: true });
    const { fillText } = CanvasRenderingContext2D.prototype;
    CanvasRenderingContext2D.prototype.fillText = function (text, ...place) {
      drawn.add(text);
      fillText.call(this, text, ...place);
    };
    return { views, drawn };
  });
  await act();
  return seen.evaluate(({ views, drawn }) => ({ views, drawn: [...drawn] }));
}

test("a pod is killed by its button, sales go on, it returns, and the books agree", async () => {
  await healthy();
  await press(page, "Start customers");
  await shows(page, "#books", "The books agree");
  await press(page, "Kill pod 0");
  await shows(page, "#notice", "Pod 0 is killed. It starts again in 10 s.");
  await podIs(page, 0, "down");
  await shows(page, "#verdict-what", "Pod 0 does not answer");
  assert.match(await page.locator("#verdict-advice").innerText(), /Wait: a fault from this page ends by itself/);
  const books = await page.locator("#books").innerText();
  await page.waitForFunction((before) => {
    const text = (selector) => document.querySelector(selector).textContent;
    return text("#pods .badge") === "down" && Number(text("#sold")) > 0 && text("#books") !== before;
  }, books);
  await shows(page, "#p50", /^\d/);
  await looksRight(page, "killed");
  await healthy();
  assert.match(await page.locator("#books").innerText(), /^The books agree: [^.]*\.$/);
});

test("a pod is paused, cut off and slowed down, and each is named", async () => {
  const { views } = await watch(page, async () => {
    for (const [button, verdict] of [["Pause", "Pod 1 does not answer"], ["Cut off", "Pod 1 is cut off"], ["Slow down", "Pod 1: its disk is slow"]]) {
      await press(page, `${button} pod 1`);
      await shows(page, "#verdict-what", verdict);
      await healthy();
    }
  });
  const whileCut = views.filter(({ states }) => states[1] === "cut off").map(({ verdict }) => verdict);
  assert.ok(whileCut.length);
  assert.deepEqual(whileCut.filter((verdict) => /detour|Healthy/.test(verdict)), []);
  await press(page, "Stop customers");
  assert.match(await page.locator("#books").innerText(), /^The books agree: [^.]*\.$/);
});

test("the card of money says that it is stale while its leader is paused, and no longer afterwards", async () => {
  const isFresh = () => page.locator("#money-problem:empty").waitFor({ state: "attached" });
  await isFresh();
  // With only one pod paused, the others may elect a leader before the figures are stale.
  const paused = [0, 1].map((pod) => Number(readFileSync(`${shop.data}/pod-${pod}/pid`, "utf8")));
  for (const pid of paused) process.kill(pid, "SIGSTOP");
  try {
    await shows(page, "#money-problem.warn", "are stale");
    await looksRight(page, "stale-money");
  } finally {
    for (const pid of paused) process.kill(pid, "SIGCONT");
  }
  await healthy();
  await isFresh();

  // A request may also hang without an error.
  const release = await holdBack(page, "**/ledger/today");
  await shows(page, "#money-problem.warn", "are stale. The cluster has not answered yet.");
  release();
  await isFresh();
  await page.unrouteAll();
});

test("missing leaders are red only once they have lasted, and each outage counts anew", async (t) => {
  const told = (await (await fetch(`${shop.url}/events?once`)).text()).trim().split("\n\n").at(-1);
  const { overview, ...update } = JSON.parse(told.slice("data:".length));
  const noLeader = { kind: "no_leader", what: "nobody can buy", means: "", advice: "" };
  const other = await shop.visit();
  t.after(() => other.close());
  // Each letter is one update, in which the shards have (L)eaders or (N)one.
  for (const [updates, tone, what] of [
    ["N", "warn", "Some shards have no leader just now"],
    ["NNNLNNN", "warn", "Some shards have no leader just now"],
    ["NNNN", "bad", "Nobody can buy"],
    ["NNNNL", "good", "Healthy"],
  ]) {
    const events = [...updates].map((letter) => ({ ...update, overview: { ...overview, findings: letter === "N" ? [noLeader] : [] } }));
    // An answer from `route` ends at once, and the page would then say that it has lost its connection.
    await other.addInitScript((text) => {
      const fetchFromPod = window.fetch;
      const body = new ReadableStream({ start: (stream) => stream.enqueue(new TextEncoder().encode(text)) });
      const answer = new Response(body, { headers: { "Content-Type": "text/event-stream" } });
      window.fetch = async (path, options) => (path === "events" ? answer : fetchFromPod(path, options));
    }, events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join(""));
    await other.reload();
    await shows(other, "#connection", "live");
    assert.deepEqual([await other.locator("#verdict").getAttribute("class"), await other.locator("#verdict-what").textContent()], [`card ${tone}`, what], updates);
    if (updates === "N") await looksRight(other, "leader-change");
  }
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
  assert.ok((await lookUp(page, "order", odd)).includes(`created for user ${hostile}`));
  assert.ok((await lookUp(page, "user", hostile)).includes(`There is no customer "${hostile}"`));
  assert.equal(await page.locator("main script, main img").count(), 0);

  const [{ user_id }, { item_id }] = [await post("payment/create_user"), await post("stock/item/create/2.000000000000000001")];
  const { order_id } = await post(`orders/create/${user_id}`);
  for (const path of [`payment/add_funds/${user_id}/10`, `stock/add/${item_id}/5`, `orders/addItem/${order_id}/${item_id}/2`]) await post(path);
  const request = (await send(`orders/checkout/${order_id}`)).headers.get("kassa-request-id");
  assert.match(await lookUp(page, "request", request), /proposes the charge/);
  assert.match(await lookUp(page, "user", user_id), /5\.999999999999999998.*payment\/\d+.*create\nadd 10\ncharge 4\.000000000000000002/s);
  assert.match(await lookUp(page, "item", item_id), /Available\n3.*stock\/\d+.*add 5\nreserve 2/s);
  assert.match(await lookUp(page, "order", order_id), /Paid\nyes.*\(leads\).*checked out for 4\.000000000000000002/s);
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
    await page.waitForFunction(([id, amount]) => document.getElementById(id).textContent.replace(/,|\.?0*$/g, "") === amount, [`today-${sum}`, today[sum]]);
  }
  await shows(page, "#event-rows tr", "Sold");
  await page.locator("#event-rows tr", { hasText: "Cart cancelled" }).getByRole("button", { name: user_id }).click();
  await shows(page, "#statement-note", `The customer ${user_id}, newest first.`);
  assert.equal((await statementRows(page))[1], `${order_id} | Cart paid | −1,200,000.000000000000000001 | 799,999.999999999999999999 | Amount: 1,200,000.000000000000000001`);
  assert.match(await page.locator("#statement-rows td").first().textContent(), /^20\S+ [\d:.]{12}$/);
  await press(page, "Older entries");
  await shows(page, "#statement-rows tr:last-child", "Customer created");
  assert.equal((await statementRows(page)).length, 23);

  await page.getByLabel("Account type").selectOption("item");
  for (const [id, selector, text] of [["<b>a/b", "#statement-note", 'There is no item "<b>a/b"'], [item_id, "#statement-rows tr:first-child", "Sold"]]) {
    await page.getByLabel("Account id").fill(id);
    await press(page, "Show");
    await shows(page, selector, text);
  }
});

test("a card order shows its total, a small debit its sign, and an order of /v1 is found in three ways", async () => {
  const customer = "c/1 & ü";
  const account = `customers/${encodeURIComponent(customer)}`;
  const lines = [{ sku: "POST", quantity: 3, unit_price: "4.95", stock: false }];
  const { ref } = await send("PUT", `${account}/orders/1001`, { lines, payment: "external", hold_seconds: 900 });
  await send("POST", `${account}/orders/1001/capture`, { reference: "pay_81" });
  await send("PUT", `${account}/orders/1001/refunds/r1`, { amount: "0.5", reason: "late" });
  await send("PUT", `${account}/adjustments/gift`, { delta: "1000", reason: "gift" });
  await send("PUT", `${account}/adjustments/fee`, { delta: "-0.75", reason: "fee" });

  await showStatement(page, "customer", customer);
  assert.deepEqual((await statementRows(page)).slice(0, 5), [
    " | Wallet adjusted | −0.75 | 999.25 | fee",
    " | Wallet adjusted | +1,000.00 | 1,000.00 | gift",
    "1001 | Refund | – | 0.00 | Amount: 0.50 · 0.50 for the shop's program to pay to the card · late",
    "1001 | Order paid | – | 0.00 | Amount: 14.85 · Paid by card: 14.85",
    "1001 | Order placed | – | 0.00 | Amount: 14.85 · Due by card: 14.85",
  ]);

  const order = /Paid, Partly refunded.*pay_81.*POST\nUnits\n3\nPrice\n4\.95.*Total\n14\.85\nRefunded\n−0\.50.*payment\/\d+.*Refunded 0\.50.*Reason: late · Id: r1/s;
  await page.locator("#statement-rows").getByRole("button", { name: "1001" }).first().click();
  await shows(page, "#found h3", "Order 1001");
  assert.match(await page.locator("#found").innerText(), order);
  assert.match(await lookUp(page, "order", ref), order);
  assert.match(await lookUp(page, "order", "1001", customer), order);
  assert.match(await lookUp(page, "order", "1002"), /name its customer too/);
  await lookUp(page, "order", ref);
});

test("today's sums show each currency", async () => {
  const orders = "customers/traveller/orders";
  // The sums begin again at midnight.
  const day = () => new Date().getUTCDate();
  const firstDay = day();
  const showsToday = (selector, text) => shows(page, selector, text).catch((error) => assert.notEqual(day(), firstDay, error));
  for (const [id, currency, unit_price] of [["1", "GBP", "3.90"], ["2", "EUR", "1200"], ["3", undefined, "2"]]) {
    await send("PUT", `${orders}/${id}`, { lines: [{ sku: "POST", quantity: 1, unit_price, stock: false }], currency, payment: "external" });
  }
  await send("PUT", `${orders}/2/refunds/r1`, { amount: "7.25", settled: true, reason: "dispute" });
  await send("POST", `${orders}/2/refunds/r1/void`, { reason: "won" });
  await showsToday("#today-sold", /^€1,200\.00 \+ £3\.90 \+ [\d,.]+ without a currency$/);
  await showsToday("#today-refunded", /^€7\.25( \+ [\d,.]+ without a currency)?$/);
  await showsToday("#today-refunds", /, less €7\.25 voided$/);
});

test("an item shows all its counts, in total and by location, and a hold is no sale", async () => {
  const place = (id, sku, quantity, location, terms) =>
    send("PUT", `customers/packer/orders/${id}`, { lines: [{ sku, quantity, location }], payment: "external", ...terms });
  await send("PUT", "items/LAMP %231", { price: "50", locations: ["amsterdam", "berlin"] });
  for (const [location, delta] of [["amsterdam", 12], ["berlin", 8]]) {
    await send("PUT", `items/LAMP %231/adjustments/${location}`, { delta, location, reason: "delivery" });
  }
  await place("a", "LAMP #1", 3, "amsterdam", { ship: true });
  await place("b", "LAMP #1", 2, "berlin", { hold_seconds: 900 });
  await send("PUT", "items/VASE", { price: "9" });
  await send("PUT", "items/VASE/adjustments/1", { delta: 1200, reason: "delivery" });
  await place("c", "VASE", 4, undefined, { hold_seconds: 900 });
  // An audit waits until stock has confirmed every purchase.
  shop.run("audit");

  const counts = async () => (await page.locator("#found .figures").allInnerTexts()).map((text) => text.replaceAll("\n", " "));
  const lamp = await lookUp(page, "item", "LAMP #1");
  assert.deepEqual(await counts(), [
    "In total Available 15 In checkout 0 Held 2 To pack 3 On hand 20",
    "Main stock Available 0 In checkout 0 Held 0 To pack 0 On hand 0",
    "amsterdam Available 9 In checkout 0 Held 0 To pack 3 On hand 12",
    "berlin Available 6 In checkout 0 Held 2 To pack 0 On hand 8",
  ]);
  assert.match(lamp, /\ncommit 3 at amsterdam for order a\n.*hold 2 at berlin for order b$/s);
  await looksRight(page, "locations");
  assert.match(await lookUp(page, "item", "VASE"), /\nreserve 4 for order c\nhold 4 for order c$/);
  assert.deepEqual(await counts(), ["In total Available 1,196 In checkout 0 Held 4 To pack 0 On hand 1,200"]);
  await send("POST", "customers/packer/orders/c/capture", { reference: "pay_82" });
  await lookUp(page, "user", "packer");
  assert.match(await lookUp(page, "item", "VASE"), /\nhold 4 for order c\nsell 4 for order c$/);
});

test("the field for a location says its form", async () => {
  await showStatement(page, "location", "LAMP");
  assert.equal(await page.getByLabel("Account id").getAttribute("placeholder"), "SKU/location");
  await shows(page, "#statement-note", "Write a location as SKU/location");
  for (const id of ["LAMP #1/berlin", "LAMP%20%231/berlin"]) {
    await showStatement(page, "location", id);
    assert.equal((await statementRows(page))[0], "b | Held for payment | – | 8 (2 held) | ");
  }
});

test("no amount is cut off, at any width", async () => {
  const order = "customers/ann/orders/an-order-with-a-long-id";
  await send("PUT", "customers/ann", {});
  await send("PUT", "customers/ann/adjustments/1", { delta: "1200000.000000000000000001", reason: "a gift with a long reason" });
  await send("PUT", "customers/ann/adjustments/2", { delta: "1216.85", currency: "EUR", reason: "gift" });
  await send("PUT", "items/CUP", { prices: { EUR: "1200" } });
  await send("PUT", "items/CUP/adjustments/1", { delta: 5, reason: "delivery" });
  await send("PUT", order, { lines: [{ sku: "CUP", quantity: 1 }], currency: "EUR", payment: "wallet", ship: true });
  await send("PUT", `${order}/shipments/1`, {});
  await send("POST", `${order}/shipments/1/void`, { reason: "still here" });
  await showStatement(page, "customer", "ann");
  await shows(page, "#event-rows tr:has-text('Shipment voided')", "€16.85");
  for (const width of [320, 390, 900, 1140, 1920, 1280]) {
    await page.setViewportSize({ width, height: 900 });
    const wrong = await page.locator(".entries").evaluateAll((boxes) =>
      boxes.flatMap((box) =>
        [...box.querySelectorAll("td.amount")].flatMap((cell) => {
          const text = new Range();
          text.selectNodeContents(cell);
          const isCut = text.getBoundingClientRect().right > box.getBoundingClientRect().left + box.clientWidth + 1;
          // Only a number that is too long for any column may take two lines.
          const number = cell.firstChild?.data.split(" ")[0] ?? "";
          if (number) text.setEnd(cell.firstChild, number.length);
          return isCut || (number.length < 10 && text.getClientRects().length > 1) ? cell.textContent : [];
        }),
      ),
    );
    assert.deepEqual(wrong, [], `at ${width} px`);
  }
});

test("right-to-left ids keep their quantities in kassa's own sentences", async () => {
  const post = async (path) => (await fetch(`http://127.0.0.1:${PORT}/${path}`, { method: "POST" })).json();
  const { order_id } = await post("orders/create/anybody");
  for (const [sku, units] of [["ספל", 7], ["צלחת", 5]]) {
    await send("PUT", `items/${sku}`, { price: "1" });
    await post(`orders/addItem/${order_id}/${sku}/${units}`);
  }
  await lookUp(page, "order", order_id);
  await isDrawnInOrder(page.locator("#found dd", { hasText: "×" }));
});

test("a slow lookup does not replace a later one", async () => {
  const release = await holdBack(page, "**/lookup/user/slow");
  await page.getByLabel("Kind").selectOption("user");
  await page.getByLabel("Id", { exact: true }).fill("slow");
  await press(page, "Look up");
  await lookUp(page, "user", "fast");
  const answered = page.waitForEvent("requestfinished", (request) => request.url().endsWith("/slow"));
  release();
  await answered;
  // The page has read the slow answer by the time that it has read another.
  await page.evaluate(async () => (await fetch("ledger/today")).json());
  assert.equal(await page.locator("#found h3").first().textContent(), "Customer fast");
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

test("with all pods killed, their cards and their number stay", async () => {
  for (const pod of [0, 1, 2]) await page.locator(`[aria-label="Pod ${pod}"] .faults :first-child[aria-disabled=false]`).waitFor();
  await Promise.all([0, 1, 2].map((pod) => fetch(`${shop.url}/try/kill/${pod}`, { method: "POST" })));
  await shows(page, "#verdict-what", "No pod answers");
  await page.reload();
  await shows(page, "#verdict-what", "No pod answers");
  assert.deepEqual(await page.locator("#pods .badge").allTextContents(), ["down", "down", "down"]);
  assert.equal(await page.getByLabel("Number of pods").inputValue(), "3");
  await askForPods(page, 4);
  await shows(page, "#scale-refusal", "No pod answers");
  assert.match(await lookUp(page, "user", "ann"), /No pod answers/);
  await showStatement(page, "customer", "ann");
  await shows(page, "#statement-note", "No pod answers");
  await healthy();
  await page.locator("main", { hasNotText: "No pod answers" }).waitFor();
  await shows(page, "#statement-note", "customer ann");
});

test("a number of pods that cannot be had is refused before the confirmation", async () => {
  for (const [pods, reason] of [[2, "needs at least 3 pods"], [3, "is 3 already"], [17, "at most 16 pods"]]) {
    await askForPods(page, pods);
    await shows(page, "#scale-refusal", reason);
    assert.equal(await page.locator("#confirm").isVisible(), false);
  }
});

test("the page obeys the limits that a pod tells, and leaves the refusal to a pod that knows none", async () => {
  const told = (await (await fetch(`${shop.url}/events?once`)).text()).trim().split("\n\n").at(-1);
  const { overview, ...update } = JSON.parse(told.slice("data:".length));
  const { pods_min, pods_max, why_not_scaled, why_not_larger } = overview;
  assert.deepEqual([pods_min, pods_max, why_not_scaled, why_not_larger], [3, 16, null, null]);
  const other = await shop.visit();
  for (const [limits, pods, selector, text] of [
    [{ pods_max: 4 }, 4, "#confirm-title", "Change from 3 to 4 pods?"],
    [{ why_not_scaled: "`kubectl scale` changes it" }, 4, "#scale-refusal", "Nothing was changed. kubectl scale changes it."],
    [{ pods_min: null }, 2, "#confirm-title", "Change from 3 to 2 pods?"],
  ]) {
    const body = `data: ${JSON.stringify({ ...update, overview: { ...overview, ...limits } })}\n\n`;
    await other.route("**/events", (route) => route.fulfill({ contentType: "text/event-stream", body }));
    await other.reload();
    await other.locator("#pods .badge").first().waitFor();
    await askForPods(other, pods);
    await shows(other, selector, text);
  }
  await press(other, "Confirm");
  await shows(other, "#notice", "2 pods are too few");
  await other.close();
});

test("the cluster grows, and a new pod that has not started yet is not said to be down", async (t) => {
  const own = await shop.visit(`http://127.0.0.1:${PORT + 100}`);
  t.after(() => own.close());
  await podIs(own, 2, "ready");
  const { views, drawn } = await watch(own, async () => {
    // While `kassa up` is paused, nobody starts the new pods.
    shop.up.kill("SIGSTOP");
    try {
      await askForPods(own, 5);
      await press(own, "Confirm");
      await podIs(own, 4, "awaited");
      await shows(own, "#verdict-what", "Pod 3 is new, and does not answer yet");
    } finally {
      shop.up.kill("SIGCONT");
    }
    await shows(own, "#moves", "The data moves to 5 pods");
    await shows(own, "#moves-now", /(stock|payment)\/\d+: pod [0-2] → [34]/);
    await looksRight(own, "growing");
    await own.locator("#moves").waitFor({ state: "hidden" });
    await podIs(own, 4, "ready");
  });
  assert.deepEqual(drawn.filter((text) => /pod [34] (down|cut off)/.test(text)), []);
  assert.deepEqual(views.filter(({ verdict, states }) => verdict.includes("pods are ready") && states.includes("joining")), []);
});

test("the cluster shrinks, and no pod is said to join", async () => {
  await podIs(page, 4, "ready");
  const { views } = await watch(page, async () => {
    await askForPods(page, 3);
    await press(page, "Confirm");
    await podIs(page, 4, "leaving");
    await page.locator("#pods article").nth(4).waitFor({ state: "detached" });
  });
  assert.deepEqual(views.filter(({ states }) => states.includes("joining")), []);
});
