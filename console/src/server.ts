// Requests to the port that served this page. The token stays in this module's memory.

import { agrees, byId, say, sentence } from "./dom";
import type { Update } from "./types";

/** An event comes every second or two. A stream that is silent for so long is broken. */
const SILENT_MS = 5000;
const RECONNECT_MS = 1000;
const NOTICE_MS = 8000;

let headers: Record<string, string> = {};
let noticeEnds = 0;

/** If a token is what the request lacks, the user is asked for one, and the request is sent again. */
export async function request(path: string, options: RequestInit = {}): Promise<Response> {
  for (;;) {
    const response = await fetch(path, { ...options, headers });
    if (response.ok) return response;
    const problem = await response.json().catch(() => ({ detail: `the answer is ${response.status}` }));
    if (![401, 403].includes(response.status) || !(await logIn(problem.detail))) throw new Error(sentence(problem.detail));
  }
}

async function logIn(why: string) {
  const input = byId<HTMLInputElement>("token");
  say(byId("login-why"), headers.Authorization ? `${sentence(why)}.` : "To look, it needs the right read. To act, it needs operate.");
  const agreed = await agrees(byId("login"));
  if (agreed && input.value) headers = { Authorization: `Bearer ${input.value.trim()}` };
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

/** Follows the server-sent events for ever. EventSource cannot send a token, so this reads them itself. */
export async function follow(onUpdate: (update: Update) => void, onBroken: () => void) {
  for (;;) {
    // A browser opens only six connections to one port. So a hidden tab gives its own back.
    while (document.hidden) await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
    // The server ends each stream after a minute. One that ends at once is broken.
    if ((await readStream(onUpdate).catch(() => 0)) > 2 || document.hidden) continue;
    onBroken();
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
  }
}

/** Gives the number of events. */
async function readStream(onUpdate: (update: Update) => void) {
  const stream = new AbortController();
  const watch = () => setTimeout(() => stream.abort(), SILENT_MS);
  let [watchdog, rest, events] = [watch(), "", 0];
  const { body } = await request("events", { signal: stream.signal });
  const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
  for (let chunk = await reader.read(); !chunk.done && !document.hidden; chunk = await reader.read()) {
    clearTimeout(watchdog);
    watchdog = watch();
    const parts = (rest + chunk.value).split("\n\n");
    rest = parts.pop() ?? "";
    parts.forEach((part) => onUpdate(JSON.parse(part.slice("data:".length))));
    events += parts.length;
  }
  stream.abort();
  return events;
}
