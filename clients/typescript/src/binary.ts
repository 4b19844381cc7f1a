// Finds the binary for `startKassa`.

import { accessSync, constants, statSync } from "node:fs";
import { delimiter, dirname, join, resolve } from "node:path";

/** What `spawn` searches if there is no PATH. */
const DEFAULT_PATH = "/usr/bin:/bin";

export function findBinary(): string {
  const { KASSA_BIN, PATH = DEFAULT_PATH } = process.env;
  if (KASSA_BIN) return KASSA_BIN;
  if (PATH.split(delimiter).some((folder) => isProgram(join(folder, "kassa")))) return "kassa";
  // Only npm's scripts have these folders on their PATH. An editor may run a test file from outside its project.
  const folders = [process.cwd(), process.argv[1] ?? "."].flatMap((start) => upwardsFrom(resolve(start)));
  return folders.map((folder) => join(folder, "node_modules/.bin/kassa")).find(isProgram) ?? "kassa";
}

function upwardsFrom(path: string): string[] {
  const parent = dirname(path);
  return parent === path ? [path] : [path, ...upwardsFrom(parent)];
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
