// Requests to the port that served this page. The token stays in this module's memory.
// All paths are relative, so that a proxy may serve the page under a sub-path.

import { queryString } from "kassa-client/transport";
import { agrees, byId, say, sentence } from "./dom";
import type { Update } from "./types";

/** An event comes every second or two. A stream that is silent for so long is broken. */
const SILENT_MS = 5000;
const RECONNECT_MS = 1000;
const NOTICE_MS = 8000;

/** No page of another origin can send the first header, so the pod knows this one by it: see pod/server/src/operator/guard.rs. */
const headers: Record<string, string> = { "Kassa-Console": "1" };
let noticeEnds = 0;

/** A request that has failed. Without a `status`, nothing has answered. */
export class Failure extends Error {
  constructor(why: string, readonly status?: number, readonly code?: string, readonly needsToken = false) {
    super(why);
  }
}

/** If a token is what the request lacks, the user is asked for one, and the request is sent again. Errors say why it failed. */
async function request(path: string, options: RequestInit = {}): Promise<Response> {
  for (;;) {
    const response = await fetch(path, { ...options, headers }).catch(() => {
      throw new Failure(`No answer from ${location.host}`);
    });
    if (response.ok) return response;
    const problem = await response.json().catch(() => null);
    const why = problem?.detail ?? `a proxy in front of the pod answers ${response.status} ${response.statusText}`.trim();
    const needsToken = response.headers.get("WWW-Authenticate")?.startsWith("Bearer");
    if (!needsToken || !(await logIn(why))) throw new Failure(sentence(why), response.status, problem?.code, needsToken);
  }
}

/** Empty parameters are left out. */
export async function get<T>(path: string, query: Record<string, string | number | null | undefined> = {}): Promise<T> {
  return (await request(path + queryString(Object.fromEntries(Object.entries(query).filter(([, value]) => value))))).json();
}

const retries: (() => unknown)[] = [];

export const isOutage = (error: unknown): boolean => error instanceof Failure && (error.status ?? 503) > 501;

/** Repeats a read once the outage that it has met is over. Otherwise its message would stay under a healthy verdict. */
export function retryLater(retry: () => unknown): void {
  retries.push(retry);
}

export function retryNow() {
  for (const retry of retries.splice(0)) retry();
}

async function logIn(why: string) {
  const input = byId<HTMLInputElement>("token");
  say(byId("login-why"), headers.Authorization ? `${sentence(why)}.` : "To look, it needs the right read. To act, it needs operate.");
  const agreed = await agrees(byId("login"));
  if (agreed && input.value) headers.Authorization = `Bearer ${input.value.trim()}`;
  input.value = "";
  return agreed;
}

/** Posts, and tells the user how it ended. */
export async function post(path: string, done: string) {
  const text = await request(path, { method: "POST" }).then(() => done, (error: Error) => error.message);
  say(byId("notice"), text);
  clearTimeout(noticeEnds);
  noticeEnds = setTimeout(() => say(byId("notice"), ""), NOTICE_MS);
}

export async function confirmAndPost(question: string, consequence: string, path: string, done: string) {
  say(byId("confirm-title"), question);
  say(byId("confirm-text"), consequence);
  if (await agrees(byId("confirm"))) await post(path, done);
}

/**
 * Follows the server-sent events for ever. EventSource cannot send a token, so this reads them itself.
 * If the user declines to give a token, this waits for `onNoToken`.
 */
export async function follow(onUpdate: (update: Update) => void, onBroken: (why: string) => void, onNoToken: (why: string) => Promise<void>) {
  // A proxy that buffers passes an answer on only when it has ended. Behind one, each stream is asked to end after one update.
  let polls = false;
  for (;;) {
    // A browser opens only six connections to one port. So a hidden tab gives its own back.
    while (document.hidden) await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
    const stream = new AbortController();
    let [events, why] = [0, "The pod's events have ended early"];
    try {
      await readStream(polls ? "events?once" : "events", stream, (update) => (events++, onUpdate(update)));
      // The server ends each stream after a minute. One that ends at once is broken.
      if (events > (polls ? 1 : 2) || document.hidden) continue;
    } catch (error) {
      if (error instanceof Failure && error.needsToken) {
        await onNoToken(error.message);
        continue;
      }
      const isSilent = stream.signal.aborted;
      why = isSilent ? `Nothing has come from the pod for ${SILENT_MS / 1000} s` : (error as Error).message;
      if (isSilent && events === 0) polls = !polls;
    } finally {
      stream.abort();
    }
    onBroken(why);
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
  }
}

/** Aborts `stream` if it is silent. */
async function readStream(path: string, stream: AbortController, onUpdate: (update: Update) => void) {
  // While the user types a token, it is not the pod that is silent.
  const watch = (): number => setTimeout(() => (byId<HTMLDialogElement>("login").open ? (watchdog = watch()) : stream.abort()), SILENT_MS);
  let [watchdog, rest] = [watch(), ""];
  try {
    const response = await request(path, { signal: stream.signal });
    if (!response.headers.get("Content-Type")?.startsWith("text/event-stream")) {
      throw new Error(`Something other than the pod answers at ${new URL(response.url).pathname}. A proxy must pass that path on`);
    }
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    const read = () => reader.read().catch(() => Promise.reject(new Error("The connection has broken")));
    for (let chunk = await read(); !chunk.done && !document.hidden; chunk = await read()) {
      clearTimeout(watchdog);
      watchdog = watch();
      const parts = (rest + chunk.value).split("\n\n");
      rest = parts.pop() ?? "";
      parts.forEach((part) => onUpdate(JSON.parse(part.slice("data:".length))));
    }
  } finally {
    clearTimeout(watchdog);
  }
}
