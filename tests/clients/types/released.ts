// Only compiled, never run. `./released` holds the declarations of a release, without their private members.

import * as today from "kassa-client";
import * as todayTesting from "kassa-client/testing";
import * as todayWebhooks from "kassa-client/webhooks";
import type * as released from "./released/index.js";
import type * as releasedTesting from "./released/testing.js";
import type * as releasedWebhooks from "./released/webhooks.js";

export const main: typeof released = today;
export const webhooks: typeof releasedWebhooks = todayWebhooks;
export const testing: typeof releasedTesting = todayTesting;

/** The compiler lets a method narrow its parameters, so they are compared by themselves. */
export type Arguments<T> = { [Name in keyof T]: T[Name] extends (...args: infer All) => unknown ? All : never };
export const methods = (all: Arguments<released.Kassa>): Pick<Arguments<today.Kassa>, keyof released.Kassa> => all;

/** A later release may add fields. Every field that was released must still take all its released values. */
export type WithLaterFields<T> = [T] extends [
  string | number | boolean | null | undefined | ((...args: never) => unknown),
]
  ? T
  : { [Name in keyof T]?: WithLaterFields<T[Name]> };
