// The addresses of kassa, and of the views behind #/. Unlike a path of /v1, a view's address can hold any id, even "..".

/** Keeps the path prefix that a proxy may have put before /office. */
export const ROOT = `${location.origin}${location.pathname.replace(/[^/]*\/?$/, "")}`;
export const BASE = `${ROOT}v1/`;

export const orderPath = (ref: string) => `orders/${encodeURIComponent(ref)}`;
export const slipPath = (ref: string) => `slips/${encodeURIComponent(ref)}`;
export const nextParcelPath = (ref: string) => `parcel-after/${encodeURIComponent(ref)}`;
export const itemPath = (sku: string) => `items/${encodeURIComponent(sku)}`;
export const customerPath = (id: string) => `customers/${encodeURIComponent(id)}`;
