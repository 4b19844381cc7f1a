// A card for each zone. Cards are changed in place, so that the keyboard's focus stays.

import { byId, make, say } from "./dom";
import { afterKill } from "./pods";
import { plainText } from "./text";
import { post } from "./server";
import type { Overview, Pod, Trial } from "./types";

function health(pods: Pod[], isCritical: boolean): [tone: string, state: string] {
  const running = pods.filter(({ figures }) => figures).length;
  if (running === 0) return ["bad", "down"];
  if (running < pods.length) return ["warn", "partly down"];
  return isCritical ? ["warn", "sales depend on it"] : ["good", "up"];
}

function card(zone: string) {
  const [badge, members, kill] = [make("span"), make("p", "muted"), make("button", "", "Kill zone", make("span", "unseen", ` ${zone}`))];
  const element = make("article", "", make("div", "row", make("h3", "", `Zone ${zone}`, " ", badge), kill), members);
  element.ariaLabel = plainText(`Zone ${zone}`);

  function show(pods: Pod[], isCritical: boolean, trial: Trial | null) {
    const [tone, state] = health(pods, isCritical);
    [element.className, badge.className] = [`card ${tone}`, `badge ${tone}`];
    say(badge, state);
    say(members, `${pods.length === 1 ? "Pod" : "Pods"} ${pods.map(({ pod }) => pod).join(", ")}`);
    const canKill = pods.every(({ pod, figures }) => figures && !trial?.faults[pod]);
    kill.hidden = !trial;
    kill.ariaDisabled = String(!canKill);
    kill.onclick = () => {
      if (canKill) for (const { pod } of pods) post(`try/kill/${pod}`, `Zone ${zone} is killed. Each of its pods ${afterKill(trial!)}.`);
    };
  }
  return { zone, element, show };
}

let cards: ReturnType<typeof card>[] = [];

export function showZones({ pods, zones, critical_zones }: Overview, trial: Trial | null) {
  const names = [...new Set(pods.flatMap(({ pod }) => zones[pod] ?? []))];
  if (names.length !== cards.length || cards.some(({ zone }) => !names.includes(zone))) {
    cards = names.map(card);
    byId("zones").replaceChildren(...cards.map(({ element }) => element));
  }
  byId("zones-section").hidden = !names.length;
  for (const { zone, show } of cards) show(pods.filter(({ pod }) => zones[pod] === zone), critical_zones.includes(zone), trial);
}
