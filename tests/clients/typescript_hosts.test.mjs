// The TypeScript client under what its hosts do to `fetch` and to modules. tests/hosts has the real hosts.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { getEventListeners, once } from "node:events";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { test } from "node:test";
import { promisify } from "node:util";
import * as esm from "../../clients/typescript/dist/index.js";
import * as esmWebhooks from "../../clients/typescript/dist/webhooks.js";
import { startProxy } from "./proxy.mjs";

const { Kassa } = esm;
const url = "http://kassa.test";
const problem = (status, code) =>
  Response.json({ type: `urn:kassa:problem:${code}`, code, status, detail: code }, { status });
const failWith = (error) => () => Promise.reject(error);

/** A `fetch` that takes these steps, and then answers with the customer. */
function fetchWith(t, ...steps) {
  return t.mock.fn(async () => (steps.shift() ?? (() => Response.json({ id: "c" })))());
}

test("an error of the program or its framework is not repeated, and reaches the caller unchanged", async (t) => {
  for (const error of [
    Object.assign(new Error("Route /network couldn't be rendered statically"), { digest: "DYNAMIC_SERVER_USAGE" }),
    Object.assign(new Error("no static page for http://kassa.test/v1/items/socket"), {
      code: "NEXT_STATIC_GEN_BAILOUT",
    }),
    new TypeError("Cannot read properties of undefined (reading 'connection')"),
    new RangeError("the budget of requests is spent"),
    "a string",
  ]) {
    for (const call of [
      (kassa) => kassa.getCustomer("c"),
      (kassa) => kassa.putCustomer("c"),
      (kassa) => kassa.putCustomers([{ id: "c" }]),
      (kassa) => kassa.listItems().toArray(),
      (kassa) => kassa.follow().next(),
      (kassa) => Promise.all([kassa.getItem("a"), kassa.getItem("b")]),
    ]) {
      const fetch = t.mock.fn(failWith(error));
      await assert.rejects(
        call(new Kassa({ url, fetch, retryMs: 0, merge: true, mergeBy: () => null })),
        (thrown) => thrown === error,
      );
      assert.equal(fetch.mock.callCount(), 1);
    }
  }
});

test("a failure of the network is repeated, in the words of each host", async (t) => {
  for (const error of [
    ...["fetch failed", "Failed to fetch", "Load failed", "NetworkError when attempting to fetch resource."].map(
      TypeError,
    ),
    Object.assign(new TypeError("Malformed_HTTP_Response fetching"), { code: "Malformed_HTTP_Response" }),
    Object.assign(new Error("read"), { code: "ECONNRESET" }),
    new Error("Network connection lost."),
    new Error("internal error; reference = 8c4s1e0kq7"),
    new Error("Server returned invalid HTTP response: The headers sent by the server are not valid."),
    new Error("invalid Content-Length header value; cl = x"),
    new Error("read ECONNRESET"),
    new DOMException("The wrapper's own time limit has passed", "AbortError"),
    new DOMException("The operation was aborted due to timeout", "TimeoutError"),
  ]) {
    assert.equal((await new Kassa({ url, fetch: fetchWith(t, failWith(error)) }).getCustomer("c")).id, "c");
  }
});

test("the host's error hides no doubt about a write", async (t) => {
  const [bug, stop] = [new RangeError("a bug"), new DOMException("The user has left", "AbortError")];
  async function check(cause, ...steps) {
    const fetch = fetchWith(t, ...steps, failWith(cause));
    t.mock.method(globalThis, "fetch", fetch);
    await assert.rejects(new Kassa({ url }).putCustomer("c"), { name: "OutcomeUnknown", cause });
    t.mock.restoreAll();
  }
  await check(bug, failWith(new TypeError("fetch failed")));
  await check(stop);
});

test("a wrapper of fetch that drops the signal does not hold a call up", { timeout: 60_000 }, async () => {
  for (const fetch of [() => new Promise(() => {}), async () => new Response(new ReadableStream())])
    await assert.rejects(new Kassa({ url, fetch, timeoutMs: 1, retryMs: 0 }).getItem("mug"), /no answer within 1 ms/);
});

test("many calls may share a signal without a warning of a leak, and leave no listener", async () => {
  const controller = new AbortController();
  const { signal } = controller;
  const kassa = new Kassa({ url, signal, fetch: () => new Promise(() => {}) });
  const calls = Array.from({ length: 20 }, () => assert.rejects(kassa.getItem("mug"), { name: "AbortError" }));
  assert.equal(getEventListeners(signal, "abort").length, 1);
  controller.abort();
  await Promise.all(calls);
  assert.deepEqual(getEventListeners(signal, "abort"), []);
});

test("a page without a cursor sends no reader back to the start", async (t) => {
  const pageOf = (page) => () => Response.json({ data: [], ...page });
  const fetch = fetchWith(
    t,
    ...[{ has_more: false }, { has_more: true }, { has_more: false, cursor: "b" }].map(pageOf),
  );
  const pages = new Kassa({ url, fetch }).follow({ cursor: "a" }, { pollMs: 0 });
  assert.deepEqual([(await pages.next()).value.cursor, (await pages.next()).value.cursor], ["a", "b"]);
});

test("https to a port without TLS fails at the first attempt, and leaves no doubt", async (t) => {
  const url = (await startProxy(t, null)).url.replace("http", "https");
  const fetch = t.mock.fn(globalThis.fetch);
  await assert.rejects(new Kassa({ url, fetch, retryMs: 5000 }).putCustomer("c"), { name: "Unavailable" });
  assert.equal(fetch.mock.callCount(), 1);
});

test("a proxy that refuses the tunnel is named as the reason", async (t) => {
  const proxy = createServer().on("connect", (_, socket) => socket.end("HTTP/1.1 403 Forbidden\r\n\r\n"));
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  const { port } = proxy.address();
  const program = `import { Kassa } from "${import.meta.resolve("../../clients/typescript/dist/index.js")}";
    const kassa = new Kassa({ url: "https://127.0.0.1:${port}", retryMs: 0 });
    await kassa.getItem("mug").catch((error) => console.log(String(error)));`;
  const env = { NODE_USE_ENV_PROXY: "1", HTTPS_PROXY: `http://127.0.0.1:${port}` };
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], { env });
  assert.match(stdout, /^Unavailable: .* was not served: Proxy response \(403\)/);
});

test("the reason of a failure is its innermost cause that says anything", async () => {
  const error = (message, code, cause) => Object.assign(new Error(message, { cause }), { code });
  const ring = error("a ring");
  ring.cause = ring;
  for (const [cause, reason] of [
    [undefined, "TypeError: fetch failed"],
    [error("cancelled", 0, error("refused", "UND_ERR_ABORTED")), "refused (UND_ERR_ABORTED)"],
    [error("connect ECONNREFUSED 127.0.0.1:1", "ECONNREFUSED"), "connect ECONNREFUSED 127.0.0.1:1"],
    [error("", "ECONNREFUSED"), "ECONNREFUSED"],
    [error("cancelled", 0, error("")), "cancelled"],
    [ring, "a ring"],
  ]) {
    const fetch = failWith(new TypeError("fetch failed", { cause }));
    await assert.rejects(new Kassa({ url, fetch, retryMs: 0 }).getItem("mug"), {
      message: `GET ${url}/v1/items/mug was not served: ${reason}`,
    });
  }
});

test("where a request may be resent unseen, kassa's 503 and 429 leave a write in doubt", async (t) => {
  async function outcomes() {
    const cases = [
      ["putCustomer", 503, "unavailable"],
      ["putCustomer", 429, "overloaded"],
      ["putCustomer", 401, "unauthorized"],
      ["getCustomer", 503, "unavailable"],
    ];
    const outcomeOf = ([method, ...answer]) =>
      new Kassa({ url, retryMs: 0, fetch: async () => problem(...answer) })[method]("c").catch(({ name }) => name);
    return Promise.all(cases.map(outcomeOf));
  }
  assert.deepEqual(await outcomes(), ["Unavailable", "Unavailable", "Refused", "Unavailable"]);
  const original = Object.getOwnPropertyDescriptor(globalThis, "navigator");
  Object.defineProperty(globalThis, "navigator", { value: { userAgent: "Mozilla/5.0" }, configurable: true });
  t.after(() => Object.defineProperty(globalThis, "navigator", original));
  assert.deepEqual(await outcomes(), ["OutcomeUnknown", "OutcomeUnknown", "Refused", "Unavailable"]);
});

test("instanceof and isRefused hold between the ES module and the CommonJS copy", async () => {
  const require = createRequire(new URL("../../clients/typescript/", import.meta.url));
  const [cjs, cjsWebhooks] = [require("kassa-client"), require("kassa-client/webhooks")];
  const classes = Object.keys(esm).filter((name) => /^[A-Z]/.test(name));
  assert.notEqual(cjs.Kassa, esm.Kassa);
  for (const [one, other] of [
    [esm, cjs],
    [cjs, esm],
  ]) {
    for (const name of classes) {
      const object = Object.create(one[name].prototype);
      const expected = classes.filter((base) => Object.prototype.isPrototypeOf.call(one[base].prototype, object));
      assert.deepEqual(
        classes.filter((base) => object instanceof other[base]),
        expected,
      );
    }
    const error = await new one.Kassa({ url, fetch: async () => problem(409, "id_reused") })
      .putCustomer("c")
      .catch((it) => it);
    assert.deepEqual([other.isRefused(error, "id_reused"), other.isRefused(null, "id_reused")], [true, false]);
    class SoldOut extends other.Refused {}
    assert.deepEqual([error instanceof SoldOut, new SoldOut(error.problem) instanceof SoldOut], [false, true]);
  }
  assert.throws(() => cjsWebhooks.verifyWebhook("{}", {}, "AAAA"), esmWebhooks.WebhookVerificationError);
});
