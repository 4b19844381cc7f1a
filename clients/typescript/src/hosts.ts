// What Node, browsers and other hosts have, and what their `fetch` does and throws.

/** An environment variable, if the host has those and lets the program read this one. */
export function readVariable(variable: string): string | undefined {
  const host = globalThis as {
    process?: { env?: Record<string, string | undefined> };
    Deno?: { permissions?: { querySync?(permission: object): { state: string } } };
  };
  try {
    // Deno would stop to ask its user.
    const permission = host.Deno?.permissions?.querySync?.({ name: "env", variable });
    return permission && permission.state !== "granted" ? undefined : host.process?.env?.[variable];
  } catch {
    // A sandbox may forbid both.
    return undefined;
  }
}

/**
 * A host may send a request again when a reused connection breaks, as Chromium and Bun do. Node resends a request only
 * if the server says that it has not begun it: with 421, or by refusing its stream of HTTP/2.
 */
export function mayResendUnseen(): boolean {
  const host = globalThis as { process?: { versions?: { undici?: string } }; navigator?: { userAgent?: string } };
  // Other hosts imitate Node's `process`.
  return !(host.process?.versions?.undici && host.navigator?.userAgent?.startsWith("Node.js"));
}

interface Thrown {
  name?: string;
  message?: string;
  code?: unknown;
  syscall?: string;
  cause?: Thrown;
}

/** How Node, browsers, Bun, Deno, workerd and node-fetch word a failure of the network, or a time limit. */
const NETWORK = /fetch ?(failed|error)|failed to fetch|load failed|sending request|network|connect|socket|timed? ?out/i;
const SYSTEM_CODE = /\b(ECONN|EHOST|ENET|EPIPE|ENOTFOUND|EAI_|ETIMEDOUT|UND_ERR|FailedToOpenSocket|Malformed_HTTP)/;
/** How the releases of workerd word a malformed answer, and some broken connections. */
const OF_WORKERD = /^(internal error|Server returned invalid HTTP|invalid Content-Length header)\b/;
/** The message of a bug in a wrapper of `fetch` may quote any name. */
const BUG = /is not (a|an|defined)\b|cannot (read|set) propert|can't access/i;

/**
 * Whether `fetch` has thrown because of the network, and not for a reason of the program or its framework. A trusted stub
 * may word the failure as it likes.
 */
export function isNetworkFailure(thrown: unknown, isTrusted: boolean): boolean {
  const error: Thrown = Object(thrown);
  // Next.js steers its rendering with errors that have a `digest`.
  if ("digest" in error) return false;
  if (isTrusted || OF_WORKERD.test(`${error.message}`)) return true;
  if (BUG.test(`${error.message}`)) return false;
  // A message may quote the URL, with any word in its ids.
  const text = `${error.name} ${error.code} ${error.cause?.code} ${error.message}`.replace(/https?:\S+/g, "");
  return NETWORK.test(text) || SYSTEM_CODE.test(text);
}

/** Node's reason for a failure. Browsers do not say why a request has failed. */
export function diagnose(thrown: unknown): { reason: string; isUnsent: boolean; isWrongUrl: boolean } {
  const cause: Thrown = (thrown as Thrown | undefined)?.cause ?? {};
  const code = String(cause.code ?? cause.message ?? thrown);
  const isWrongUrl = /^bad port$|CERT|^UNABLE_TO_VERIFY|^ERR_SSL_(WRONG_VERSION|PACKET_LENGTH)/.test(code);
  const isUnconnected =
    cause.syscall === "connect" || /\b(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/.test(code);
  return { reason: reasonOf(thrown), isUnsent: isWrongUrl || isUnconnected, isWrongUrl };
}

/** How deep the causes of an error are followed. They may form a ring. */
const CAUSES_MAX = 8;

/** The message and the code of the innermost cause that has either. The errors around it say only that `fetch` has failed. */
function reasonOf(thrown: unknown): string {
  let reason = String(thrown);
  let cause = (thrown as Thrown | undefined)?.cause;
  for (let depth = 0; cause && depth < CAUSES_MAX; depth++, cause = cause.cause) {
    // The code of a DOMException is a number, which tells nobody anything.
    const code = typeof cause.code === "string" ? cause.code : "";
    const message = String(cause.message ?? "").trim();
    if (message) reason = message.includes(code) ? message : `${message} (${code})`;
    else if (code) reason = code;
  }
  return reason;
}
