// The shop's routes. The id of an order, payment or refund is made with the page and is part of the form's address.
// So a double click, or a form that is sent again, repeats the same request.

import { readFileSync } from "node:fs";
import { stringify } from "node:querystring";
import { serve } from "@hono/node-server";
import { Hono, type Context } from "hono";
import { bodyLimit } from "hono/body-limit";
import { csrf } from "hono/csrf";
import { HTTPException } from "hono/http-exception";
import { decodeBasket, identifyCustomer, readBasket, saveBasket, UUID } from "./cookies.js";
import { OutcomeUnknown, Refused } from "./kassa.js";
import * as pages from "./pages.js";
import * as provider from "./provider.js";
import * as shop from "./shop.js";

const STYLE = readFileSync("style.css", "utf8");
const FORM_BYTES_MAX = 16 * 1024;

const app = new Hono<{ Variables: { customer: string } }>();

async function field(c: Context, name: string, pattern = /./): Promise<string> {
  const value = (await c.req.parseBody())[name];
  if (typeof value === "string" && pattern.test(value)) return value;
  throw new HTTPException(400, { message: `The form's field "${name}" is missing or wrong.` });
}

/** Looks below the visitor's own customer id, so that nobody reaches the order of another. */
const ownOrder = (c: Context) => shop.getOrder(c.get("customer"), c.req.param("order")!);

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
  return c.html(pages.basket(items.map((item) => ({ ...item, quantity: basket.get(item.sku)! }))));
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

app.get(`/orders/:order{${UUID}}`, async (c) => c.html(pages.order(await ownOrder(c))));

app.post(`/orders/:order{${UUID}}`, async (c) => {
  // The lines come from the form and not from the cookie, because a repeat must have the same body.
  const basket = decodeBasket(await field(c, "basket"));
  const order = await shop.hold(c.get("customer"), c.req.param("order"), basket, await field(c, "total"));
  saveBasket(c, new Map());
  // A repeat shows the order as it is now, which may no longer be held.
  return c.redirect(order.state === "held" ? `/provider/${order.id}` : `/orders/${order.id}`, 303);
});

app.post(`/orders/:order{${UUID}}/cancel`, async (c) => {
  const order = await ownOrder(c);
  await shop.cancel(order);
  return c.redirect(`/orders/${order.id}`, 303);
});

// A real shop lets only its staff refund.
app.post(`/orders/:order{${UUID}}/refunds/:refund{${UUID}}`, async (c) => {
  const order = await ownOrder(c);
  await shop.refund(order.ref, c.req.param("refund"), Number(await field(c, "line", /^\d{1,4}$/)));
  return c.redirect(`/orders/${order.id}`, 303);
});

// These two routes play the card provider. A real provider has its own page, and calls the shop's server.
// Check that call's signature and amount, and never take a browser's word for a payment.
app.get(`/provider/:order{${UUID}}`, async (c) => c.html(pages.provider(await ownOrder(c), c.req.query("declined") !== undefined)));

app.post(`/provider/:order{${UUID}}/:payment{${UUID}}`, async (c) => {
  const order = await ownOrder(c);
  const decision = await field(c, "decision", /^(accept|decline|silence)$/);
  if (provider.isCancelled(order.ref)) return c.html(pages.problem("This payment was cancelled. Your card was not charged."), 409);
  // The customer may try another card, so the shop keeps the hold.
  if (decision === "decline") return c.redirect(`/provider/${order.id}?declined`, 303);
  if (decision === "accept" && !(await shop.handleAccepted(order, c.req.param("payment")))) {
    return c.html(pages.problem("The order no longer waited for a payment, so your card was refunded."), 409);
  }
  return c.redirect(`/orders/${order.id}`, 303);
});

app.notFound((c) => c.html(pages.problem("This page does not exist."), 404));

app.onError(async (error, c) => {
  if (error instanceof HTTPException) return c.html(pages.problem(error.message || "The request was refused."), error.status);
  if (error instanceof Refused) {
    const { status } = error.problem;
    if (status === 400 || status === 404 || status === 409) return c.html(pages.refusal(error), status);
  }
  console.error(error);
  if (error instanceof OutcomeUnknown) return c.html(pages.tryAgain(c.req.method === "POST" ? await c.req.parseBody() : null), 503);
  return c.html(pages.problem("The shop has a fault. Its log has the cause."), 500);
});

serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) => {
  console.log(`The shop is open at http://127.0.0.1:${port}`);
});
