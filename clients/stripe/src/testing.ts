// Installs and starts the stand-in for Stripe.

import { execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { SetupError } from "./settings.js";
import { messageOf } from "./text.js";

const inPackage = (path: string) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const VENV = inPackage(".venv");
const PYTHON = `${VENV}/bin/python`;
const REQUIRED = inPackage("stand-in/requirements.txt");
const INSTALLED = `${VENV}/requirements.txt`;

export interface StandIn {
  /** The variables that point a shop or a worker at the stand-in. */
  env: { STRIPE_URL: string; STRIPE_SECRET_KEY: string; STRIPE_WEBHOOK_SECRET: string };
  /** Webhooks then go to `/webhook` at this address. */
  sendWebhooksTo(url: string): Promise<void>;
  stop(): Promise<void>;
}

function install(): void {
  if (existsSync(INSTALLED) && readFileSync(INSTALLED).equals(readFileSync(REQUIRED))) return;
  console.error(`Installing localstripe into ${VENV}, which may take a minute`);
  try {
    execFileSync("python3", ["-m", "venv", VENV]);
    execFileSync(PYTHON, ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--requirement", REQUIRED]);
  } catch (error) {
    throw new SetupError(
      `Cannot install localstripe. It needs Python 3.11 or newer with venv, and access to PyPI. ${messageOf(error)}`,
    );
  }
  copyFileSync(REQUIRED, INSTALLED);
}

/** The stand-in keeps its payments in `directory`, and ends with this process at the latest. Port 0 means a free one. */
export async function launchStandIn(
  directory: string,
  { port = 0, secret = `whsec_${randomUUID()}` }: { port?: number; secret?: string } = {},
): Promise<StandIn> {
  install();
  mkdirSync(directory, { recursive: true });
  const parameters = ["-B", inPackage("stand-in/serve.py"), `${directory}/stand-in.pickle`, String(port)];
  const child = spawn(PYTHON, parameters, { stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(child, "exit");
  for await (const url of createInterface(child.stdout)) {
    return {
      env: { STRIPE_URL: url, STRIPE_SECRET_KEY: "sk_test_stand_in", STRIPE_WEBHOOK_SECRET: secret },
      async sendWebhooksTo(receiver) {
        const body = JSON.stringify({ url: `${receiver}/webhook`, secret });
        const answer = await fetch(`${url}/_config/webhooks/shop`, { method: "POST", body });
        if (!answer.ok) throw new Error(`The stand-in refuses the webhook's address: ${await answer.text()}`);
      },
      async stop() {
        child.stdin.end();
        await ended;
      },
    };
  }
  throw new SetupError("The stand-in for Stripe ended before it was ready. Its error is above.");
}
