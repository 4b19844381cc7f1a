// Starts the shop: its pages, Stripe's webhook and the background job of kassa-stripe.

import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import * as pages from "./pages.js";
import { cards } from "./payments.js";
import { app } from "./routes.js";

await cards.verify();

// The webhook comes first, so that the cookies and checks for forms do not apply to it.
const site = new Hono().post("/webhook", (c) => cards.handleWebhook(c.req.raw)).route("/", app);
site.notFound((c) => c.html(pages.problem("This page does not exist."), 404));

const server = serve({ fetch: site.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) });
await once(server, "listening");
export const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
console.log(`The shop is open at ${url}`);

void cards.run();
