// An item's named location. People write it as SKU/location, and the ledger percent-encodes both parts of that.

import type { Item } from "kassa-client";
import { Failure, get } from "./server";

export interface Place {
  sku: string;
  location: string;
}

export const placeName = ({ sku, location }: Place): string => `${sku}/${location}`;

export function placeOfAccount(id: string): Place {
  const [sku = "", location = ""] = id.split("/").map(decodeURIComponent);
  return { sku, location };
}

/** Both parts may have slashes and percent signs of their own. So of several readings, the one that exists is meant. */
export async function findPlace(typed: string): Promise<Place> {
  const readings = [...splitsOf(typed), ...asAccountId(typed)];
  const [first] = readings;
  if (!first) throw new Error("Write a location as SKU/location, such as MUG-1/berlin");
  if (readings.length === 1) return first;
  for (const place of readings) if (await exists(place)) return place;
  return first;
}

/** The last slash comes first. */
const splitsOf = (typed: string): Place[] =>
  [...typed.matchAll(/(?<=.)\/(?=.)/g)]
    .map(({ index }) => ({ sku: typed.slice(0, index), location: typed.slice(index + 1) }))
    .reverse();

/** An operator may paste the id of the account from the feed. */
function asAccountId(typed: string): Place[] {
  try {
    return /^[^/]+\/[^/]+$/.test(typed) && typed.includes("%") ? [placeOfAccount(typed)] : [];
  } catch {
    return [];
  }
}

async function exists({ sku, location }: Place): Promise<boolean> {
  try {
    return Object.hasOwn((await get<Item>(`v1/items/${encodeURIComponent(sku)}`)).locations, location);
  } catch (error) {
    if (error instanceof Failure && (error.code === "item_not_found" || error.code === "bad_id")) return false;
    throw error;
  }
}
