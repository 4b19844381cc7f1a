// The number of pods, and the progress of the moves that a change of it begins.

import { byId, capitalize, make, onSubmit, say, sentence } from "./dom";
import { QuantityField } from "./quantity-field";
import { confirmAndPost } from "./server";
import type { Overview } from "./types";

/** kassa's limit for any cluster. */
const PODS_MAX = 64;

const field = new QuantityField(1, PODS_MAX, byId("scale-pods"));
// Not in index.html, which may come from another release during a rolling upgrade.
const refusal = Object.assign(make("p", "warn"), { id: "scale-refusal", role: "status" });
byId("moves").before(refusal);

let latest: Overview | undefined;
let mostToMove = 0;
/** What `refusal` says. It goes once its reason no longer holds. */
let refused: { pods: number; why?: string } | undefined;

export function showScale(overview: Overview) {
  const { wanted, left_to_move, moves } = overview;
  // Zero means that no pod has answered yet.
  if (wanted && wanted !== latest?.wanted) field.value = wanted;
  latest = overview;
  if (refused && whyNot(refused.pods) !== refused.why) say(refusal, "");
  mostToMove = left_to_move && Math.max(mostToMove, left_to_move);
  byId("moves").hidden = !left_to_move;
  say(byId("moves-text"), `The data moves to ${wanted} pods. Replicas left to move: ${left_to_move}.`);
  say(byId("moves-now"), moves.map(({ shard, from, to }) => `${shard}: pod ${from} → ${to}`).join(", "));
  byId<HTMLProgressElement>("moves-done").value = 1 - left_to_move / (mostToMove || 1);
}

/** Why the cluster cannot change to this number of pods, if so. */
function whyNot(pods: number) {
  if (!latest?.pods.some(({ figures }) => figures)) return "No pod answers, so the number cannot change now.";
  const { wanted, pods_min, pods_max, why_not_scaled, why_not_larger } = latest;
  if (pods === wanted) return `The number of pods is ${pods} already.`;
  if (pods > wanted && why_not_larger) return why_not_larger;
  if (why_not_scaled) return `${capitalize(why_not_scaled)}.`;
  if (pods_min && pods < pods_min) return `The cluster needs at least ${pods_min} pods, one for each copy of a shard.`;
  if (pods_max && pods > pods_max)
    return `This cluster can have at most ${pods_max} pods, as many as have an address in \`peers\`.`;
}

field.control.addEventListener("input", () => say(refusal, ""));
onSubmit("scale", () => {
  const pods = field.value;
  const why = whyNot(pods);
  refused = { pods, why };
  say(refusal, why ? sentence(`Nothing was changed. ${why}`) : "");
  if (why) return;
  const consequence = "The data moves while customers buy. You can choose another number at any time.";
  confirmAndPost(
    `Change from ${latest?.wanted} to ${pods} pods?`,
    consequence,
    `scale/${pods}`,
    `${pods} pods are to hold the data.`,
  );
});
