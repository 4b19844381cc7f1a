// The pages. The `html` template escapes every value that it is given, so a SKU is always text.

import { randomUUID } from "node:crypto";
import { html } from "hono/html";
import { encodeBasket } from "./cookies.js";
import type { Item, Order, Page, Refused } from "./kassa.js";
import { formatMoney, totalOf } from "./money.js";

const STATES: Record<string, string> = { held: "Waiting for payment", paid: "Paid", released: "Cancelled", expired: "Expired" };

const layout = (title: string, content: unknown) => html`<!doctype html>
  <html lang="en">
    <head>
      <meta charset="utf-8">
      <meta name="viewport" content="width=device-width">
      <title>${title} · Corner shop</title>
      <link rel="stylesheet" href="/style.css">
    </head>
    <body>
      <header>
        <strong>Corner shop</strong>
        <nav><a href="/">Catalogue</a> <a href="/basket">Basket</a> <a href="/orders">Orders</a></nav>
      </header>
      <main><h1>${title}</h1>${content}</main>
      <footer>An example for kassa. No money moves.</footer>
    </body>
  </html>`;

const hidden = (name: string, value: unknown) => html`<input type="hidden" name="${name}" value="${value}">`;
const time = (rfc3339: string) => `${rfc3339.slice(0, 19).replace("T", " ")} UTC`;
const badge = ({ state }: Order) => html`<span class="badge ${state}">${STATES[state]}</span>`;
const number = ({ id }: Order) => id.slice(0, 8);
const nextPage = (cursor: string | null) => cursor && html`<p><a href="?${new URLSearchParams({ cursor })}">Next page</a></p>`;
const sumRow = (label: string, amount: string) => html`<tr><th colspan="3">${label}</th><td class="amount">${formatMoney(amount)}</td></tr>`;
const LINES_HEAD = html`<thead><tr><th>Item</th><th>Quantity</th><th class="amount">Price</th><th class="amount">Sum</th></tr></thead>`;

const lineRow = (sku: string, price: string, quantity: number, controls: unknown) => html`
  <tr>
    <td><bdi>${sku}</bdi></td>
    <td><span class="quantity">${quantity}</span> ${controls}</td>
    <td class="amount">${formatMoney(price)}</td>
    <td class="amount">${formatMoney(totalOf([{ price, quantity }]))}</td>
  </tr>`;

export const catalogue = ({ data, cursor }: Page<Item>) => layout("Catalogue", html`
  <form role="search"><input name="sku" aria-label="Exact SKU" placeholder="Exact SKU"> <button class="quiet">Find</button></form>
  ${data.length === 0 && html`<form method="post" action="/samples"><p>No items were found.</p><button>Add sample items</button></form>`}
  <ul class="items">
    ${data.map(({ sku, price, available }) => html`
      <li>
        <div class="picture" aria-hidden="true">${[...sku][0]}</div>
        <h2><bdi>${sku}</bdi></h2>
        <p><strong>${formatMoney(price)}</strong> <small>${available ? `${available} in stock` : "Sold out"}</small></p>
        <form method="post" action="/basket/add">${hidden("sku", sku)}<button ${available ? "" : "disabled"}>Add to basket</button></form>
      </li>`)}
  </ul>
  ${nextPage(cursor)}`);

export function basket(lines: (Item & { quantity: number })[]) {
  if (lines.length === 0) return layout("Basket", html`<p>Your basket is empty.</p>`);
  const total = totalOf(lines);
  const controls = (sku: string) => html`
    <form method="post">
      ${hidden("sku", sku)}
      <button class="quiet" formaction="/basket/remove" aria-label="One less">−</button>
      <button class="quiet" formaction="/basket/add" aria-label="One more">+</button>
    </form>`;
  return layout("Basket", html`
    <table>
      ${LINES_HEAD}
      <tbody>${lines.map(({ sku, price, quantity }) => lineRow(sku, price, quantity, controls(sku)))}</tbody>
      <tfoot>${sumRow("Total", total)}</tfoot>
    </table>
    <form class="actions" method="post" action="/orders/${randomUUID()}">
      ${hidden("basket", encodeBasket(new Map(lines.map(({ sku, quantity }) => [sku, quantity]))))} ${hidden("total", total)}
      <button>Pay by card</button> <a href="/">Keep shopping</a>
    </form>`);
}

export const provider = (order: Order, wasDeclined: boolean) => layout("Pretend card provider", html`
  <form class="terminal" method="post" action="/provider/${order.id}/${randomUUID()}">
    ${wasDeclined && html`<p role="alert">The card was declined. Your items are still set aside, so you can try another card.</p>`}
    <p>Corner shop asks for <strong>${formatMoney(order.total)}</strong> What does the provider tell the shop?</p>
    <div class="actions">
      <button name="decision" value="accept">Accept</button>
      <button name="decision" value="decline" class="quiet">Decline</button>
      <button name="decision" value="silence" class="quiet">Stay silent</button>
      <button formaction="/orders/${order.id}/cancel" class="quiet">Cancel the order</button>
    </div>
  </form>`);

export function order(order: Order) {
  const controls = ({ quantity, refunded }: Order["lines"][number], line: number) => html`
    ${refunded > 0 && html`<small>${refunded} returned</small>`}
    ${order.state === "paid" && refunded < quantity && html`
      <form method="post" action="/orders/${order.id}/refunds/${randomUUID()}">${hidden("line", line)}<button class="quiet">Return one</button></form>`}`;
  return layout(`Order ${number(order)}`, html`
    <p>${badge(order)} <small>Ordered at ${time(order.created_at)}</small></p>
    ${order.expires_at && html`
      <p>Your items are set aside until ${time(order.expires_at)}. <a href="/provider/${order.id}">Pay now</a> or <a href="">look again</a>.</p>`}
    <table>
      ${LINES_HEAD}
      <tbody>${order.lines.map((line, index) => lineRow(line.sku, line.unit_price, line.quantity, controls(line, index)))}</tbody>
      <tfoot>${sumRow("Total", order.total)} ${order.refunds.length > 0 && sumRow("Refunded", order.refunded)}</tfoot>
    </table>`);
}

export const orders = ({ data, cursor }: Page<Order>) => layout("Orders", data.length === 0 ? html`<p>You have no orders yet.</p>` : html`
  <table>
    <thead><tr><th>Order</th><th>Time</th><th>State</th><th class="amount">Total</th><th class="amount">Refunded</th></tr></thead>
    <tbody>
      ${data.map((order) => html`
        <tr>
          <td><a href="/orders/${order.id}">${number(order)}</a></td>
          <td>${time(order.created_at)}</td>
          <td>${badge(order)}</td>
          <td class="amount">${formatMoney(order.total)}</td>
          <td class="amount">${order.refunds.length > 0 && formatMoney(order.refunded)}</td>
        </tr>`)}
    </tbody>
  </table>
  ${nextPage(cursor)}`);

export const problem = (text: unknown) => layout("That did not work", html`<p role="alert">${text}</p>`);

/** Programs decide by a problem's `code`, which never changes. Its `detail` is written for developers. */
export function refusal({ problem: { code, item_id, detail } }: Refused) {
  if (code === "out_of_stock") return problem(html`We do not have enough of <bdi>${item_id}</bdi>. <a href="/basket">Change your basket</a>.`);
  if (code === "total_mismatch") return problem(html`A price has changed. <a href="/basket">Check your basket</a>.`);
  return problem(detail);
}

/** Offers to send the same form to the same address, and so with the same id. */
export const tryAgain = (form: Record<string, unknown> | null) => layout("No answer yet", html`
  <p role="alert">We do not know yet whether that worked. It is safe to try again: nothing will happen twice.</p>
  ${form
    ? html`<form method="post">${Object.entries(form).map(([name, value]) => hidden(name, value))}<button>Try again</button></form>`
    : html`<p><a href="">Try again</a></p>`}`);
