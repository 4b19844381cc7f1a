// What the pod tells the page: the cluster level, and the addresses of the shop's own pages.

import { make } from "../dom";
import { kassa } from "./api";

interface Settings {
  level: number;
  links: { order?: string | null; customer?: string | null };
}

let settings: Settings = { level: 3, links: {} };

/** Level 4 has corrections, names of items, an order's `if_version`, and the filters `order` and `sku`. */
export const hasLevel4 = () => settings.level >= 4;

/** At level 5, a shipment whose tracking number is empty can get a real one. */
export const hasLevel5 = () => settings.level >= 5;

/** Level 7 has invoices, payments and failed refunds. */
export const hasLevel7 = () => settings.level >= 7;

/** Lets a form or a list say that it needs level 7, before the user fills anything in. */
export async function requireLevel7(): Promise<void> {
  await learnSettings();
  if (!hasLevel7())
    throw new Error(`This needs cluster level 7, and the cluster is at level ${settings.level}. Ask the person who runs kassa to upgrade it.`);
}

/** Asks again for each view until the cluster is upgraded. */
export async function learnSettings() {
  if (hasLevel7()) return;
  settings = await kassa().request<Settings>("GET", "/office/settings");
}

/** A link to the shop's own page for an order or a customer, if there is one. */
export function shopLink(kind: keyof Settings["links"], id: string) {
  const template = settings.links[kind];
  // A browser resolves these two ids even if they are encoded, and would open another page.
  if (!template || id === "." || id === "..") return null;
  const href = template.replaceAll("{id}", encodeURIComponent(id));
  return Object.assign(make("a", "external", `Open ${kind} in the shop`), { href, target: "_blank", rel: "noreferrer" });
}
