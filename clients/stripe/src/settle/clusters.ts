// Whose payment is this? A `ref` depends only on the ids of customer and order, so it cannot tell two clusters apart. Names do.

import type Stripe from "stripe";
import { UNSHARED_ACCOUNT } from "../settings.js";
import type { Systems } from "./books.js";

/** `unknown`: the Stripe account is shared, and the metadata of this payment or Checkout Session has no name. */
export function ownerOf({ cluster }: Systems, metadata: Stripe.Metadata | null): "this" | "other" | "unknown" {
  const name = metadata?.kassa_cluster;
  if (cluster === UNSHARED_ACCOUNT || name === cluster) return "this";
  // A shop copies its setting into each payment, also in the time before its cluster gets a name.
  return !name || name === UNSHARED_ACCOUNT ? "unknown" : "other";
}
