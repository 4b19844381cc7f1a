// Learns what the token may do, from empty writes that change nothing. kassa checks the token before it refuses the body.

import { isRefused, type OutcomeUnknown, type Refused, type Unavailable } from "kassa-client";
import { kassa } from "./api";
import { currentToken } from "./token";

/** Each right includes those before it. */
const RIGHTS = ["view", "warehouse", "shop"] as const;

export type Right = (typeof RIGHTS)[number];

let known: { token?: string; right: Right } | undefined;

export const hasRight = (right: Right) => RIGHTS.indexOf(right) <= RIGHTS.indexOf(known?.right ?? "view");

/** Whether the token is a packer's, whose highest right is `warehouse`. */
export const isPacker = () => known?.right === "warehouse";

export async function learnRights() {
  const token = currentToken();
  if (known && known.token === token) return;
  const right = await highestRight();
  if (currentToken() === token) known = { token, right };
}

async function highestRight(): Promise<Right> {
  if (await isAllowed("POST", "/v1/customers", { rows: [] })) return "shop";
  if (await isAllowed("PUT", "/v1/items/-/adjustments/-", {})) return "warehouse";
  // This read fails for an operator's token, which may not even look.
  await kassa().listCustomers({ limit: 1 }).page({ maxRequests: 1 });
  return "view";
}

const isAllowed = (method: string, path: string, body: object) =>
  kassa().request(method, path, { body }).then(
    () => true,
    (error: Refused | Unavailable | OutcomeUnknown) => {
      if (error.status === 403) return false;
      if (isRefused(error, "bad_body")) return true;
      throw error;
    },
  );
