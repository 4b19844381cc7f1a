import { Kassa } from "kassa-client/exact";

const { KASSA_URL = "http://127.0.0.1:7900", KASSA_TOKEN } = process.env;

/** A customer is waiting, so the client gives up early, and the page then offers to try again. */
export const kassa = new Kassa({ url: KASSA_URL, token: KASSA_TOKEN, retryMs: 8000 });
