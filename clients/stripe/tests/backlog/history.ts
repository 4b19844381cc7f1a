// A shop with a long history. The stand-in is too slow for thousands of payments, so a small mock answers for Stripe.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { Kassa, Order } from "kassa-client/exact";

const ORDERS_PER_REQUEST = 500;

/** Paid orders of €8, each with the id of a payment as its `reference`. */
export async function sell(kassa: Kassa, count: number, channel: string): Promise<Order[]> {
  const orders: Order[] = [];
  const lines = [{ sku: "fee", quantity: 1, unit_price: "8", stock: false }];
  const terms = { id: "1", lines, currency: "EUR", payment: "external", metadata: { channel } } as const;
  while (orders.length < count) {
    const length = Math.min(ORDERS_PER_REQUEST, count - orders.length);
    const customers = Array.from({ length }, () => randomUUID().replaceAll("-", ""));
    const { done, refused } = await kassa.placeOrders(
      customers.map((it) => ({ ...terms, customer: it, reference: `pi_${it}` })),
    );
    assert.deepEqual(refused, []);
    orders.push(...done);
  }
  return orders;
}

type Call = { method: string; url: URL };

/** Knows the payments of the orders that are given to `charge`, with an event for each. */
export class MockStripe {
  /** The payment of each refund that was made, in order. */
  readonly refunded: string[] = [];
  /** The payments that were asked for, in the order of their first reading. */
  readonly read = new Set<string>();
  /** Runs before each answer. If it throws, the answer is a 500. */
  beforeAnswer: (call: Call) => unknown = () => {};
  readonly #payments = new Map<string, { payment: object; refunds: object[] }>();
  /** Newest first. */
  readonly #events: { id: string; created: number; type: string; data: object }[] = [];
  readonly #server = createServer(async (request, response) => {
    const call = { method: request.method!, url: new URL(request.url!, "http://127.0.0.1") };
    try {
      const form = new URLSearchParams(await text(request));
      await this.beforeAnswer(call);
      const answer = this.#answer(call, form);
      const unknown = { error: { type: "invalid_request_error", message: "No such object." } };
      response.writeHead(answer ? 200 : 404).end(JSON.stringify(answer ?? unknown));
    } catch {
      response.writeHead(500, { "Stripe-Should-Retry": "false" }).end('{ "error": { "type": "api_error" } }');
    }
  });

  /** Returns the URL. */
  async start(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  charge(orders: Order[]): void {
    for (const { ref, reference, created_at } of orders) {
      const [id, created] = [reference!, Math.floor(Date.parse(created_at) / 1000)];
      const money = { amount: 800, amount_received: 800, currency: "eur", status: "succeeded" };
      const payment = { id, object: "payment_intent", created, ...money, metadata: { kassa_order: ref } };
      this.#payments.set(id, { payment, refunds: [] });
      this.#events.unshift({ id: `evt_${id}`, created, type: "payment_intent.succeeded", data: { object: payment } });
    }
  }

  #answer({ method, url: { pathname, searchParams: query } }: Call, form: URLSearchParams): object | undefined {
    const [, , resource, id] = pathname.split("/");
    if (resource === "payment_intents" && id) {
      this.read.add(id);
      return this.#payments.get(id)?.payment;
    }
    if (resource === "events") return this.#listEvents(query);
    if (resource === "refunds" && method === "POST") return this.#refund(form);
    const refunds = resource === "refunds" && this.#payments.get(query.get("payment_intent") ?? "")?.refunds;
    return { object: "list", has_more: false, data: refunds || [] };
  }

  #listEvents(query: URLSearchParams): object {
    const events = this.#events.filter(({ created }) => created >= Number(query.get("created[gte]")));
    const start = events.findIndex(({ id }) => id === query.get("starting_after")) + 1;
    const end = start + Number(query.get("limit"));
    return { object: "list", has_more: end < events.length, data: events.slice(start, end) };
  }

  #refund(form: URLSearchParams): object {
    const payment_intent = form.get("payment_intent")!;
    const refund = {
      id: `re_${this.refunded.push(payment_intent)}`,
      object: "refund",
      payment_intent,
      amount: Number(form.get("amount")),
      currency: "eur",
      status: "succeeded",
      created: Math.floor(Date.now() / 1000),
      metadata: { kassa_refund: form.get("metadata[kassa_refund]") },
    };
    this.#payments.get(payment_intent)!.refunds.push(refund);
    return refund;
  }
}
