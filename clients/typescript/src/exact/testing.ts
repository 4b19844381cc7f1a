import * as wide from "../testing.js";
import type { Kassa } from "./index.js";

export type { StartOptions } from "../testing.js";

export interface Cluster extends wide.Cluster {
  client: Kassa;
}

/** Starts an empty cluster on free ports. */
export const startKassa = wide.startKassa as (options?: wide.StartOptions) => Promise<Cluster>;
