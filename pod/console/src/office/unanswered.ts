// The unanswered writes of this tab and of the others. A write is stored with its id before the first attempt, and stays stored until
// kassa has carried it out or refused it, or the user discards it. Sign out ends those of all tabs, so it has to know of them.

import type {
  Item,
  ItemSettings,
  NewFailure,
  NewPayment,
  NewRefund,
  NewShipment,
  NewVoid,
  StockAdjustment,
  Tracking,
  WalletAdjustment,
} from "kassa-client";
import { BASE } from "./addresses";

const PENDING_KEY = `write to ${BASE}`;

export interface Write {
  id: string;
  method: "PUT" | "POST";
  path: string;
  body:
    | ItemSettings
    | NewFailure
    | NewPayment
    | NewRefund
    | NewShipment
    | NewVoid
    | StockAdjustment
    | Tracking
    | WalletAdjustment;
  /** The order, item or customer, which every message about the write names. */
  subject: string;
  /** The question that the user confirms, and its consequences. */
  question: string;
  effects: string[];
  /** The message after success. */
  done: string;
  /** A link that follows that message. */
  onward?: [text: string, path: string];
  /** After success, a tab that is still at the first address shows the second. */
  redirect?: [from: string, to: string];
  /** The units or the money that the confirmation has predicted for the adjusted account. */
  balance?: string;
  /** The write is not sent if this order has changed since the user saw it. */
  ifOrder?: { path: string; version: number };
  /** The user cannot send the write anyway if its order has changed. */
  keepsVersion?: boolean;
  /** The write is a count, which holds while its location has so many units on hand. */
  ifOnHand?: { path: string; location: string; units: number };
  /** The write replaces an item's `prices`, provided that they are still these. */
  ifPrices?: Item["prices"];
  /** Likewise for the `price` in the unnamed currency, which is `null` if the item has none. */
  ifPrice?: string | null;
  /** Likewise for the `name`, which is empty if the item has none. */
  ifName?: string;
}

export interface Pending extends Write {
  confirmedAtMs: number;
  /** Whether an attempt may have reached kassa. */
  wasSent: boolean;
}

/** `crypto.randomUUID` is missing on pages that come over plain HTTP. */
export const newId = () =>
  `office-${Array.from(crypto.getRandomValues(new Uint8Array(12)), (byte) => byte.toString(16).padStart(2, "0")).join("")}`;

export const pendingWrite = (): Pending | null => JSON.parse(sessionStorage.getItem(PENDING_KEY) ?? "null");

export const storeWrite = (write: Pending) => sessionStorage.setItem(PENDING_KEY, JSON.stringify(write));

export function beginWrite(write: Write) {
  storeWrite({ ...write, confirmedAtMs: Date.now(), wasSent: false });
  tellOtherTabs({ kind: "begun", write });
}

export function discardWrite() {
  const write = pendingWrite();
  sessionStorage.removeItem(PENDING_KEY);
  if (write) tellOtherTabs({ kind: "ended", id: write.id });
}

type Message = { kind: "ask" } | { kind: "begun"; write: Write } | { kind: "ended"; id: string };

const otherTabs = new BroadcastChannel(`writes to ${BASE}`);

const tellOtherTabs = (message: Message) => otherTabs.postMessage(message);

/** By their ids. The write of a tab that was closed stays here, since it stays unanswered. */
export const writesOfOtherTabs = new Map<string, Write>();

/** Joins the other tabs. */
export function shareWrites() {
  const tellOwn = (write = pendingWrite()) => write && tellOtherTabs({ kind: "begun", write });
  otherTabs.onmessage = ({ data: message }: MessageEvent<Message>) => {
    if (message.kind === "ask") tellOwn();
    if (message.kind === "begun") writesOfOtherTabs.set(message.write.id, message.write);
    if (message.kind === "ended") writesOfOtherTabs.delete(message.id);
  };
  tellOtherTabs({ kind: "ask" });
}
