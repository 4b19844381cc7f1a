// `kassa-stripe worker`: the routes and the job in one process.

import { once } from "node:events";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { serve } from "@hono/node-server";
import { KassaStripe } from "../kassa-stripe.js";
import { SetupError, settingsFromEnv, type Variables } from "../settings.js";
import { messageOf } from "../text.js";
import { routes } from "./routes.js";

const SECRET_LENGTH_MIN = 16;
/** Below the 30 s after which Kubernetes kills. Work that is cut off is found again, as after a crash. */
export const STOP_WAIT_MS = 20_000;

export function addressOf(env: Variables): { hostname: string; port: number } {
  const port = env.PORT || "4242";
  if (!/^\d+$/.test(port) || Number(port) > 65_535) throw new SetupError("PORT must be a number from 0 to 65535.");
  return { hostname: env.KASSA_STRIPE_HOST || "127.0.0.1", port: Number(port) };
}

/** Returns after `signal`, once the requests and tries that have begun are done. */
export async function runWorker(env: Variables, signal: AbortSignal): Promise<void> {
  const cards = new KassaStripe(settingsFromEnv(env));
  const secret = env.KASSA_STRIPE_SECRET ?? "";
  if (secret.length < SECRET_LENGTH_MIN || !/^[!-~]+$/.test(secret)) {
    throw new SetupError(
      `KASSA_STRIPE_SECRET must have at least ${SECRET_LENGTH_MIN} visible ASCII characters. \`openssl rand -hex 16\` makes one.`,
    );
  }
  const address = addressOf(env);
  await cards.verify();
  const server = serve({ fetch: routes(cards, secret).fetch, ...address }) as Server;
  await once(server, "listening").catch((error) => {
    throw new SetupError(`Cannot listen at KASSA_STRIPE_HOST and PORT: ${messageOf(error)}`);
  });
  const { address: host, family, port } = server.address() as AddressInfo;
  console.log(`kassa-stripe is ready at http://${family === "IPv6" ? `[${host}]` : host}:${port}`);

  await cards.run(signal);
  // A client that keeps its connection busy would hold the server open.
  server.prependListener("request", (_, response) => response.setHeader("Connection", "close"));
  server.keepAliveTimeout = 1;
  await once(server.close(), "close");
}
