// Takes the pods from 0.12.0 to this build, and the cluster to level 7.

import { execFile } from "node:child_process";
import { copyFileSync, renameSync } from "node:fs";
import { promisify } from "node:util";
import { killPod } from "./faults.js";
import { DATA, NEW_KASSA, OLD_WORKER, POD_PORT, PODS_PROGRAM } from "./plan.js";

export const cluster = { hasLevel7: OLD_WORKER === undefined };

/** Restarts so many pods with this build. */
export async function replacePods(count: number): Promise<void> {
  copyFileSync(NEW_KASSA!, `${PODS_PROGRAM}.next`);
  renameSync(`${PODS_PROGRAM}.next`, PODS_PROGRAM!);
  for (let n = 0; n < count; n++) await killPod(DATA, POD_PORT);
}

export async function raiseLevel(): Promise<void> {
  await promisify(execFile)(NEW_KASSA!, ["upgrade", "--data", DATA, "--yes"]);
  cluster.hasLevel7 = true;
}
