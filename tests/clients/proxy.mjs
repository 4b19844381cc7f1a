// A proxy in front of a pod, and the faults that it can cause.

import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

/** Each fault gets a function that forwards the request, the response to the client, and the answers of the pod so far. */
export const pass = async (forward, response) => send(response, await forward());
export const loseRequest = (_, response) => response.destroy();
export const loseAnswer = (forward, response) => forward().then(() => response.destroy());
export const hang = (forward) => forward();
export async function cutAnswer(forward, response) {
  const { status, body } = await forward();
  response.writeHead(status).write(body.slice(0, 20), () => response.destroy());
}
export const answer = (status, body, headers) => (_, response) => send(response, { status, body, headers });
export const problem = (status, code, headers) =>
  answer(
    status,
    JSON.stringify({ type: `urn:kassa:problem:${code}`, title: code, detail: code, status, code }),
    headers,
  );
export const afterForwarding =
  (fault) =>
  (forward, ...rest) =>
    forward().then(() => fault(forward, ...rest));
/** Gives the answer to the request before, as a connection does that two processes share. */
export const cross = async (forward, response, answers) => {
  const previous = answers.at(-1);
  const own = await forward();
  send(response, previous ?? own);
};
/** Like `cross`, behind a gateway that passes none of kassa's headers on. */
export const crossBody = (forward, response, answers) => cross(forward, response, [{ ...answers.at(-1), headers: {} }]);
/** Forwards without the request's idempotency key, as a CDN may. */
export const dropKey = async (forward, response) => send(response, await forward({}));
/** A gateway's own 200, with the request's idempotency key. */
export const echoKey = (body) => (_, response) =>
  send(response, { status: 200, body, headers: { "Idempotency-Key": response.req.headers["idempotency-key"] ?? "" } });
export const edit = (change) => async (forward, response) => {
  const { status, body } = await forward();
  send(response, { status, body: JSON.stringify(change(JSON.parse(body))) });
};

const send = (response, { status, headers, body }) => response.writeHead(status, headers).end(body);

/** `faults` is an iterable with a fault for each request. Later requests pass. The proxy ends with the test. */
export async function startProxy(t, target, faults = []) {
  const [requests, answers, remaining] = [[], [], faults[Symbol.iterator]()];
  const server = createServer(async (request, response) => {
    try {
      const { method, url, headers } = request;
      const [key, body] = [headers["idempotency-key"], await text(request)];
      requests.push({ method, url, headers, key, body, atMs: performance.now() });
      async function forward(headers = key && { "Idempotency-Key": key }) {
        const received = await fetch(target + url, { method, body: body || null, headers });
        const answer = {
          status: received.status,
          headers: Object.fromEntries(received.headers),
          body: await received.text(),
        };
        answers.push(answer);
        return answer;
      }
      await (remaining.next().value ?? pass)(forward, response, answers);
    } catch {
      response.destroy();
    }
  });
  // An idle connection that ends under a request would be one more fault.
  server.keepAliveTimeout = 0;
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${server.address().port}`, requests };
}
