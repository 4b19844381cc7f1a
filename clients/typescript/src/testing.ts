// A real cluster for a shop's own tests. Only this file and binary.ts need Node.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { findBinary } from "./binary.js";
import { Kassa } from "./client.js";
import { pause } from "./waiting.js";

const FLAGS = ["--free-ports", "--temporary", "--json", "--until-stdin-closes"];
const READY_WAIT_MS = 60_000;
const POLL_MS = 50;

export interface StartOptions {
  /** The default is 1. With 3, the cluster goes on when one pod is killed. */
  pods?: number;
  /** The default is the variable `KASSA_BIN`, or else `kassa` on the PATH, or else in `node_modules/.bin`. */
  binary?: string;
}

export interface Cluster {
  client: Kassa;
  /** The address of each pod. Give all of them to the code that you test. */
  urls: string[];
  /** The temporary directory, for commands such as `kassa audit --data`. */
  data: string;
  /** Waits until all pods are ready, and kills one, which restarts by itself. The default, pod 0, is the leader. */
  killPod(pod?: number): Promise<void>;
  /** Stops the pods and deletes their data. The same happens when this process ends, even by SIGKILL. */
  stop(): Promise<void>;
}

/** Starts an empty cluster on free ports. */
export async function startKassa(options: StartOptions = {}): Promise<Cluster> {
  // A bare number or path would otherwise give the defaults.
  const bare: Record<string, object> = { number: { pods: options }, string: { binary: options } };
  const { pods = 1, binary = findBinary() }: StartOptions = bare[typeof options] ?? options;
  // In a session of its own, `kassa up` can clean up after this whole process group is killed.
  const child = spawn(binary, ["up", "--pods", String(pods), ...FLAGS], { detached: true });
  await once(child, "spawn").catch((cause) => {
    const advice = "install the npm package with kassa's binary, put kassa on the PATH, or its path into KASSA_BIN";
    throw new Error(`cannot run ${binary} (${cause.code}): ${advice}`, { cause });
  });
  const [ended, log] = [once(child, "exit"), text(child.stderr)];
  async function stop() {
    child.ref();
    child.stdin.destroy();
    await ended;
  }

  const timer = setTimeout(stop, READY_WAIT_MS);
  const { value: line } = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
  clearTimeout(timer);
  if (!line) throw new Error(`kassa up did not become ready: ${await log}`);
  // A cluster that nobody stops must not keep the test runner alive. Bun's standard input has no `unref`.
  for (const handle of [child, ...(child.stdio as unknown as Socket[])]) handle.unref?.();

  const ready: { data: string; pods: { url: string }[] } = JSON.parse(line);
  const urls = ready.pods.map(({ url }) => url);
  async function killPod(pod = 0) {
    if (!urls[pod]) throw new RangeError(`there is no pod ${pod}: the pods are 0 to ${urls.length - 1}`);
    for (const url of urls) await waitUntilReady(url);
    const pid = Number(await readFile(`${ready.data}/pod-${pod}/pid`, "utf8"));
    if (!(pid > 0)) throw new Error(`pod ${pod} has no process id`);
    process.kill(pid, "SIGKILL");
  }
  return { client: new Kassa({ url: urls }), urls, data: ready.data, killPod, stop };
}

async function waitUntilReady(url: string): Promise<void> {
  for (const signal = AbortSignal.timeout(READY_WAIT_MS); !signal.aborted; await pause(POLL_MS)) {
    const response = await fetch(`${url}/readyz`, { method: "HEAD", signal }).catch(() => null);
    if (response?.ok) return;
  }
  throw new Error(`the pod at ${url} is not ready after ${READY_WAIT_MS} ms`);
}
