#!/usr/bin/env node
// The command `kassa-stripe`.

import { once } from "node:events";
import { parseArgs } from "node:util";
import { checkAssumptions } from "./check/check.js";
import { SetupError } from "./settings.js";
import { launchStandIn } from "./testing.js";
import { escapeInvisible, messageOf } from "./text.js";
import { addressOf, runWorker, STOP_WAIT_MS } from "./worker/worker.js";

const USAGE = `Usage: kassa-stripe COMMAND

  worker                    captures, refunds and follows disputes, until TERM or Ctrl-C
  check [--wait SECONDS]    tries what the package assumes about Stripe, with a test key
  stand-in                  serves a mock of Stripe at STRIPE_URL, which sends its webhooks to the worker's PORT

Variables configure all three. The package's README lists them.`;

function untilStopped(): AbortSignal {
  const controller = new AbortController();
  const stop = () => {
    controller.abort();
    setTimeout(() => process.exit(1), STOP_WAIT_MS).unref();
  };
  process.on("SIGTERM", stop).on("SIGINT", stop);
  return controller.signal;
}

async function runStandIn(env: NodeJS.ProcessEnv): Promise<void> {
  const [, port] = env.STRIPE_URL?.match(/^http:\/\/127\.0\.0\.1:(\d+)\/?$/) ?? [];
  if (!port || !env.STRIPE_WEBHOOK_SECRET) {
    throw new SetupError("Set STRIPE_URL, such as http://127.0.0.1:8420, and STRIPE_WEBHOOK_SECRET as for the worker.");
  }
  const standIn = await launchStandIn(env.STATE_DIR || "state", {
    port: Number(port),
    secret: env.STRIPE_WEBHOOK_SECRET,
  });
  const signal = untilStopped();
  await standIn.sendWebhooksTo(`http://127.0.0.1:${addressOf(env).port}`);
  console.log(`The stand-in is ready at ${standIn.env.STRIPE_URL}, for the key ${standIn.env.STRIPE_SECRET_KEY}`);
  if (!signal.aborted) await once(signal, "abort");
  await standIn.stop();
}

function parseCommand(): { command: string; wait?: string; help?: boolean } {
  try {
    const options = { wait: { type: "string" }, help: { type: "boolean", short: "h" } } as const;
    const { values, positionals } = parseArgs({ options, allowPositionals: true });
    return { command: positionals.join(" "), ...values };
  } catch (error) {
    throw new SetupError(messageOf(error));
  }
}

/** Returns the exit code. */
async function main(): Promise<number> {
  const { command, wait, help } = parseCommand();
  if (help) console.log(USAGE);
  else if (command === "check") return (await checkAssumptions(process.env, wait)) ? 0 : 1;
  else if (command === "worker" && !wait) await runWorker(process.env, untilStopped());
  else if (command === "stand-in" && !wait) await runStandIn(process.env);
  else {
    console.error(USAGE);
    return 2;
  }
  return 0;
}

try {
  process.exitCode = await main();
} catch (error) {
  if (!(error instanceof SetupError)) throw error;
  console.error(`kassa-stripe: ${escapeInvisible(error.message)}`);
  process.exitCode = 2;
}
