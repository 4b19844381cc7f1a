// Runs and type-checks the examples of both READMEs, outside the checkout and with the packed clients.
// A block begins a file if its first line names one, and otherwise continues the file before.

import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { startKassa } from "../../clients/typescript/dist/testing.js";
import { makeFolder, makeProject, typeCheck } from "./project.mjs";

const CLIENTS = `${import.meta.dirname}/../../clients`;

/** Writes the examples into `cwd`, and returns what their comments say that they print. */
async function writeExamples(t, cwd, client, language) {
  const { urls, stop } = await startKassa();
  t.after(stop);
  const readme = readFileSync(`${CLIENTS}/${client}/README.md`, "utf8").replaceAll("http://127.0.0.1:8000", urls[0]);
  let file;
  for (const [, code] of readme.matchAll(RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, "gms"))) {
    file = code.match(/^(?:\/\/|#) (\S+\.(?:mjs|py))/)?.[1] ?? file;
    appendFileSync(`${cwd}/${file}`, code);
  }
  return [...readme.matchAll(/(?:console\.log|print)\(.*(?:\/\/|#) (.*)/g)].map(([, line]) => line).join("\n");
}

test("the TypeScript client's README", async (t) => {
  const { cwd, run } = makeProject(t);
  const printed = await writeExamples(t, cwd, "typescript", "js");
  assert.equal(run("node", "shop.mjs"), printed);
  assert.match(run("node", "--test", "--test-reporter=tap"), /# pass 1/);
  typeCheck({ run }, "shop.mjs", "shop.test.mjs");
});

test("the Python client's README", async (t) => {
  const { cwd, run } = makeFolder(t);
  const printed = await writeExamples(t, cwd, "python", "python");
  assert.equal(run("python3", "shop.py"), printed);
  assert.match(run("pytest"), /2 passed/);
  run("mypy", "--strict", "shop.py");
});
