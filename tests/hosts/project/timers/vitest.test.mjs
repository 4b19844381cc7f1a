import { expect, test, vi } from "vitest";
import merge from "./merge.cjs";

test("calls are merged under fake timers, and afterwards", async () => {
  vi.useFakeTimers();
  expect(await merge()).toBe("mug,tea,1,2 in 2 requests");
  vi.useRealTimers();
  expect(await merge()).toBe("mug,tea,1,2 in 2 requests");
});
