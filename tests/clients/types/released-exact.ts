// Like released.ts, for the entries under `exact`, which the releases have had since 0.5.0.

import * as today from "kassa-client/exact";
import * as todayTesting from "kassa-client/exact/testing";
import * as todayWebhooks from "kassa-client/exact/webhooks";
import type { Arguments } from "./check.js";
import type * as released from "./released/exact/index.js";
import type * as releasedTesting from "./released/exact/testing.js";
import type * as releasedWebhooks from "./released/exact/webhooks.js";

export const main: typeof released = today;
export const webhooks: typeof releasedWebhooks = todayWebhooks;
export const testing: typeof releasedTesting = todayTesting;
export const methods = (all: Arguments<released.Kassa>): Pick<Arguments<today.Kassa>, keyof released.Kassa> => all;
