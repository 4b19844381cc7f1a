// What the operators' port sends. The other side is pod/server/src/operator/overview.rs, sizes.rs and lookup.rs, and tools/client/src/demo.rs.

import type { Customer, Item, Order } from "kassa-client";

export interface Finding { kind: string; what: string; means: string; advice: string }

export interface Figures {
  shards: [name: string, role: string][];
  build: string;
  drained: boolean;
  lag: number;
  disk: { data_bytes: number; free_bytes: number | null; sync_us: number | null };
  memory_bytes: number;
}

export interface Pod { pod: number; state: string; figures: Figures | null }

export interface Move { shard: string; from: number; to: number }

export interface Builds { level: number | null; hints: string[] }

export interface Overview {
  findings: Finding[];
  builds: Builds;
  backup: string | null;
  pods: Pod[];
  zones: Record<number, string>;
  critical_zones: string[];
  wanted: number;
  pods_min: number | null;
  pods_max: number | null;
  why_not_scaled: string | null;
  why_not_larger: string | null;
  left_to_move: number;
  moves: Move[];
}

export type Point = [second: number, outcomes: number[], percentilesUs: (number | null)[], lacksCounts: boolean];

export interface Trial {
  faults: Record<number, string>;
  /** Whether `kassa up` starts a pod again that has died. */
  restarts: boolean;
  customers: boolean;
  problem: string | null;
  checked: number;
  unchecked: number;
  first_unchecked: string | null;
  wrong: number;
  first_wrong: string | null;
}

export interface Tick { points: Point[]; now_s: number; overview: Overview; trial: Trial | null }

/** The first event of a stream has only the history. */
export type Update = Tick | { points: Point[] };

export interface Located { shard: string; replicas: number[]; leader: number | null; history: string[] }

export interface Found {
  order?: Order;
  item?: Item;
  customer?: Customer;
  /** The fields of a cart, or of an account in a cluster without `/v1`. */
  state: Record<string, string>;
  problem: string | null;
  is_outage: boolean;
  located: Located | null;
}

export interface Trace {
  request: { method: string; path: string; status: number } | null;
  steps: { at_us: number; pod: number; what: string }[];
}

// The sums of today. The other side is pod/server/src/operator/ledger.rs.

export interface Amounts { sold: string; refunded: string; voided: string }

/** The counts cover all currencies, and the amounts only money that names no currency. */
export interface Today extends Amounts {
  sales: number;
  refunds: number;
  exact: boolean;
  currencies: (Amounts & { currency: string })[];
}
