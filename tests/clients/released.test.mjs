// Programs that were written against the released clients compile and run with today's. They come from git's history.

import assert from "node:assert/strict";
import { appendFileSync, copyFileSync, cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { makeFolder, makeProject, typeCheck } from "./project.mjs";

const RELEASE = "72d63d33";
const ROOT = `${import.meta.dirname}/../..`;

function extract({ cwd, run }, ...paths) {
  run("git", "-C", ROOT, "archive", `--output=${cwd}/release.tar`, RELEASE, ...paths);
  run("tar", "-xf", "release.tar");
}

test("the released TypeScript types", (t) => {
  const project = makeProject(t);
  const { cwd, run } = project;
  extract(project, "clients/typescript");
  run("tsc", "--project", "clients/typescript", "--emitDeclarationOnly", "--outDir", "released");
  writeFileSync(`${cwd}/package.json`, '{ "type": "module" }');
  const read = (file) => readFileSync(`${cwd}/released/${file}`, "utf8");
  for (const file of readdirSync(`${cwd}/released`).filter((name) => name.endsWith(".d.ts")))
    writeFileSync(`${cwd}/released/${file}`, read(file).replace(/^ *#?private\b.*/gm, ""));

  copyFileSync(`${import.meta.dirname}/types/released.ts`, `${cwd}/check.ts`);
  const types = read("generated/types.d.ts").match(/(?<=^export type )\w+/gm);
  assert.ok(types.includes("Order"));
  const others = [
    "ClientOptions",
    "RequestOptions",
    "FollowOptions",
    "Query",
    "FeedPage",
    "Page<0>",
    "BulkResult<0, 1>",
  ];
  for (const [n, type] of [...types, ...others].entries()) {
    const wide = `export const wide${n} = (it: released.${type}): WithLaterFields<today.${type}> => it;`;
    appendFileSync(
      `${cwd}/check.ts`,
      `export const fits${n} = (it: today.${type}): released.${type} => it;\n${wide}\n`,
    );
  }
  typeCheck(project, "check.ts");
});

test("the released Python types", (t) => {
  const folder = makeFolder(t);
  extract(folder, "clients/python/src");
  const program = folder.run(
    "env",
    "PYTHONPATH=clients/python/src",
    "python3",
    `${import.meta.dirname}/types/released.py`,
  );
  assert.match(program, /await it\.place_order\(/);
  writeFileSync(`${folder.cwd}/program.py`, program);
  folder.run("mypy", "--warn-return-any", "program.py");
});

/** Runs the release's own tests in a tree with its READMEs, and with today's clients. */
function runReleased(t, program, ...args) {
  const folder = makeFolder(t);
  extract(folder, "tests/clients", "clients/typescript/README.md", "clients/python/README.md");
  const [today, copy] = [ROOT, folder.cwd].map((root) => `${root}/clients/typescript`);
  for (const name of ["dist", "package.json"]) cpSync(`${today}/${name}`, `${copy}/${name}`, { recursive: true });
  symlinkSync(`${today}/node_modules`, `${copy}/node_modules`);
  return folder.run("env", "--unset=LONG", program, ...args);
}

const SLOW = { skip: !process.env.LONG && "needs LONG=1" };
const NODE = ["node", "--test", "--test-concurrency=1", "--test-reporter=tap"];

test("the released READMEs' examples", SLOW, (t) => {
  assert.match(runReleased(t, ...NODE, "tests/clients/readmes.test.mjs"), /# pass 2\n/);
});

test("the released scenarios, and the tests of each language", SLOW, (t) => {
  const report = runReleased(t, ...NODE, "tests/clients/scenarios.test.mjs", "tests/clients/typescript.test.mjs");
  t.diagnostic(report.match(/# pass [1-9]\d+/)[0]);
  runReleased(t, "pytest", "--quiet", "tests/clients/test_python.py");
});
