import * as standard from "standardwebhooks";
import { brand } from "./brand.js";
import { tagOf } from "./encoding.js";
import type { Event } from "./generated/types.js";

/** The request was not signed with any of the secrets, or not within the last five minutes. */
export class WebhookVerificationError extends standard.WebhookVerificationError {
  static {
    brand(WebhookVerificationError, "WebhookVerificationError");
  }

  constructor(message: string) {
    super(message);
    // The base class sets its own prototype.
    Object.setPrototypeOf(this, new.target.prototype);
  }
}

/**
 * Returns the event that `kassa webhooks` has posted. `body` must be the bytes or the text as received, not parsed JSON.
 * During a rotation, `secret` has several secrets: as a list, or separated by white space.
 *
 * @throws `WebhookVerificationError` unless the body was signed with one of the secrets within five minutes.
 */
export function verifyWebhook(
  body: string | Uint8Array | ArrayBuffer,
  headers: Headers | Record<string, string | string[] | undefined>,
  secret: string | readonly string[],
): Event {
  const payload = tagOf(body) === "ArrayBuffer" ? new Uint8Array(body as ArrayBuffer) : (body as string | Uint8Array);
  const pairs = Symbol.iterator in headers ? [...headers] : Object.entries(headers);
  const fields = Object.fromEntries(pairs.map(([name, value]) => [name, String(value ?? "")]));
  let reason = "";
  for (const verifier of verifiersOf(secret)) {
    try {
      return verifier.verify(payload, fields) as Event;
    } catch (error) {
      if (!(error instanceof standard.WebhookVerificationError)) throw error;
      reason = error.message;
    }
  }
  throw new WebhookVerificationError(reason);
}

/** Reads the secrets as `kassa webhooks` does. No error quotes a secret. */
function verifiersOf(secrets: string | readonly string[]): standard.Webhook[] {
  // An unset variable may stand for the second secret, outside of a rotation.
  const words = [secrets].flat().join(" ").match(/\S+/g);
  if (!words) throw new TypeError("there is no secret");
  return words.map((word, index) => {
    const base64 = word.replace(/^whsec_|=+$/g, "");
    try {
      return new standard.Webhook(base64.padEnd(Math.ceil(base64.length / 4) * 4, "="));
    } catch {
      throw new TypeError(`secret ${index + 1} is not base64 after whsec_`);
    }
  });
}
