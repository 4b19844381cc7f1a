// A user's project outside the checkout, with the TypeScript client as `npm pack` packs it.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";

const CLIENT = `${import.meta.dirname}/../../clients/typescript`;

/** An empty folder that goes with the test. `run` returns a program's output, and fails if the program does. */
export function makeFolder(t) {
  const cwd = mkdtempSync(`${tmpdir()}/project-`);
  t.after(() => rmSync(cwd, { recursive: true }));
  function run(program, ...args) {
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
    const { status, stdout, stderr } = spawnSync(program, args, { cwd, env, encoding: "utf8", timeout: 300_000 });
    assert.equal(status, 0, `${program}: ${stdout}${stderr}`);
    return stdout.trim();
  }
  return { cwd, run };
}

export function makeProject(t) {
  const { cwd, run } = makeFolder(t);
  mkdirSync(`${cwd}/node_modules/kassa-client`, { recursive: true });
  const archive = run("npm", "pack", "--silent", "--ignore-scripts", CLIENT);
  run("tar", "-xf", archive, "--strip-components=1", "-C", "node_modules/kassa-client");
  for (const name of ["standardwebhooks", "@types"])
    symlinkSync(`${CLIENT}/node_modules/${name}`, `${cwd}/node_modules/${name}`);
  return { cwd, run };
}

export const typeCheck = ({ run }, ...files) =>
  run("tsc", ..."--noEmit --checkJs --strict --skipLibCheck --module nodenext --types node".split(" "), ...files);
