// Installs and starts the stand-in for Stripe. A real shop needs nothing from this folder.

import { execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";

const PYTHON = ".venv/bin/python";
const REQUIRED = "stand-in/requirements.txt";
const INSTALLED = ".venv/requirements.txt";

function install(): void {
  if (existsSync(INSTALLED) && readFileSync(INSTALLED).equals(readFileSync(REQUIRED))) return;
  console.error("Installing localstripe into .venv");
  try {
    execFileSync("python3", ["-m", "venv", ".venv"]);
    execFileSync(PYTHON, ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--requirement", REQUIRED]);
  } catch (cause) {
    throw new Error("Cannot install localstripe. It needs Python 3.11 or newer with venv, and access to PyPI.", { cause });
  }
  copyFileSync(REQUIRED, INSTALLED);
}

/** The stand-in keeps its payments in `directory`, and ends with this process at the latest. */
export async function launchStandIn(directory: string) {
  install();
  mkdirSync(directory, { recursive: true });
  const child = spawn(PYTHON, ["stand-in/serve.py", `${directory}/stand-in.pickle`], { stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(child, "exit");
  const secret = `whsec_${randomUUID()}`;
  for await (const url of createInterface(child.stdout)) {
    return {
      /** The variables that point a shop at the stand-in. */
      env: { STRIPE_URL: url, STRIPE_SECRET_KEY: "sk_test_stand_in", STRIPE_WEBHOOK_SECRET: secret },
      async sendWebhooksTo(shop: string) {
        const answer = await fetch(`${url}/_config/webhooks/shop`, { method: "POST", body: JSON.stringify({ url: `${shop}/webhook`, secret }) });
        if (!answer.ok) throw new Error(`The stand-in refuses the webhook's address: ${await answer.text()}`);
      },
      async stop() {
        child.stdin.end();
        await ended;
      },
    };
  }
  throw new Error("The stand-in for Stripe ended before it was ready. Its error is above.");
}
