// The examples in the last release's READMEs run with today's clients. They come from git's history.

import assert from "node:assert/strict";
import { cpSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { makeFolder } from "./project.mjs";

const LAST_RELEASE = "887cdcaa";
const ROOT = `${import.meta.dirname}/../..`;

test("the examples in the last release's READMEs", (t) => {
  const { cwd, run } = makeFolder(t);
  const paths = ["tests/clients", "README.md", "clients/typescript/README.md", "clients/python/README.md"];
  run("git", "-C", ROOT, "archive", `--output=${cwd}/release.tar`, LAST_RELEASE, ...paths);
  run("tar", "-xf", "release.tar");
  const [today, copy] = [ROOT, cwd].map((root) => `${root}/clients/typescript`);
  for (const name of ["dist", "package.json"]) cpSync(`${today}/${name}`, `${copy}/${name}`, { recursive: true });
  symlinkSync(`${today}/node_modules`, `${copy}/node_modules`);

  const report = run("node", "--test", "--test-reporter=tap", "tests/clients/readmes.test.mjs");
  assert.match(report, /^ok \d+ - the TypeScript client's README$/m);
  assert.match(report, /^ok \d+ - the Python client's README$/m);
});
