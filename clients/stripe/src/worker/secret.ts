import { createHash, createHmac, timingSafeEqual } from "node:crypto";

const digestOf = (text: string) => createHash("sha256").update(text).digest();

/** Takes the same time however much of `given` is right. */
export const isSecret = (given: string, secret: string): boolean => timingSafeEqual(digestOf(given), digestOf(secret));

/** A token that only somebody with the secret can make for this text. */
export const sign = (text: string, secret: string): string => createHmac("sha256", secret).update(text).digest("hex");
