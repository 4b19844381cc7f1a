// Finds the end of a turn of the event loop, in any host and under any test runner's fake timers.

/** A call that begins more than this many `await`s after another may miss the other's turn. */
const AWAITS_MAX = 100;

/**
 * Runs `task` once the calls of this turn have been made. The task may run twice.
 *
 * A server makes calls for its other connections later in the turn, and only a real `setImmediate` waits for those.
 * Without one, promises take its place: they are the only scheduler that no host lacks and no test runner stops.
 */
export async function afterThisTurn(task: () => void): Promise<void> {
  if (setRealImmediate(task)) return;
  for (let awaits = 0; awaits < AWAITS_MAX; awaits++) await null;
  task();
}

/** If this returns false, a fake may still run the task, at any time. */
function setRealImmediate(task: () => void): boolean {
  const host = globalThis as { setImmediate?: (task: () => void) => unknown; navigator?: { userAgent?: string } };
  // workerd ties a promise to its request, so the calls of two requests must not wait for each other.
  if (host.navigator?.userAgent === "Cloudflare-Workers") return false;
  try {
    return Object(host.setImmediate?.(task)).constructor.name === "Immediate";
  } catch {
    // The edge runtime of Next.js has a `setImmediate` that throws.
    return false;
  }
}
