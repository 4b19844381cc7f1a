// Waits that a signal can end.

/** A timer with a longer delay would fire at once. */
export const DELAY_MAX_MS = 2 ** 31 - 1;

const listenersBySignal = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Returns a function that removes the listener. All calls of a signal share one listener of the signal itself, because
 * Node warns of a leak from the eleventh on.
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (!signal) return () => {};
  const listeners = listenersBySignal.get(signal) ?? new Set();
  listenersBySignal.set(signal, listeners.add(listener));
  signal.addEventListener("abort", notifyListeners);
  return () => {
    listeners.delete(listener);
    if (listeners.size === 0) signal.removeEventListener("abort", notifyListeners);
  };
}

function notifyListeners(this: AbortSignal): void {
  for (const listener of listenersBySignal.get(this) ?? []) listener();
}

/** Ends early if the signal is aborted. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(end, signal?.aborted ? 0 : Math.min(ms, DELAY_MAX_MS));
    const stopListening = onAbort(signal, end);
    function end() {
      clearTimeout(timer);
      stopListening();
      resolve();
    }
  });
}
