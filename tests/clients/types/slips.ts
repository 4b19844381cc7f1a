// Only compiled, never run. Each `@ts-expect-error` marks a slip that the exact types must catch.

import * as wide from "kassa-client";
import { BulkInterrupted, type Event, isRefused, Kassa, type Problem, Refused } from "kassa-client/exact";
import { startKassa } from "kassa-client/exact/testing";
import { verifyWebhook } from "kassa-client/exact/webhooks";

const kassa = new Kassa({ url: "http://127.0.0.1:8000" });
declare function is<T>(value: T): void;

export async function slips(error: unknown) {
  // @ts-expect-error
  isRefused(error, "out_of_stok");
  const order = await kassa.getOrder("c", "1");
  // @ts-expect-error
  is(order.state === "payed");
  // @ts-expect-error
  is(order.fulfilment === "shiped");
  // @ts-expect-error
  for await (const found of kassa.findOrders()) is(found.state === "payed");
  // @ts-expect-error
  is((await (await startKassa()).client.placeOrders([])).refused[0].problem.code === "out_of_stok");
  // @ts-expect-error
  kassa.follow({ type: ["kassa.order.payed"] });
  // @ts-expect-error
  kassa.listEvents({ type: ["kassa.orders.*"] });
  // @ts-expect-error
  is(verifyWebhook("", {}, "").type === "order.paid");
  // @ts-expect-error
  kassa.refundOrder("c", "1", "r", { reason: "", to: "walet" });
  kassa.follow({ type: ["kassa.order.paid", "order.held", "kassa.stock.*", "order.refund*", "*"] });
}

export async function narrowing(error: unknown, problem: Problem, event: Event) {
  if (isRefused(error, "out_of_stock")) is<[string, number]>([error.problem.item_id, error.problem.held]);
  if (isRefused(error, "no_price", "not_for_sale")) is<string>(error.problem.item_id);
  if (error instanceof Refused && error.code === "order_replaced") is<string>(error.problem.replaced_by);
  if (problem.code === "bad_body") is<string>(problem.pointer);
  if (event.type === "kassa.order.refunded") is<string[]>([event.data.order.ref, event.data.refund]);
  // @ts-expect-error
  if (event.type === "kassa.stock.sold") is<string>(event.data.order.ref);
  for await (const { data } of kassa.follow()) is<Event[]>(data);
}

export async function sendingAgain(error: unknown) {
  if (error instanceof BulkInterrupted) await kassa.placeOrders(error.remaining);
  if (error instanceof wide.BulkInterrupted) await kassa.putItems(error.remaining);
}

export async function exactValuesFitTheMainEntry(error: Refused, event: Event) {
  is<[wide.Kassa, wide.Order, wide.Refused, wide.Event]>([kassa, await kassa.getOrder("c", "1"), error, event]);
}

export class OwnClient extends Kassa {
  override getItem(sku: string) {
    return super.getItem(sku.toUpperCase());
  }
}
