// A real cluster, and a real browser that looks at it.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import axe from "axe-core";
import { chromium } from "playwright-core";

const KASSA = resolve(process.env.KASSA ?? "../../target/release/kassa");
/** The headless shell is Chromium without its user interface, which takes seconds to build for each new window. */
const FIND_CHROMIUM = "command -v chromium-headless-shell || command -v chromium";
const CHROMIUM = process.env.CHROMIUM ?? execFileSync("sh", ["-c", FIND_CHROMIUM], { encoding: "utf8" }).trim();
/** What has not happened by then never will. */
const PATIENCE_MS = 60_000;

/** Runs `kassa up` until it has named its console. */
export async function startUp(flags, options) {
  const up = spawn(KASSA, ["up", ...flags], { ...options, stdio: ["ignore", "pipe", "inherit"] });
  process.on("exit", () => up.kill());
  let url;
  for await (const line of createInterface(up.stdout)) {
    url = line.match(/console +(\S+)/)?.[1];
    if (url) break;
  }
  assert.ok(url, "`kassa up` prints the console's URL");
  const stop = () => up.kill() && once(up, "exit");
  return { up, url, stop };
}

/**
 * Starts `kassa up`. With `rights`, it asks for tokens, and there is one for each. `settings` are variables.
 * With an `archive` of tests/released, the cluster has that release's data and level.
 */
export async function openShop(port, rights = [], settings = {}, archive = null, flags = []) {
  const cwd = mkdtempSync(join(tmpdir(), "kassa-console-"));
  if (archive) {
    execFileSync("tar", ["-xzf", resolve("../../tests/released", archive)], { cwd });
    renameSync(join(cwd, "data"), join(cwd, "kassa-data"));
  }
  const run = (...args) => execFileSync(KASSA, args, { cwd, encoding: "utf8", stdio: "pipe" }).trim();
  const token = (right) => run("token", "new", "--right", right, "--name", `${right}-1`);
  const tokens = Object.fromEntries(rights.map((right) => [right, token(right)]));
  const env = { ...process.env, ...settings, ...(rights.length ? { KASSA_API_TOKENS: "tokens" } : {}) };
  const start = () => startUp(["--http-port", port, ...flags, ...(archive ? ["--config", "kassa.toml"] : [])], { cwd, env });
  let { up, url, stop } = await start();
  const browser = await chromium.launch({ executablePath: CHROMIUM, args: ["--disable-gpu", "--host-resolver-rules=MAP *.test 127.0.0.1"] });
  const wrong = [];
  return {
    url,
    tokens,
    run,
    up,
    cwd,
    data: join(cwd, "kassa-data"),
    /** The page, and any tab beside it, may ask only for addresses that begin with `within`. */
    async visit(at = url, within = at, options = {}) {
      const context = await browser.newContext({ viewport: { width: 1280, height: 900 }, ...options });
      context.setDefaultTimeout(PATIENCE_MS);
      context.on("weberror", (event) => wrong.push(event.error().message));
      context.on("console", (message) => message.text().includes("Content Security Policy") && wrong.push(message.text()));
      context.on("request", (request) => (!request.url().startsWith(within) || request.url().includes("kassa_")) && wrong.push(request.url()));
      const page = await context.newPage();
      await page.goto(at);
      return page;
    },
    /** Calls `meanwhile` while the cluster is stopped. */
    async restart(meanwhile) {
      await stop();
      meanwhile?.();
      ({ stop } = await start());
    },
    async close() {
      await browser.close();
      await stop();
      rmSync(cwd, { recursive: true });
      assert.deepEqual(wrong, [], "no script fails, nothing is loaded from elsewhere, and no URL has a token");
    },
  };
}

export const shows = (page, selector, hasText) => page.locator(selector, { hasText }).waitFor();

export const podIs = (page, pod, state) => shows(page, `[aria-label="Pod ${pod}"] .badge`, new RegExp(`^${state}$`));

export const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

/** Asks axe, and leaves a picture in screenshots/ for people. */
export async function looksRight(page, name) {
  await page.screenshot({ path: `screenshots/${name}.png`, fullPage: true });
  if (await page.evaluate(() => !window.axe)) await page.evaluate(axe.source);
  // All rules run. Describing and copying the elements that pass would take most of the time.
  const violations = await page.evaluate(async () => (await axe.run({ resultTypes: ["violations"] })).violations);
  assert.deepEqual(violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`), [], name);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} fits its window`);
}
