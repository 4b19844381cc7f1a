// Invoices, disputes and failed refunds, as staff follow the office's pages through.

import assert from "node:assert/strict";
import { test } from "node:test";
import { writeOffWarning } from "../src/office/refund-warnings.ts";
import { decimal, exact, min, sum } from "../src/shared/amounts.ts";
import { mostToPayOut, mostToReceive, outstandingBefore, splitRefund } from "../src/shared/debts.ts";
import {
  act,
  confirm,
  controlOf,
  hasNoWarning,
  loaded,
  loseAnswers,
  open,
  page,
  prepare,
  review,
  sell,
  useOffice,
  v1,
  warns,
} from "./office.js";
import { seededRandom } from "./random.js";
import { looksRight, press, shows } from "./shop.js";

useOffice(["shop"]);

const line = (sku, quantity, unit_price, tax_rate) => ({ sku, quantity, unit_price, tax_rate, stock: false });
const FOUR_BOOKS = [line("book", 4, "25", "7")];
/** 214 with 14 of tax, and 119 with 19. */
const BOOKS_AND_LAMP = [line("book", 2, "107", "7"), line("lamp", 1, "119", "19")];
const DAY_MS = 86_400_000;

async function place(name, lines, terms = {}, id = name) {
  const purchase = { currency: "EUR", payment: "external", tax_included: true, lines, ...terms };
  return `orders/${(await v1(`customers/${name}/orders/${id}`, purchase)).ref}`;
}

async function give(name, delta) {
  await v1(`customers/${name}`, {});
  await v1(`customers/${name}/adjustments/${delta}`, { delta, currency: "EUR", reason: "" });
}

const pay = (order, amount, via, more) =>
  v1(`${order}/payments/${crypto.randomUUID()}`, { amount, via, reason: "", ...more });

const payment = (what, Amount = "") => ({ "What happened": [what], Amount });

async function texts(selector) {
  await loaded();
  return page.locator(selector).allTextContents();
}

const hasBadges = async (...badges) => assert.deepEqual(await texts("#view .badge"), badges);

const hasEffects = async (...effects) => assert.deepEqual(await texts("dialog .effects li"), effects);

/**
 * Checks that nobody owes anything, on the page and in kassa. `paid` is all that has gone from the customer to the shop, less all
 * that has gone back, and `taxes` is the tax that is left at each rate.
 */
async function isSettled(path, paid, taxes) {
  assert.doesNotMatch((await texts("#view")).join(), /owes? (the customer )?€/);
  const { outstanding, external_amount, wallet_amount, payments, refunds, taxes: sold } = await v1(path);
  const came = [external_amount, wallet_amount, ...payments.map(({ amount }) => amount)];
  const went = refunds.flatMap((it) => [it.external_amount, it.wallet_amount, it.settled_amount]);
  const refunded = refunds.flatMap((it) => it.taxes);
  const taxAt = (parts, rate) => sum(parts.filter((it) => it.rate === rate).map(({ tax }) => exact(tax)));
  assert.deepEqual(
    [
      outstanding,
      decimal(sum(came.map(exact)) - sum(went.map(exact))),
      Object.fromEntries(sold.map(({ rate }) => [rate, decimal(taxAt(sold, rate) - taxAt(refunded, rate))])),
    ],
    ["0", paid, taxes],
  );
}

test("four books: a dispute, a return, the dispute is won, and a refund in the dashboard", async () => {
  const order = await place("books", FOUR_BOOKS);
  await open(order);
  await press(page, "Record payment");
  await controlOf("What happened").selectOption("withdrawn");
  assert.doesNotMatch(await page.locator("dialog form").innerText(), /tax|rate|lines/i);
  await looksRight(page, "office-chargeback");
  await review({ Amount: "75" });
  await hasNoWarning();
  await confirm();
  await hasBadges("Paid", "The customer owes €75.00");

  await prepare("Refund", { "Units of book": "2" }, "Refund €50.00?");
  await hasEffects(
    "2\u00a0×\u00a0book",
    "€50.00 at 7 %, with €3.27 of tax.",
    "€50.00 is offset against what the customer owes.",
    "Nothing is paid to the card or to the wallet.",
    "Afterwards, the customer owes €25.00.",
  );
  await warns("If that money was for something else, such as goodwill, use Write off for it first.");
  await looksRight(page, "office-offset");
  await confirm();

  await prepare("Record payment", payment("returned", "75"), "Record a payment of €75.00 to you?");
  await hasNoWarning();
  await confirm();
  await hasBadges("Paid", "Partly refunded", "You owe the customer €50.00");
  assert.deepEqual(await texts("#view .note"), []);
  await looksRight(page, "office-shop-owes");

  await prepare("Refund", { Amount: "50" }, "Refund €50.00?");
  await warns("You already owe the customer €50.00, and a refund comes on top of that.");
  await open(order);
  await act("Record payment", payment("withdrawn", "50"), "Record a payment of €50.00 to the customer?");
  await isSettled(order, "50", { 7: "3.27" });
  await shows(page, ".history", /refund of €75.00.*by shop-1.*Refunded €50.00.*returned €75.00.*refund of €50.00/);

  await prepare("Refund", { Amount: "50" }, "Refund €50.00?");
  await warns(/€100.00 is refunded in all.*come to €50.00.*not paid twice/);
});

test("a refund fails after its wallet part is spent, and goodwill comes in between", async () => {
  await give("spender", "200");
  const order = await place("spender", BOOKS_AND_LAMP, { wallet_amount: "200" });
  await open(order);
  await prepare("Refund", { "Units of book": "2" }, "Refund €214.00?");
  await shows(page, ".effects", /pays €133.00 to the card.*€81.00 goes to the customer's wallet.*nobody owes anything/);
  await confirm();
  await place("spender", [line("tea", 1, "60", "7")], { payment: "wallet" }, "tea");

  await prepare("Void", { Reason: "the card is closed" }, "Void the refund of €214.00?");
  await press(page, "Confirm");
  await shows(page, "dialog .bad", "Nothing was recorded. The customer's wallet has too little money");
  await warns(/takes €81.00 out of the wallet, which has only €21.00.*€60.00 is missing.*is a gift/);
  await warns("use Refund failed instead");
  await looksRight(page, "office-low-wallet");
  await press(page, "Close");
  await prepare("Refund failed", { Reason: "the card is closed" }, "Record that €133.00 has not reached the card?");
  await warns("has not paid the €133.00 to the card, and never will");
  await looksRight(page, "office-refund-failed");
  await confirm();
  await hasBadges("Paid", "Partly refunded", "You owe the customer €133.00");
  assert.deepEqual(await texts(".history button"), ["Void"]);

  await act("Refund", { "Amount at 19": "11.90" }, "Refund €11.90?");
  await hasBadges("Paid", "Partly refunded", "You owe the customer €133.00");
  assert.deepEqual(await texts("#view .note"), []);
  await shows(
    page,
    ".history",
    /€133.00 was for the shop's program.*Refund failed: €133.00.*by shop-1.*card is closed/,
  );
  await looksRight(page, "office-failed-refund");
  await prepare("Record payment", payment("paid out"), "Record a payment of €133.00 to the customer?");
  await hasNoWarning();
  await confirm();
  await isSettled(order, "107.1", { 19: "17.1", 7: "0" });
  await shows(page, ".sums", "Tax left at 19 %€17.10Tax left at 7 %€0.00");
  assert.deepEqual((await v1("customers/spender")).balances, { EUR: "32.9" });
});

test("an invoice is returned in part, overpaid and settled", async () => {
  const due_at = new Date(Date.now() + DAY_MS);
  const order = await place("firm", BOOKS_AND_LAMP, { payment: "invoice", reference: "INV-7", due_at });
  await open(order);
  await hasBadges("Invoiced", "The customer owes €333.00");
  assert.doesNotMatch((await texts("#view")).join(), /Paid|card|and paid/);
  await looksRight(page, "office-invoice");
  await prepare("Refund", { "Units of lamp": "1" }, "Refund €119.00?");
  await shows(page, ".effects", /€119.00 is offset.*the customer owes €214.00/);
  await hasNoWarning();
  await confirm();

  await press(page, "Record payment");
  assert.equal(await controlOf("Amount").getAttribute("placeholder"), "€214.00");
  await looksRight(page, "office-payment");
  await review({ Amount: "333" });
  await warns("This is more than the €214.00 that is owed. With it, you owe the customer €119.00.");
  await confirm();
  await hasBadges("Invoiced", "Partly refunded", "You owe the customer €119.00");
  await prepare("Record payment", payment("received", "119"), "?");
  await warns("This payment settles nothing. With it, you owe the customer €238.00.");
  await press(page, "Back");
  await review(payment("into wallet"));
  await shows(page, ".effects", /goes to the customer's wallet at once.*nobody owes anything/);
  await hasNoWarning();
  await confirm();
  await isSettled(order, "214", { 19: "0", 7: "14" });

  // No card can take this refund.
  await prepare("Refund", { "Amount at 7": "10.70" }, "Refund €10.70?");
  await shows(page, ".effects", /€10.70 is offset for you to pay yourself.*you owe the customer €10.70/);
  await open("customers/firm");
  await shows(page, "#view tr", /^PaymentPaid €119.00 into the wallet.*−€119.00\+€119.00€119.00$/);
  await shows(page, "#view tr", /^Order invoicedInvoiced: €333.00/);
  await looksRight(page, "office-invoice-statement");
});

test("a dispute is written off, and then won in part", async () => {
  const order = await place("won", BOOKS_AND_LAMP);
  await pay(order, "-166.5", "provider");
  await open(order);
  await prepare("Write off", {}, "Write off €166.50?");
  await hasEffects(
    "Nothing is paid to the card or to the wallet.",
    "It counts as a refund, so it lowers your sales, and lowers your tax by €16.50.",
    "€59.50 at 19 %, with €9.50 of tax.",
    "€107.00 at 7 %, with €7.00 of tax.",
    "Afterwards, nobody owes anything.",
  );
  await confirm();
  await hasBadges("Paid", "Partly written off");
  await isSettled(order, "166.5", { 19: "9.5", 7: "7" });

  await prepare("Refund", { "Units of book": "1" }, "Refund order");
  await shows(page, "dialog form", /Enter the amount.*€166.50 has gone back or was written off.*deduct it/);
  await open(order);
  await act("Record payment", payment("returned", "113"), "€113.00 to you?");
  const advice = /look at the write-off of €166.50.*use Void in the history, and then write off only what remains/;
  await shows(page, "#view .card:first-child .warn", advice);
  await looksRight(page, "office-write-off-paid");
  await page.setViewportSize({ width: 390, height: 900 });
  await looksRight(page, "office-write-off-paid-390");
  await prepare("Record payment", payment("paid out"), "€113.00 to the customer?");
  await warns(advice);

  await open(order);
  await prepare("Void", { Reason: "the dispute is won" }, "Void the write-off of €166.50?");
  await shows(page, ".effects", /€16.50 of tax is due again.*the customer owes €53.50/);
  await confirm();
  await press(page, "Write off");
  await review({ "Amount at 7": "53.51" });
  await shows(page, "dialog .bad", "at most the €53.50 that the customer owes");
  await looksRight(page, "office-write-off");
  await review({ "Amount at 7": "53.50" });
  await confirm();
  await isSettled(order, "279.5", { 19: "19", 7: "10.5" });
  await shows(page, ".history", /Wrote off €166.50.*Voided the write-off of €166.50.*Wrote off €53.50/);
});

test("Today and Orders lead to the open amounts, oldest first, and mark overdue invoices", async () => {
  const from = new Date();
  const invoice = (name, days) =>
    place(name, FOUR_BOOKS, { payment: "invoice", due_at: new Date(from.getTime() + days * DAY_MS) });
  await invoice("late", -1);
  await invoice("early", 1);
  await pay(await invoice("overpaid", -1), "110", "other");
  await pay(await invoice("paid", -1), "100", "other");
  await open("");
  await shows(page, "section", /^Open amounts.*late.*Overdue/);
  await looksRight(page, "office-today-debts");
  await page.locator("section", { hasText: "Open amounts" }).getByRole("link", { name: "See all" }).click();
  await shows(page, ".tabs [aria-current]", "Open amounts");
  assert.deepEqual(await texts("#view td.status"), [
    "InvoicedThe customer owes €100.00Overdue",
    "InvoicedThe customer owes €100.00",
    "InvoicedYou owe the customer €10.00",
  ]);
  await page.setViewportSize({ width: 390, height: 900 });
  await looksRight(page, "office-debts-390");
});

test("a write-off pays nothing out if the money comes meanwhile, even after a request that got lost", async () => {
  for (const isLost of [false, true]) {
    const order = await place(`overtaken-${isLost}`, FOUR_BOOKS);
    await pay(order, "-75", "provider");
    await open(order);
    await prepare("Write off", {}, "Write off €75.00?");
    const overtake = async (route) => {
      await pay(order, "70", "provider");
      await (isLost ? route.fulfill({ status: 504, body: "from a proxy" }) : route.fallback());
    };
    await page.route("**/refunds/*", overtake, { times: 1 });
    await press(page, "Confirm");
    await shows(page, "dialog form", /Nothing was recorded.*The provider returned €70.00.*owes €5.00/);
    assert.deepEqual((await v1(order)).refunds, []);
  }
});

test("a payment whose answer is lost is recorded once, and the same money again gets a warning", async () => {
  const { order } = await sell("twice");
  await v1(`${order}/refunds/card`, { amount: "5", reason: "" });
  await open(order);
  let answers = 0;
  await loseAnswers(() => answers++ === 0);
  await prepare("Record payment", { ...payment("withdrawn", "20"), "Bank's": "dp_1" }, "?");
  await warns("stays on the list to pack");
  await confirm();
  assert.equal((await v1(order)).outstanding, "20");
  for (const [fields, earlier] of [
    [payment("withdrawn", "20"), "refund of €20.00”"],
    [{ ...payment("withdrawn", "21"), "Bank's": "dp_1" }, "refund of €20.00”"],
    [payment("withdrawn", "5"), "A refund of €5.00"],
  ]) {
    await open(order);
    await prepare("Record payment", fields, "?");
    await warns(new RegExp(`${earlier} was recorded on .* not the same money`));
  }
  await open(order);
  await press(page, "Ship");
  await warns("The customer owes €20.00 after a chargeback");
});

test("a payment that does not fit names what does, and a chargeback that is stored as a refund is voided", async () => {
  const order = await place("old", FOUR_BOOKS);
  await v1(`${order}/refunds/dispute`, { amount: "30", settled: true, reference: "dp_2", reason: "" });
  await pay(order, "-10", "provider");
  await pay(order, "4", "other");
  await open(order);
  await press(page, "Record payment");
  for (const [what, amount, refusal] of [
    ["withdrawn", "60.01", "The provider holds only €60.00"],
    ["paid out", "64.01", "You hold only €64.00"],
    ["from wallet", "6.01", "At most €6.00 can come from the wallet"],
    ["returned", "30", /at most the €10.00.*has the button Void in the history, use that/],
  ]) {
    await review(payment(what, amount));
    await shows(page, "dialog .bad", refusal);
  }
  await review({ Amount: "10", "Bank's": "dp_2" });
  await press(page, "Confirm");
  await shows(page, "dialog .bad", /Nothing was recorded.*has this reference already.*use Void there/);
  await review({ "Bank's": "" });
  await confirm();
  await act("Void", { Reason: "won" }, "Void the chargeback of €30.00?");
  await act("Record payment", payment("paid out"), "€4.00 to the customer?");
  await isSettled(order, "100", { 7: "6.54" });
});

test("in random histories, the office predicts each refund's split, each payment's limit, and which refunds wrote money off", async (t) => {
  const below = seededRandom();
  const pick = (choices) => choices[below(choices.length)];
  const seen = { againstDebt: 0, card: 0, wallet: 0, owed: 0, failures: 0, voids: 0, "write-off warnings": 0 };
  await give("random", "100000");
  for (let number = 0; number < 40; number++) {
    const terms = { payment: pick(["external", "external", "invoice", "wallet"]) };
    if (terms.payment !== "wallet" && below(2)) terms.wallet_amount = String(1 + below(60));
    const path = await place("random", FOUR_BOOKS, terms, number);
    let order = await v1(path);
    /** The refunds that have lowered what the customer owed. */
    const writeOffs = new Set();
    for (let step = 0; step < 12; step++) {
      const [left, refund, kind] = [100 - Number(order.refunded), pick(order.refunds), below(8)];
      const at = `order ${number}, step ${step}`;
      if (kind < 3 && left) {
        const [amount, to] = [String(1 + below(Math.min(left, 40))), below(5) ? undefined : "wallet"];
        const [split, before] = [splitRefund(order, exact(amount), !!to), exact(order.outstanding)];
        order = await v1(`${path}/refunds/${step}`, { amount, to, reason: "" });
        const { offset_amount, external_amount, wallet_amount } = order.refunds.at(-1);
        const offset = split.againstDebt + split.owed;
        assert.deepEqual(
          [offset_amount, external_amount, wallet_amount, order.outstanding],
          [offset, split.card, split.wallet, before - offset].map(decimal),
          at,
        );
        if (!order.refunds.some(({ voided }) => voided))
          assert.equal(outstandingBefore(order, order.refunds.at(-1)), before, at);
        if (before > 0n) writeOffs.add(String(step));
        for (const [part, size] of Object.entries(split)) if (size) seen[part]++;
      } else if (kind === 3 && refund && !refund.voided) {
        const correction = refund.external_amount === "0" ? "void" : "fail";
        order = await v1(`${path}/refunds/${refund.id}/${correction}`, { reason: "mistake" }, "POST");
        if (correction === "void") writeOffs.delete(refund.id);
        seen[correction === "void" ? "voids" : "failures"]++;
      } else {
        const [via, sign] = [pick(["provider", "wallet", "other"]), pick([1n, -1n])];
        const most = (sign > 0n ? mostToReceive : mostToPayOut)(order, via);
        const send = (size) => pay(path, decimal(sign * size), via);
        if (most !== undefined) await assert.rejects(send(most + exact("0.01")), /cannot/, at);
        const wanted = exact(String(1 + below(sign > 0n ? 120 : 60)));
        const size = min(wanted, most ?? wanted);
        if (size) order = await send(size);
      }
      const mustWarn = exact(order.outstanding) < 0n && writeOffs.size > 0;
      // After a void, the office may also ask about a refund that has written nothing off.
      if (mustWarn || !order.refunds.some(({ voided }) => voided)) assert.equal(!!writeOffWarning(order), mustWarn, at);
      if (mustWarn) seen["write-off warnings"]++;
    }
  }
  t.diagnostic(JSON.stringify(seen));
  for (const [name, count] of Object.entries(seen)) assert.ok(count >= 5, name);
});
