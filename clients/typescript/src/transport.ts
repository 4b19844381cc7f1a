import { type Addresses, Call, checkToken } from "./call.js";
import type { Query } from "./encoding.js";
import { Merger } from "./merge.js";
import { type ClientOptions, optionsOf, type RequestOptions } from "./options.js";

export { path, queryString } from "./encoding.js";

/** What all calls of a client share. */
export class Transport {
  readonly #addresses: Addresses;
  readonly #options: ClientOptions;
  readonly #merger: Merger | undefined;

  constructor(options: ClientOptions) {
    this.#addresses = { urls: [options.url].flat().map(checkUrl), current: 0 };
    if (this.#addresses.urls.length === 0) throw new TypeError("url must have at least one address");
    checkToken(options.token);
    // The text "false" from an environment variable would turn merging on.
    if (typeof (options.merge ?? false) !== "boolean") throw new TypeError("merge must be true or false");
    this.#options = options;
    this.#merger = options.merge ? new Merger() : undefined;
  }

  /** Sends any request of `/v1`, with the same repeats and errors as the named methods. Ids in `path` must be encoded. */
  async request<T>(
    method: string,
    path: string,
    options: RequestOptions & { query?: Query; body?: object } = {},
  ): Promise<T> {
    const own = optionsOf(options);
    // One key for all calls would make kassa skip an item's change that equals an earlier one.
    const all = { ...optionsOf(this.#options, own), idempotencyKey: own.idempotencyKey };
    const call = new Call(this.#addresses, all, method.toUpperCase(), path, options);
    const merged = Object.keys(own).length === 0 ? this.#merger?.add(call) : undefined;
    return (merged ?? call.send()) as Promise<T>;
  }
}

function checkUrl(url: string): string {
  if (!/^https?:\/\/[^?#@]+$/.test(url))
    throw new TypeError("url must look like http://127.0.0.1:7900, without a password or a query");
  return new URL(url).href.replace(/\/+$/, "");
}
