// The pages. The `html` template escapes every value that it is given, so a SKU is always text.

import { randomUUID } from "node:crypto";
import { html } from "hono/html";
import type { Order, Refused } from "kassa-client/exact";
import { CARD_FAILED } from "kassa-stripe";
import { encodeBasket } from "./cookies.js";
import { formatMoney, totalOf, VAT_PERCENT, walletPartOf } from "./money.js";
import type { Offer, Page } from "./shop.js";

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
const number = ({ id }: Order) => id.slice(0, 8);
const nextPage = (cursor: string | null) => cursor && html`<p><a href="?${new URLSearchParams({ cursor })}">Next page</a></p>`;
const sumRow = (label: string, amount: string, currency?: string) => html`<tr><th colspan="3">${label}</th><td class="amount">${formatMoney(amount, currency)}</td></tr>`;
const LINES_HEAD = html`<thead><tr><th>Item</th><th>Quantity</th><th class="amount">Price</th><th class="amount">Sum</th></tr></thead>`;

function badge({ state, replaced_by, refunds }: Order) {
  if (refunds.some(({ id }) => id.startsWith(CARD_FAILED))) return html`<span class="badge released">Payment failed</span>`;
  return html`<span class="badge ${state}">${replaced_by ? "Changed" : STATES[state]}</span>`;
}

const lineRow = (sku: string, price: string, quantity: number, controls: unknown, currency?: string) => html`
  <tr>
    <td><bdi>${sku}</bdi></td>
    <td><span class="quantity">${quantity}</span> ${controls}</td>
    <td class="amount">${formatMoney(price, currency)}</td>
    <td class="amount">${formatMoney(totalOf([{ price, quantity }]), currency)}</td>
  </tr>`;

export const catalogue = ({ data, cursor }: Page<Offer>) => layout("Catalogue", html`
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

export function basket(lines: (Offer & { quantity: number })[], balance: string, replaced?: Order) {
  if (lines.length === 0) return layout("Basket", html`<p>Your basket is empty.</p>`);
  const total = totalOf(lines);
  const wallet = walletPartOf(total, balance);
  const controls = (sku: string) => html`
    <form method="post">
      ${hidden("sku", sku)}
      <button class="quiet" formaction="/basket/remove" aria-label="One less">−</button>
      <button class="quiet" formaction="/basket/add" aria-label="One more">+</button>
    </form>`;
  return layout("Basket", html`
    ${replaced && html`<p>This basket replaces order ${number(replaced)}, whose items are still set aside for you.</p>`}
    <table>
      ${LINES_HEAD}
      <tbody>${lines.map(({ sku, price, quantity }) => lineRow(sku, price, quantity, controls(sku)))}</tbody>
      <tfoot>${sumRow("Total", total)} ${wallet !== "0" && sumRow("From your wallet", wallet)}</tfoot>
    </table>
    <form class="actions" method="post" action="/orders/${randomUUID()}">
      ${hidden("basket", encodeBasket(new Map(lines.map(({ sku, quantity }) => [sku, quantity]))))} ${hidden("total", total)}
      ${hidden("wallet", wallet)} ${hidden("replaces", replaced?.id ?? "")}
      <button>${wallet === total ? "Pay from your wallet" : "Pay by card"}</button>
      <button class="quiet" formaction="/gift">Redeem your welcome gift</button>
      <a href="/">Keep shopping</a>
    </form>`);
}

/** The buttons send Stripe's test cards. A real shop gets the `payment_method` from Stripe.js, and never sees a card's number. */
const paymentForm = (order: Order, wasDeclined: boolean) => html`
  <form class="terminal" method="post" action="/orders/${order.id}/attempts/${randomUUID()}">
    ${wasDeclined && html`<p role="alert">The card was declined. You can try another card.</p>`}
    <p>To pay by card: <strong>${formatMoney(order.external_amount, order.currency!)}</strong> Your items are set aside until ${time(order.expires_at!)}.</p>
    <div class="actions">
      <button name="payment_method" value="pm_card_visa">Use a good card</button>
      <button name="payment_method" value="pm_card_visa_chargeDeclined" class="quiet">Use a bad card</button>
      <button formaction="/orders/${order.id}/change" class="quiet">Change the basket</button>
      <button formaction="/orders/${order.id}/cancel" class="quiet">Cancel the order</button>
    </div>
  </form>`;

export function order(order: Order, wasDeclined: boolean) {
  const controls = ({ quantity, refunded, shipped, cancelled }: Order["lines"][number], line: number) => order.state === "paid" && html`
    ${shipped > 0 && html`<small>${shipped} shipped</small>`}
    ${refunded > 0 && html`<small>${refunded} refunded</small>`}
    <form method="post" action="/orders/${order.id}/refunds/${randomUUID()}">
      ${hidden("line", line)}
      ${shipped + cancelled < quantity && html`<button name="kind" value="cancel" class="quiet">Cancel one</button>`}
      ${refunded - cancelled < shipped && html`<button name="kind" value="return" class="quiet">Return one</button>`}
    </form>`;
  return layout(`Order ${number(order)}`, html`
    <p>${badge(order)} <small>Ordered at ${time(order.created_at)}</small></p>
    ${order.state === "held" && paymentForm(order, wasDeclined)}
    ${(order.state === "expired" || order.state === "released") && html`<p>Your card was not charged for this order.</p>`}
    ${order.replaced_by && html`<p><a href="/orders/${order.replaced_by}">See the new order</a></p>`}
    <table>
      ${LINES_HEAD}
      <tbody>${order.lines.map((line, index) => lineRow(line.sku, line.unit_price, line.quantity, controls(line, index), order.currency!))}</tbody>
      <tfoot>
        ${sumRow("Total", order.total, order.currency!)} ${sumRow(`Includes ${VAT_PERCENT} % VAT`, order.tax, order.currency!)}
        ${order.wallet_amount !== "0" && sumRow("From your wallet", order.wallet_amount, order.currency!)}
        ${order.refunds.length > 0 && sumRow("Refunded", order.refunded, order.currency!)}
      </tfoot>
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
          <td class="amount">${formatMoney(order.total, order.currency!)}</td>
          <td class="amount">${order.refunds.length > 0 && formatMoney(order.refunded, order.currency!)}</td>
        </tr>`)}
    </tbody>
  </table>
  ${nextPage(cursor)}`);

export const problem = (text: unknown) => layout("That did not work", html`<p role="alert">${text}</p>`);

/** Programs decide by a problem's `code`, which never changes. Its `detail` is written for developers. */
export function refusal({ problem: { code, item_id, detail } }: Refused) {
  if (code === "out_of_stock") return problem(html`We do not have enough of <bdi>${item_id}</bdi>. <a href="/basket">Change your basket</a>.`);
  if (code === "total_mismatch") return problem(html`A price has changed. <a href="/basket">Check your basket</a>.`);
  if (code === "insufficient_credit") return problem(html`Your wallet has changed. <a href="/basket">Check your basket</a>.`);
  if (code === "amount_needed") return problem("An earlier refund of this order may already cover a part of this. Please ask our staff.");
  if (["order_paid", "order_expired", "order_released", "order_replaced"].includes(code)) {
    return problem(html`That order can no longer be changed. <a href="/orders">Check your orders</a> before you <a href="/basket">order again</a>.`);
  }
  return problem(detail);
}

/** Offers to send the same form to the same address, and so with the same id. */
export const tryAgain = (form: Record<string, unknown> | null) => layout("No answer yet", html`
  <p role="alert">We do not know yet whether that worked. It is safe to try again: nothing will happen twice.</p>
  ${form
    ? html`<form method="post">${Object.entries(form).map(([name, value]) => hidden(name, value))}<button>Try again</button></form>`
    : html`<p><a href="">Try again</a></p>`}`);
