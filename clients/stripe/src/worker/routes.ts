// The worker's HTTP interface.

import { Hono } from "hono";
import type { KassaStripe } from "../kassa-stripe.js";
import { MATTER_KINDS } from "../settle/matters.js";
import { messageOf } from "../text.js";
import { isSecret } from "./secret.js";
import { staffRoutes } from "./staff.js";

const IGNORED =
  "Stripe does not know this payment, it has no metadata.kassa_order, it is another cluster's, or its order's metadata does not match KASSA_STRIPE_ORDERS.";

export function routes(cards: KassaStripe, secret: string): Hono {
  const app = new Hono();
  app.post("/webhook", (c) => cards.handleWebhook(c.req.raw));
  app.get("/healthz", (c) => {
    const { failing } = cards.health();
    return failing.length === 0 ? c.text("ok\n") : c.text(`cannot ${failing.join(", or ")}\n`, 503);
  });
  app.get("/metrics", (c) => c.text(metricsOf(cards), 200, { "Content-Type": "text/plain; version=0.0.4" }));
  // A relative address also works below a proxy's prefix.
  app.get("/staff", (c) => c.redirect("staff/"));
  app.route("/staff/", staffRoutes(cards, secret));

  // The routes below need the secret.
  app.use(async (c, next) => {
    const given = c.req.header("Authorization")?.match(/^Bearer +(.+)$/i)?.[1] ?? "";
    if (isSecret(given, secret)) return next();
    return c.json({ error: "Send KASSA_STRIPE_SECRET as `Authorization: Bearer SECRET`." }, 401, {
      "WWW-Authenticate": "Bearer",
    });
  });
  app.post("/payments/:id/settle", async (c) => {
    const settlement = await cards.settle(c.req.param("id"));
    return settlement.outcome === "ignored" ? c.json({ ...settlement, error: IGNORED }, 404) : c.json(settlement);
  });
  app.get("/matters", (c) => c.json({ data: cards.matters() }));
  app.post("/matters/:id/dismiss", (c) =>
    cards.dismiss(c.req.param("id")) ? c.body(null, 204) : c.json({ error: "The list has no such matter." }, 404),
  );

  app.notFound((c) => c.json({ error: "The worker has no such route." }, 404));
  app.onError((error, c) => c.json({ error: `Try again: ${messageOf(error)}` }, 503));
  return app;
}

function metricsOf(cards: KassaStripe): string {
  const [matters, { failing, unsettled, backlog, refusedWebhooks }] = [cards.matters(), cards.health()];
  const metric = (name: string, help: string, samples: [labels: string, value: number][]) => [
    `# HELP kassa_stripe_${name} ${help}\n# TYPE kassa_stripe_${name} ${name.endsWith("_total") ? "counter" : "gauge"}\n`,
    ...samples.map(([labels, value]) => `kassa_stripe_${name}${labels} ${value}\n`),
  ];
  const countOf = (kind: string) => matters.filter((matter) => matter.kind === kind).length;
  return [
    ...metric(
      "open_matters",
      "Matters that need a person",
      MATTER_KINDS.map((kind) => [`{kind="${kind}"}`, countOf(kind)]),
    ),
    ...metric("unsettled", "Orders and payments that wait to be settled", [["", unsettled]]),
    ...metric("backlog", "Unsettled orders and payments that wait only for their turn", [["", backlog]]),
    ...metric(
      "refused_webhooks_total",
      "Webhooks that were answered with an error",
      Object.entries(refusedWebhooks).map(([reason, count]) => [`{reason="${reason}"}`, count]),
    ),
    ...metric("failing_tasks", "Tasks of the job whose last try has failed", [["", failing.length]]),
  ].join("");
}
