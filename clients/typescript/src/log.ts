/** Logs one line, and never throws. */
export function warn(text: string): void {
  try {
    console.warn(`kassa-client: ${text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, "?")}`);
  } catch {
    // Some test setups make the console throw. That error would hide the outcome of a write.
  }
}
