// Programs that were written against the released clients compile and run with today's. They come from git's history.

import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { test } from "node:test";
import { makeFolder, makeProject, typeCheck } from "./project.mjs";

const RELEASES = {
  "0.4.0": "72d63d33",
  "0.5.0": "8176fcc0",
  "0.6.0": "a6991ebd",
  "0.6.1": "41bbbbbf",
  "0.6.2": "8e9a4c77",
};
const ROOT = `${import.meta.dirname}/../..`;

function extract(commit, { cwd, run }, ...paths) {
  run("git", "-C", ROOT, "archive", `--output=${cwd}/release.tar`, commit, ...paths);
  run("tar", "-xf", "release.tar");
}

function checkTypeScriptTypes(t, commit) {
  const project = makeProject(t);
  const { cwd, run } = project;
  extract(commit, project, "clients/typescript");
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
  if (!existsSync(`${cwd}/released/exact`)) return typeCheck(project, "check.ts");

  copyFileSync(`${import.meta.dirname}/types/released-exact.ts`, `${cwd}/exact.ts`);
  for (const [n, type] of [...types, ...read("exact/types.d.ts").match(/(?<=^export type )\w+/gm)].entries())
    appendFileSync(`${cwd}/exact.ts`, `export const fits${n} = (it: today.${type}): released.${type} => it;\n`);
  extract(commit, project, "tests/clients/types/slips.ts");
  typeCheck(project, "check.ts", "exact.ts", "tests/clients/types/slips.ts");
}

function checkPythonTypes(t, commit) {
  const folder = makeFolder(t);
  extract(commit, folder, "clients/python/src");
  const program = folder.run(
    "env",
    "PYTHONPATH=clients/python/src",
    "python3",
    `${import.meta.dirname}/types/released.py`,
  );
  assert.match(program, /await it\.place_order\(/);
  writeFileSync(`${folder.cwd}/program.py`, program);
  folder.run("mypy", "--warn-return-any", "program.py");
}

/** Runs the release's own tests in a tree with its READMEs, and with today's clients. */
function runReleased(t, commit, program, ...args) {
  const folder = makeFolder(t);
  extract(commit, folder, "tests/clients", "README.md", "clients/typescript/README.md", "clients/python/README.md");
  const [today, copy] = [ROOT, folder.cwd].map((root) => `${root}/clients/typescript`);
  for (const name of ["dist", "package.json"]) cpSync(`${today}/${name}`, `${copy}/${name}`, { recursive: true });
  symlinkSync(`${today}/node_modules`, `${copy}/node_modules`);
  return folder.run("env", "--unset=LONG", program, ...args);
}

const SLOW = { skip: !process.env.LONG && "needs LONG=1" };
const NODE = ["node", "--test", "--test-concurrency=1", "--test-reporter=tap"];

for (const [version, commit] of Object.entries(RELEASES)) {
  test(`the TypeScript types of ${version}`, (t) => checkTypeScriptTypes(t, commit));
  test(`the Python types of ${version}`, (t) => checkPythonTypes(t, commit));

  test(`the READMEs' examples of ${version}`, SLOW, (t) => {
    const report = runReleased(t, commit, ...NODE, "tests/clients/readmes.test.mjs");
    assert.match(report, /^ok \d+ - the TypeScript client's README$/m);
    assert.match(report, /^ok \d+ - the Python client's README$/m);
  });

  test(`the scenarios of ${version}, and its tests of each language`, SLOW, (t) => {
    const files = ["tests/clients/scenarios.test.mjs", "tests/clients/typescript.test.mjs"];
    t.diagnostic(runReleased(t, commit, ...NODE, ...files).match(/# pass [1-9]\d+/)[0]);
    runReleased(t, commit, "pytest", "--quiet", "tests/clients/test_python.py");
  });
}
