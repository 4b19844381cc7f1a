// The timers are fake before the client is loaded, and nobody advances them.

jest.useFakeTimers();
const merge = require("./merge.cjs");

test("calls are merged under fake timers, and afterwards", async () => {
  expect(await merge()).toBe("mug,tea,1,2 in 2 requests");
  jest.useRealTimers();
  expect(await merge()).toBe("mug,tea,1,2 in 2 requests");
});
