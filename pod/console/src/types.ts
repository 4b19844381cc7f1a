// What the operators' port sends. The other side is pod/server/src/operator/overview.rs, sizes.rs and lookup.rs, and tools/client/src/demo.rs.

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
  /** Missing once the pod behind an open page has gone back to an older release. */
  zones?: Record<number, string>;
  critical_zones?: string[];
  wanted: number;
  /** These four are missing from a pod of an older release. */
  pods_min?: number | null;
  pods_max?: number | null;
  why_not_scaled?: string | null;
  why_not_larger?: string | null;
  left_to_move: number;
  moves: Move[];
}

export type Point = [second: number, outcomes: number[], percentilesUs: (number | null)[]];

export interface Trial {
  faults: Record<number, string>;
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

export interface Found {
  state: Record<string, string>;
  /** An item's counts at each `location`. `state` then has their sums. */
  locations?: Record<string, string>[];
  problem: string | null;
  located: { shard: string; replicas: number[]; leader: number | null; history: string[] } | null;
}

export interface Trace {
  request: { method: string; path: string; status: number } | null;
  steps: { at_us: number; pod: number; what: string }[];
}

// The ledger. The other side is core/books/src/shapes.rs, and pod/server/src/operator/ledger.rs.

export interface Amounts { sold: string; refunded: string; voided?: string }

/** The counts cover all currencies, and the amounts only money that names no currency. */
export interface Today extends Amounts {
  sales: number;
  refunds: number;
  exact: boolean;
  /** Missing once the pod behind an open page has gone back to an older release. */
  currencies?: (Amounts & { currency: string })[];
}

export interface Entry {
  kind: string;
  time: string;
  account: { type: string; id: string } | null;
  delta: string | null;
  balance: string | null;
  held: number | null;
  committed?: number | null;
  currency?: string | null;
  currency_delta: string | null;
  currency_balance: string | null;
  currency_amount: string | null;
  price: string | null;
  amount: string | null;
  order: { customer: string; id: string } | null;
  cart: string | null;
  reason: string | null;
}

export interface Page<T> { data: T[]; cursor: string | null; has_more: boolean; truncated: boolean }
