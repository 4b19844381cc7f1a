// A card for each pod. Cards are changed in place, so that the keyboard's focus stays.

import { byId, bytes, count, make, say, terms } from "./dom";
import { confirmAndPost, post } from "./server";
import type { Figures, Overview, Pod, Trial } from "./types";

const FAULTS = [
  ["kill", "Kill", "is killed."],
  ["pause", "Pause", "is paused for 10 s."],
  ["cut", "Cut off", "is cut off from the other pods for 10 s."],
  ["slow", "Slow down", "has a slow disk for 10 s."],
] as const;
const TONES: Record<string, string> = { ready: "good", down: "bad", "cut off": "bad", "empty disk": "bad" };

export const afterKill = ({ restarts }: Trial) => (restarts ? "starts again in 10 s" : "stays down, because of --no-restart");

function button(label: string, pod: number, act: () => void) {
  const element = make("button", "", label, make("span", "unseen", ` pod ${pod}`));
  element.addEventListener("click", () => element.ariaDisabled !== "true" && act());
  return element;
}

function facts(figures: Figures | null): [string, string][] {
  const show = (value: number | null | undefined, as: (value: number) => string) => (value == null ? "–" : as(value));
  const leads = figures?.shards.filter(([, role]) => role === "leads").length;
  return [
    ["Leads", show(leads, (led) => `${led} of ${figures?.shards.length}`)],
    ["Lag", show(figures?.lag, (lag) => `${count(lag)} ${lag === 1 ? "entry" : "entries"}`)],
    ["Memory", show(figures?.memory_bytes, bytes)],
    ["Data", show(figures?.disk.data_bytes || null, bytes)],
    ["Disk free", show(figures?.disk.free_bytes, bytes)],
    ["Sync", show(figures?.disk.sync_us, (us) => `${count(us / 1000)} ms`)],
    ["Build", figures?.build ?? "–"],
  ];
}

function card(pod: number) {
  const action = (label: string, question: string, consequence: string, path: string, done: string) =>
    button(label, pod, () => confirmAndPost(question, consequence, `${path}/${pod}`, `Pod ${pod} ${done}`));
  const drain = action("Move leaders off", `Move the leaders off pod ${pod}?`,
    "It keeps its data and its vote. This lasts until you undo it, or the pod starts again.", "drain", "gives its leaders away.");
  const undrain = action("Bring leaders back", `Let pod ${pod} lead again?`,
    "It takes its shards back within some seconds.", "undrain", "takes its leaders back.");
  const replace = action("Replace disk", `Replace the disk of pod ${pod}?`,
    "The other pods refill it, and its old disk is void for good. If that disk is only not mounted, mount it instead.", "replace", "is being refilled.");
  let latest: Trial | null = null;
  const faults = FAULTS.map(([fault, label, done]) =>
    button(label, pod, () => post(`try/${fault}/${pod}`, `Pod ${pod} ${done}${fault === "kill" ? ` It ${afterKill(latest!)}.` : ""}`)));
  const [badge, shards, list, faultRow] = [make("span"), make("div", "shards"), make("dl"), make("div", "faults", ...faults)];
  const head = make("div", "row", make("h3", "", `Pod ${pod}`, " ", badge), drain, undrain, replace);
  const element = make("article", "", head, shards, list, faultRow);
  element.ariaLabel = `Pod ${pod}`;
  shards.ariaHidden = "true";

  function show({ state, figures }: Pod, trial: Trial | null) {
    latest = trial;
    const tone = TONES[state] ?? "warn";
    [element.className, badge.className] = [`card ${tone}`, `badge ${tone}`];
    say(badge, state);
    shards.replaceChildren(...(figures?.shards ?? []).map(([name, role]) => Object.assign(make("i", role), { title: `${name}: ${role}` })));
    list.replaceChildren(...terms(facts(figures)));
    [drain.hidden, undrain.hidden, replace.hidden] = [figures?.drained !== false, !figures?.drained, state !== "empty disk"];
    faultRow.hidden = !trial;
    for (const fault of faults) fault.ariaDisabled = String(!figures || pod in (trial?.faults ?? {}));
  }
  return { element, show };
}

const cards = new Map<number, ReturnType<typeof card>>();

export function showPods({ pods }: Overview, trial: Trial | null) {
  const place = byId("pods");
  const elements = pods.map((pod) => {
    const known = cards.get(pod.pod) ?? card(pod.pod);
    cards.set(pod.pod, known);
    known.show(pod, trial);
    return known.element;
  });
  for (const { element } of cards.values()) if (!elements.includes(element)) element.remove();
  elements.forEach((element, at) => element.isConnected || place.insertBefore(element, place.children[at] ?? null));
}
