// The addresses of kassa, and of the views behind #/. Unlike a path of /v1, a view's address can hold any id, even "..".

import { queryString } from "kassa-client/transport";

/** Keeps the path prefix that a proxy may have put before /office. */
export const ROOT = `${location.origin}${location.pathname.replace(/[^/]*\/?$/, "")}`;
export const BASE = `${ROOT}v1/`;

/** The view's address has lost or gained characters, as in an email. */
export class DamagedLink extends Error {}

export function decodeId(encoded: string) {
  try {
    const id = decodeURIComponent(encoded);
    if (id !== "." && id !== "..") return id;
  } catch {}
  throw new DamagedLink();
}

export const orderPath = (ref: string) => `orders/${encodeURIComponent(ref)}`;
export const slipPath = (ref: string) => `slips/${encodeURIComponent(ref)}`;
export const nextParcelPath = (ref: string) => `parcel-after/${encodeURIComponent(ref)}`;
export const itemPath = (sku: string) => `items/${encodeURIComponent(sku)}`;
/** An item's page at one location. The address keeps the empty id of the unnamed location. */
export const addressAt = (sku: string, location: string): string => `#/${itemPath(sku)}${queryString({ location })}`;
export const customerPath = (id: string) => `customers/${encodeURIComponent(id)}`;
