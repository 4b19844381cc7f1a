// The form that looks up one order, cart, customer, item or request.

import type { Entry, Order, Page } from "kassa-client";
import { byId, count, make, onSubmit, sentence } from "./dom";
import { entity, list } from "./found";
import { get, isOutage, retryLater } from "./server";
import { laterEntries } from "./shared/history";
import { isolate } from "./text";
import type { Found, Trace } from "./types";

function trace({ request, steps }: Trace) {
  const began = steps[0]?.at_us ?? 0;
  const lines = steps.map(({ at_us, pod, what }) => `${count((at_us - began) / 1000)} ms: pod ${pod} ${what}`);
  return [make("p", "", request ? `${request.method} ${request.path}: ${request.status}` : ""), list(lines)];
}

const kindInput = byId<HTMLSelectElement>("lookup-kind");
const idInput = byId<HTMLInputElement>("lookup-id");
const customerInput = byId<HTMLInputElement>("lookup-customer");

function fitForm() {
  customerInput.hidden = kindInput.value !== "order";
  idInput.placeholder = customerInput.hidden ? "id" : "id or ref";
}

const readEntries = (order: Order) =>
  laterEntries(order, (paging) => get<Page<Entry>>(`v1/customers/${encodeURIComponent(order.customer)}/entries`, paging));

/** Counts the lookups, so that a slow answer does not replace a later one. */
let asked = 0;

/** `customer` is needed only if `id` is the shop's own id of an order. */
async function lookUp(kind: string, id: string, customer: string) {
  const own = ++asked;
  const title = `${kind === "user" ? "Customer" : sentence(kind)} ${isolate(id)}${customer && ` of customer ${isolate(customer)}`}`;
  const retry = () => own === asked && lookUp(kind, id, customer);
  const read = async () => {
    if (kind === "request") return [make("h3", "", title), ...trace(await get(`traces/${encodeURIComponent(id)}`))];
    const found = await get<Found>(`lookup/${kind}/${encodeURIComponent(id)}`, { customer });
    // An order is worth showing even if its customer's statement cannot be read.
    const entries = found.order ? await readEntries(found.order).catch((error: Error) => error) : [];
    // The pod answers during an outage too, since it can still tell where the shard is.
    if (found.is_outage || isOutage(entries)) retryLater(retry);
    return entity("paid" in found.state ? `Cart ${isolate(id)}` : title, found, entries);
  };
  const parts = await read().catch((error: Error) => {
    if (isOutage(error)) retryLater(retry);
    return [make("h3", "", title), make("p", "", error.message)];
  });
  if (own === asked) byId("found").replaceChildren(...parts);
}

/** Fills in the form, and shows the order. A cart has no `customer`. */
export async function openOrder(id: string, customer = "") {
  [kindInput.value, idInput.value, customerInput.value] = ["order", id, customer];
  fitForm();
  byId("lookup-show").focus();
  await lookUp("order", id, customer);
  byId("found").scrollIntoView({ block: "nearest" });
}

kindInput.addEventListener("change", fitForm);
fitForm();
onSubmit("lookup", () => lookUp(kindInput.value, idInput.value.trim(), customerInput.hidden ? "" : customerInput.value.trim()));
