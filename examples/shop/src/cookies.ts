// The browser keeps the basket and the customer's id, so the shop needs no database.

import { randomUUID } from "node:crypto";
import type { Context } from "hono";
import { getCookie, setCookie } from "hono/cookie";
import { HTTPException } from "hono/http-exception";
import type { Basket } from "./shop.js";

export const UUID = "[0-9a-f-]{36}";
const OPTIONS = { httpOnly: true, sameSite: "Lax", maxAge: 30 * 24 * 3600 } as const;
/** Browsers drop a cookie of more than 4 KiB, and kassa looks up 128 items at once. */
const BASKET_BYTES_MAX = 4000;
const BASKET_LINES_MAX = 128;

/** A real shop takes the id from its login. The prefix keeps a forged cookie away from the cluster's other customers. */
export function identifyCustomer(c: Context): string {
  const guest = getCookie(c, "guest")?.match(`^${UUID}$`)?.[0] ?? randomUUID();
  setCookie(c, "guest", guest, OPTIONS);
  return `guest-${guest}`;
}

export const encodeBasket = (basket: Basket) => `${new URLSearchParams([...basket].map(([sku, quantity]): [string, string] => [sku, `${quantity}`]))}`;

export function decodeBasket(text = ""): Basket {
  const lines = [...new URLSearchParams(text)].filter(([, quantity]) => /^[1-9]\d{0,5}$/.test(quantity));
  return new Map(lines.map(([sku, quantity]) => [sku, Number(quantity)]));
}

export const readBasket = (c: Context) => decodeBasket(getCookie(c, "basket"));

export function saveBasket(c: Context, basket: Basket): void {
  const text = encodeBasket(basket);
  if (basket.size > BASKET_LINES_MAX || encodeURIComponent(text).length > BASKET_BYTES_MAX) {
    throw new HTTPException(400, { message: "The basket is full. Buy or remove something first." });
  }
  setCookie(c, "basket", text, OPTIONS);
}

/** The id of the held order whose basket the customer last chose to change. */
export const readChangedOrder = (c: Context) => getCookie(c, "changed")?.match(`^${UUID}$`)?.[0];

export const saveChangedOrder = (c: Context, id: string) => setCookie(c, "changed", id, OPTIONS);
