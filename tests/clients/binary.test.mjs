// Where the fixtures of both languages look for the binary, and in which order.
// Each binary here is a script that names its place and fails, so that the fixture's error shows which one ran.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { machine } from "node:os";
import { test } from "node:test";
import { makeFolder } from "./project.mjs";

const ROOT = `${import.meta.dirname}/../..`;
const LINUX = { skip: process.platform !== "linux" && "the binary's packages are for Linux" };
const SLOW = { skip: LINUX.skip || (!process.env.LONG && "needs LONG=1") };

function writeBinary(folder, place, mode = 0o755) {
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/kassa`, `#!/bin/sh\necho "ran from ${place}" >&2\nexit 1\n`, { mode });
  return `${folder}/kassa`;
}

/** Packs a binary with a script of the release, and returns the package's file. */
function pack(t, script) {
  const { cwd, run } = makeFolder(t);
  writeBinary(cwd, "the package");
  for (const folder of ["licenses", "out"]) mkdirSync(`${cwd}/${folder}`);
  writeFileSync(`${cwd}/LICENSE-MIT`, "");
  run(`${ROOT}/packaging/${script}`, ".", "1.2.3", machine(), "out");
  return `${cwd}/out/${readdirSync(`${cwd}/out`)[0]}`;
}

/** Returns a function that runs the command, by default with no kassa on the PATH, and gives its error. */
function starter([program, ...args], cwd, variables = {}) {
  return (env = {}, ...binary) =>
    spawnSync(program, [...args, ...binary], { cwd, env: { PATH: "/missing", ...variables, ...env }, encoding: "utf8" })
      .stderr;
}

function assertOrder(start, cwd) {
  assert.match(start(), /ran from the package/);

  writeBinary(`${cwd}/not-executable`, "nowhere", 0o644);
  mkdirSync(`${cwd}/folder/kassa`, { recursive: true });
  const unusable = `${cwd}/not-executable:${cwd}/folder`;
  assert.match(start({ PATH: unusable, KASSA_BIN: "" }), /ran from the package/);

  writeBinary(`${cwd}/path`, "the PATH");
  const PATH = `${unusable}:${cwd}/path`;
  assert.match(start({ PATH }), /ran from the PATH/);

  const KASSA_BIN = writeBinary(`${cwd}/variable`, "the variable");
  assert.match(start({ PATH, KASSA_BIN }), /ran from the variable/);
  assert.match(start({ PATH, KASSA_BIN }, writeBinary(`${cwd}/option`, "the option")), /ran from the option/);
  assert.match(start({ KASSA_BIN: "/missing/kassa" }), /cannot run \/missing\/kassa/);
}

test("TypeScript takes the option, KASSA_BIN, the PATH, and then the npm package", LINUX, (t) => {
  const { cwd, run } = makeFolder(t);
  const testing = `${ROOT}/clients/typescript/dist/testing.js`;
  mkdirSync(`${cwd}/tests`);
  const script = `${cwd}/tests/start.mjs`;
  writeFileSync(script, `await (await import("${testing}")).startKassa({ binary: process.argv[2] });`);
  const start = starter([process.execPath, script], cwd);
  assert.match(start(), /cannot run kassa \(ENOENT\): install the npm package with kassa's binary/);

  run("npm", "install", "--prefix=.", "--offline", "--ignore-scripts", "--no-audit", pack(t, "npm.sh"));
  assertOrder(start, cwd);
  assert.match(starter([process.execPath, script], "/")(), /ran from the package/);
  const withoutFile = [process.execPath, "--eval", `require("${testing.replace("dist/", "dist/cjs/")}").startKassa()`];
  assert.match(starter(withoutFile, `${cwd}/tests`)(), /ran from the package/);
});

/** A venv that is not activated. It gets the client from the Python of these tests. */
function makeVenv(t) {
  const { cwd, run } = makeFolder(t);
  run("python3", "-m", "venv", "--without-pip", ".venv");
  const client = run("python3", "-c", "import sysconfig; print(sysconfig.get_path('purelib'))");
  const program = `
import sys
from kassa_client.testing import start_kassa
with start_kassa(binary=(sys.argv + [None])[1]): pass`;
  return { cwd, run, start: starter([`${cwd}/.venv/bin/python`, "-c", program], cwd, { PYTHONPATH: client }) };
}

test("Python takes the option, KASSA_BIN, the PATH, and then the wheel", SLOW, (t) => {
  const { cwd, run, start } = makeVenv(t);
  assert.match(start(), /cannot run kassa \(No such file or directory\): install the wheel with kassa's binary/);
  run("pip", "--python=.venv", "install", "--no-index", pack(t, "wheel.sh"));
  assertOrder(start, cwd);
});

test("Python finds a wheel that pip has installed into a plain folder", LINUX, (t) => {
  const { run, start } = makeVenv(t);
  run("pip", "install", "--no-index", "--target=.", pack(t, "wheel.sh"));
  assert.match(start(), /ran from the package/);
});
