export const DAY_MS = 24 * 3600 * 1000;

/** A clock that is set back must not stop the work. */
export const hasWaited = (sinceMs: number, waitMs: number): boolean => Math.abs(Date.now() - sinceMs) >= waitMs;
