import { type Addresses, Call, checkToken } from "./call.js";
import type { Query } from "./encoding.js";
import { Merger } from "./merge.js";
import { type ClientOptions, optionsOf, type RequestOptions, settingsOf } from "./options.js";

export { path, queryString } from "./encoding.js";

/** What all calls of a client share. */
export class Transport {
  readonly #addresses: Addresses;
  readonly #options: ClientOptions;
  readonly #merger: Merger | undefined;

  constructor(options: ClientOptions) {
    this.#addresses = { urls: [options.url].flat().map(checkUrl), current: 0, echoing: new Set() };
    if (this.#addresses.urls.length === 0) throw new TypeError("url must have at least one address");
    checkToken(options.token);
    this.#options = options;
    // The text "false" from an environment variable must not turn merging on.
    this.#merger = String(options.merge) === "true" ? new Merger(options) : undefined;
  }

  /** Sends any request of `/v1`, with the same repeats and errors as the named methods. Ids in `path` must be encoded. */
  async request<T>(
    method: string,
    path: string,
    options: RequestOptions & { query?: Query; body?: object } = {},
  ): Promise<T> {
    const own = optionsOf(options);
    const call = new Call(this.#addresses, settingsOf(this.#options, own), method.toUpperCase(), path, options);
    const merged = Reflect.ownKeys(own).length === 0 ? this.#merger?.add(call) : undefined;
    return (merged ?? call.send()) as Promise<T>;
  }
}

function checkUrl(url: string): string {
  if (!/^https?:\/\/[^?#@]+$/.test(url))
    throw new TypeError("url must look like http://127.0.0.1:7900, without a password or a query");
  return new URL(url).href.replace(/\/+$/, "");
}
