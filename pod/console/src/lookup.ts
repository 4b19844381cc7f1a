// One order, user, item or request.

import { byId, capitalize, count, make, onSubmit, sentence, terms } from "./dom";
import { isolate } from "./text";
import { request } from "./server";
import type { Found, Trace } from "./types";

const list = (lines: string[]) => make("ol", "", ...lines.map((line) => make("li", "", line)));

/** An item's counts, as the API names them. */
const COUNTS = ["available", "reserved", "held", "committed", "on_hand"];

const label = (name: string) => sentence(name.replace("_", " "));

/** One line of counts for the item, and one for each of its locations if any has a name. */
function units(total: Record<string, string>, locations: Record<string, string>[]) {
  const counts = (of: Record<string, string>) => make("dl", "", ...terms(COUNTS.map((name) => [label(name), BigInt(of[name] ?? 0).toLocaleString("en")])));
  const place = (name: string, of: Record<string, string>) => make("div", "units", make("h4", "", name), counts(of));
  const each = locations.map((at) => place(at.location ? `At ${isolate(at.location)}` : "At the unnamed location", at));
  return [place("In total", total), ...(each.length > 1 ? each : [])];
}

function entity(kind: string, { state, locations, problem, located }: Found) {
  const others = Object.entries(state).filter(([name]) => !(locations && COUNTS.includes(name)));
  const facts = others.map(([name, value]): [string, string] => [label(name), value || "none"]);
  if (located) {
    const pods = located.replicas.toSorted((a, b) => a - b).map((pod) => `pod ${pod}${pod === located.leader ? " (leads)" : ""}`);
    facts.push(["Shard", located.shard], ["Replicas", pods.join(", ")]);
  }
  const parts: HTMLElement[] = [make("p", "", capitalize(problem ?? "")), ...(locations ? units(state, locations) : []), make("dl", "", ...terms(facts))];
  if (!located?.history.length) return parts;
  const ofOrder = "ref" in state ? "The customer's statement has every step of the order." : "The last checkout stands for all edits before it.";
  const note = kind === "order"
    ? ofOrder
    : "The latest commands that its shard still has in memory. Those that were refused or repeated are among them.";
  return [...parts, make("h3", "", "History"), make("p", "muted", note), list(located.history)];
}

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

/** Counts the lookups, so that a slow answer does not replace a later one. */
let asked = 0;

/** `customer` is empty unless `id` is the shop's own id of an order. */
async function lookUp(kind: string, id: string, customer: string) {
  const own = ++asked;
  const query = customer && `?${new URLSearchParams({ customer })}`;
  const parts = await request(`${kind === "request" ? "traces" : `lookup/${kind}`}/${encodeURIComponent(id)}${query}`)
    .then(async (answer) => (kind === "request" ? trace(await answer.json()) : entity(kind, await answer.json())))
    .catch((error: Error) => [make("p", "", error.message)]);
  const title = `${sentence(kind)} ${isolate(id)}${customer && ` of customer ${isolate(customer)}`}`;
  if (own === asked) byId("found").replaceChildren(make("h3", "", title), ...parts);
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
