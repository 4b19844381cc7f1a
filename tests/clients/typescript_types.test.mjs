// The TypeScript client's hand-written tables agree with a running kassa, and its exact types catch slips.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { fromMinorUnits } from "../../clients/typescript/dist/index.js";
import { startKassa } from "../../clients/typescript/dist/testing.js";
import { makeProject, typeCheck } from "./project.mjs";

const {
  client: kassa,
  urls: [url],
  stop,
} = await startKassa();
after(stop);

test("the exact types catch slips, and have the values of this kassa", async (t) => {
  const { schemas } = (await (await fetch(`${url}/openapi.json`)).json()).components;
  const quotedIn = ({ description }) => description.split(".")[0].match(/(?<=`)\w+(?=`)/g);
  const { message } = await kassa
    .listEvents({ type: ["none"] })
    .toArray()
    .catch((error) => error);
  const values = {
    EventType: message.match(/kassa\.[a-z_.]+/g),
    OrderState: quotedIn(schemas.PlacedOrder.properties.state),
    Fulfilment: quotedIn(schemas.PlacedOrder.properties.fulfilment),
  };
  // A record needs every value of its type as a key, and takes no other key.
  const records = Object.entries(values).map(
    ([type, all]) => `export const all${type}: Record<exact.${type}, 0> = { ${all.map((it) => `"${it}": 0`)} };`,
  );
  const project = makeProject(t);
  writeFileSync(
    `${project.cwd}/values.mts`,
    `import type * as exact from "kassa-client/exact";\n${records.join("\n")}`,
  );
  for (const file of ["slips.mts", "slips.cts"])
    writeFileSync(`${project.cwd}/${file}`, readFileSync(`${import.meta.dirname}/types/slips.ts`));
  typeCheck(project, "values.mts", "slips.mts", "slips.cts");
});

test("the client has kassa's smallest coin for each currency that Node knows", async () => {
  await kassa.putCustomer("c");
  for (const currency of Intl.supportedValuesOf("currency")) {
    const adjustment = { delta: "0.00001", currency, reason: "" };
    const { message } = await kassa.adjustWallet("c", "a", adjustment).catch((error) => error);
    const [, coin] = message.match(/a multiple of ([\d.]+)/) ?? [];
    if (coin) assert.equal(fromMinorUnits(1, currency), coin, currency);
    else assert.throws(() => fromMinorUnits(1, currency), RangeError, message);
  }
});
