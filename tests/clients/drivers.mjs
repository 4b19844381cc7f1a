// Lets one scenario drive every client. `connect(options)` gives an object with the operations, under the document's names.
// A list gives all its elements, or one page with `page: true`. `follow` gives the pages until it has so many `events`.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fromMinorUnits, Kassa, toMinorUnits } from "../../clients/typescript/dist/index.js";
import { verifyWebhook } from "../../clients/typescript/dist/webhooks.js";

const FUNCTIONS = { verify_webhook: verifyWebhook, to_minor_units: toMinorUnits, from_minor_units: fromMinorUnits };

function operationsOf(call) {
  const operation =
    (name) =>
    (...args) =>
      call(name, args.at(-1)?.constructor === Object ? args.pop() : {}, args);
  return new Proxy({}, { get: (_, name) => operation(name) });
}

export function typescript() {
  function connect(options) {
    const kassa = new Kassa(options);
    return operationsOf(async (name, { page, events, allow_gap, idempotency_key, ...fields }, args) => {
      if (FUNCTIONS[name]) return FUNCTIONS[name](...args);
      const method = name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
      const result = kassa[method](...args, fields, { allowGap: allow_gap, idempotencyKey: idempotency_key });
      if (name !== "follow") return page ? result.page() : (result.toArray?.() ?? result);
      const pages = [];
      for await (const page of result) {
        pages.push(page);
        if (pages.flatMap(({ data }) => data).length >= events) return pages;
      }
    });
  }
  return { connect, stop() {} };
}

export function python(className) {
  const child = spawn("python3", [`${import.meta.dirname}/driver.py`, className], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const ended = once(child, "exit").then(([code]) => ({ error: { message: `the driver has ended with ${code}` } }));
  const waiting = [];
  createInterface(child.stdout).on("line", (line) => {
    const reply = JSON.parse(line);
    waiting[reply.id](reply);
  });
  // The calls of one turn of the event loop go as one line, so that Python also makes them in one turn.
  const turn = [];
  const flush = () => child.stdin.write(`[${turn.splice(0).join()}]\n`);
  let clients = 0;
  const connect = (options, client = clients++) =>
    operationsOf(async (name, fields, args) => {
      const call = { id: waiting.length, client, options, name, fields, args };
      if (turn.push(JSON.stringify(call)) === 1) setImmediate(flush);
      const { value, error } = await Promise.race([new Promise((resolve) => waiting.push(resolve)), ended]);
      if (error) throw Object.assign(new Error(error.message), error);
      return value;
    });
  return { connect, stop: () => child.kill() };
}
