// Runs and type-checks the examples of both READMEs, outside the checkout and with the packed clients.
// All examples share one cluster, on which the tour of kassa's own README runs before and after them.
// A block begins a file if its first line names one, and otherwise continues the file before.

import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { after, test } from "node:test";
import { startKassa } from "../../clients/typescript/dist/testing.js";
import { makeFolder, makeProject, typeCheck } from "./project.mjs";

const CLIENTS = `${import.meta.dirname}/../../clients`;
const { urls, stop } = await startKassa();
after(stop);

function takeTour(t) {
  const [, tour] = readFileSync(`${CLIENTS}/../README.md`, "utf8").match(/^```sh\n(curl.*?)^```/ms);
  const script = tour.replace(/(localhost|127\.0\.0\.1):7900/g, new URL(urls[0]).host);
  const answers = makeFolder(t).run("env", "no_proxy=*", "bash", "-ec", script);
  assert.match(answers, /"refunded":"7.25"/);
  assert.doesNotMatch(answers, /urn:kassa:problem/);
}

/** Writes the examples into `cwd`, and returns what their comments say that they print. */
function writeExamples(cwd, client, language) {
  const readme = readFileSync(`${CLIENTS}/${client}/README.md`, "utf8").replaceAll("http://127.0.0.1:8000", urls[0]);
  let file;
  for (const [, code] of readme.matchAll(RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, "gms"))) {
    file = code.match(/^(?:\/\/|#) (\S+\.(?:mjs|py))/)?.[1] ?? file;
    appendFileSync(`${cwd}/${file}`, code);
  }
  return [...readme.matchAll(/(?:console\.log|print)\(.*(?:\/\/|#) (.*)/g)].map(([, line]) => line).join("\n");
}

test("the tour before the examples", takeTour);

test("the TypeScript client's README", (t) => {
  const { cwd, run } = makeProject(t);
  const printed = writeExamples(cwd, "typescript", "js");
  assert.equal(run("node", "shop.mjs"), printed);
  assert.match(run("node", "--test", "--test-reporter=tap"), /# pass 1/);
  typeCheck({ run }, "shop.mjs", "shop.test.mjs");
});

test("the Python client's README", (t) => {
  const { cwd, run } = makeFolder(t);
  const printed = writeExamples(cwd, "python", "python");
  assert.equal(run("python3", "shop.py"), printed);
  assert.match(run("pytest"), /2 passed/);
  run("mypy", "--strict", "shop.py");
});

test("the tour after the examples", takeTour);
