import * as wide from "../webhooks.js";
import type { Event } from "./types.js";

export { WebhookVerificationError } from "../webhooks.js";

/**
 * Returns the event that `kassa webhooks` has posted. `body` must be the bytes or the text as received, not parsed JSON.
 *
 * @throws `WebhookVerificationError` unless the body was signed with one of the secrets within five minutes.
 */
export const verifyWebhook = wide.verifyWebhook as (...args: Parameters<typeof wide.verifyWebhook>) => Event;
