// Divides the parcels among several packers. An order's share follows from its ref alone, so the browsers agree without asking
// each other or the cluster, and a parcel stays in its share while the list changes.

import type { Order } from "kassa-client";
import { BASE } from "./addresses";

/** In local storage, so that a packing station keeps its share in new tabs and on the next day. */
const KEY = `share of parcels at ${BASE}`;
/** A page of the list is read for all packers, and then filtered. */
export const PACKERS_MAX = 20;
/** A prime far above `PACKERS_MAX`, so that the shares are even. */
const HASH_MODULUS = 1_000_003;

/** The share of packer 2 of 3, for example. Packers count from 1. */
export interface Share {
  packer: number;
  packers: number;
}

export const currentShare = (): Share => JSON.parse(localStorage.getItem(KEY) ?? "null") ?? { packer: 1, packers: 1 };

export function takeShare(share: Share): void {
  if (share.packers > 1) localStorage.setItem(KEY, JSON.stringify(share));
  else localStorage.removeItem(KEY);
}

/** Packers may have pages of different releases open, so this function must keep its results. */
export function isInShare({ ref }: Order, { packer, packers }: Share): boolean {
  const hash = [...ref].reduce((sum, character) => (sum * 131 + character.charCodeAt(0)) % HASH_MODULUS, 0);
  return hash % packers === packer - 1;
}
