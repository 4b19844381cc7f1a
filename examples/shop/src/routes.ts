// The shop's routes. The id of an order, payment or refund is made with the page and is part of the form's address.
// So a double click, or a form that is sent again, repeats the same request.

import { readFileSync } from "node:fs";
import { stringify } from "node:querystring";
import { Hono, type Context } from "hono";
import { bodyLimit } from "hono/body-limit";
import { csrf } from "hono/csrf";
import { HTTPException } from "hono/http-exception";
import { OutcomeUnknown, Refused, Unavailable } from "kassa-client/exact";
import { isRefusedByStripe, Stripe } from "kassa-stripe";
import { decodeBasket, identifyCustomer, readBasket, readChangedOrder, saveBasket, saveChangedOrder, UUID } from "./cookies.js";
import { kassa } from "./kassa.js";
import { sumOf } from "./money.js";
import * as pages from "./pages.js";
import { authorize, cards } from "./payments.js";
import * as shop from "./shop.js";

const STYLE = readFileSync("style.css", "utf8");
const FORM_BYTES_MAX = 16 * 1024;

export const app = new Hono<{ Variables: { customer: string } }>();

async function field(c: Context, name: string, pattern = /./): Promise<string> {
  const value = (await c.req.parseBody())[name];
  if (typeof value === "string" && pattern.test(value)) return value;
  throw new HTTPException(400, { message: `The form's field "${name}" is missing or wrong.` });
}

/** Looks below the visitor's own customer id, so that nobody reaches the order of another. */
const ownOrder = (c: Context) => kassa.getOrder(c.get("customer"), c.req.param("order")!);

app.use(csrf(), bodyLimit({ maxSize: FORM_BYTES_MAX }), (c, next) => {
  c.set("customer", identifyCustomer(c));
  return next();
});

app.get("/style.css", (c) => c.body(STYLE, 200, { "Content-Type": "text/css" }));

app.get("/", async (c) => {
  const skus = c.req.queries("sku")?.filter(Boolean) ?? [];
  const items = skus.length ? { data: await shop.findItems(skus), cursor: null } : await shop.listItems(c.req.query("cursor"));
  return c.html(pages.catalogue(items));
});

app.post("/samples", async (c) => {
  const skus = await shop.addSamples();
  return c.redirect(`/?${stringify({ sku: skus })}`, 303);
});

app.get("/basket", async (c) => {
  const basket = readBasket(c);
  const items = await shop.findItems([...basket.keys()]);
  const hold = await shop.findHold(c.get("customer"), readChangedOrder(c));
  // kassa gives the wallet's part of a replaced hold back before it places the new order.
  const balance = sumOf([await shop.getBalance(c.get("customer")), hold?.wallet_amount ?? "0"]);
  return c.html(pages.basket(items.map((item) => ({ ...item, quantity: basket.get(item.sku)! })), balance, hold));
});

app.post("/gift", async (c) => {
  await shop.redeemGift(c.get("customer"));
  return c.redirect("/basket", 303);
});

app.post("/basket/:change{add|remove}", async (c) => {
  const basket = readBasket(c);
  const sku = await field(c, "sku");
  const quantity = (basket.get(sku) ?? 0) + (c.req.param("change") === "add" ? 1 : -1);
  if (quantity > 0) basket.set(sku, quantity);
  else basket.delete(sku);
  saveBasket(c, basket);
  return c.redirect("/basket", 303);
});

app.get("/orders", async (c) => c.html(pages.orders(await shop.listOrders(c.get("customer"), c.req.query("cursor")))));

app.get(`/orders/:order{${UUID}}`, async (c) => c.html(pages.order(await ownOrder(c), c.req.query("declined") !== undefined)));

app.post(`/orders/:order{${UUID}}`, async (c) => {
  // The lines come from the form and not from the cookie, because a repeat must have the same body.
  const order = await shop.placeOrder(c.get("customer"), c.req.param("order"), {
    basket: decodeBasket(await field(c, "basket")),
    total: await field(c, "total"),
    walletAmount: await field(c, "wallet"),
    replaces: (await field(c, "replaces", RegExp(`^(${UUID})?$`))) || undefined,
  });
  saveBasket(c, new Map());
  return c.redirect(`/orders/${order.id}`, 303);
});

app.post(`/orders/:order{${UUID}}/attempts/:attempt{${UUID}}`, async (c) => {
  const order = await ownOrder(c);
  if (order.state !== "held") return c.redirect(`/orders/${order.id}`, 303);
  const payment = await authorize(order, c.req.param("attempt"), await field(c, "payment_method", /^pm_\w{1,100}$/));
  // After a decline the hold stays, since the customer may try another card.
  return c.redirect(payment ? `/orders/${order.id}/return/${payment}` : `/orders/${order.id}?declined`, 303);
});

// The return page spares the customer the wait for the webhook. `settle` asks Stripe, and never takes the browser's word for a payment.
app.get(`/orders/:order{${UUID}}/return/:payment{pi_\\w+}`, async (c) => {
  const order = await ownOrder(c);
  await cards.settle(c.req.param("payment"));
  return c.redirect(`/orders/${order.id}`, 303);
});

// The units stay held while the customer changes the basket.
app.post(`/orders/:order{${UUID}}/change`, async (c) => {
  const order = await ownOrder(c);
  if (order.state === "paid") return c.redirect(`/orders/${order.id}`, 303);
  saveBasket(c, new Map(order.lines.map(({ sku, quantity }) => [sku, quantity])));
  saveChangedOrder(c, order.id);
  return c.redirect("/basket", 303);
});

app.post(`/orders/:order{${UUID}}/cancel`, async (c) => {
  const order = await ownOrder(c);
  await shop.release(order);
  return c.redirect(`/orders/${order.id}`, 303);
});

// A real shop lets only its staff refund.
app.post(`/orders/:order{${UUID}}/refunds/:refund{${UUID}}`, async (c) => {
  const order = await ownOrder(c);
  const unshipped = (await field(c, "kind", /^(cancel|return)$/)) === "cancel";
  const line = Number(await field(c, "line", /^\d{1,4}$/));
  // The webhook of a dispute or a dashboard refund may be late.
  if (order.reference) await cards.settle(order.reference);
  await shop.refund(order.ref, c.req.param("refund"), line, unshipped);
  return c.redirect(`/orders/${order.id}`, 303);
});

// A real shop shows this list only to its staff.
app.get("/matters", (c) => c.json(cards.matters()));

app.onError(async (error, c) => {
  if (error instanceof HTTPException) return c.html(pages.problem(error.message || "The request was refused."), error.status);
  if (error instanceof Refused) {
    const { status } = error.problem;
    if (status === 400 || status === 404 || status === 409) return c.html(pages.refusal(error), status);
  }
  console.error(error);
  if (isRefusedByStripe(error)) return c.html(pages.problem(`Stripe refuses the payment: ${error.message}`), 400);
  const { StripeAPIError, StripeConnectionError, StripeRateLimitError } = Stripe.errors;
  const isTemporary = [OutcomeUnknown, Unavailable, StripeAPIError, StripeConnectionError, StripeRateLimitError].some((kind) => error instanceof kind);
  if (isTemporary) return c.html(pages.tryAgain(c.req.method === "POST" ? await c.req.parseBody() : null), 503);
  return c.html(pages.problem("The shop has a fault. Its log has the cause."), 500);
});
