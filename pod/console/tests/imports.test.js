import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";

/** The source files that this one imports, if only for their types. */
const importsOf = (file) =>
  [...readFileSync(file, "utf8").matchAll(/(?:from|import) "(\.[^"]+?)(?:\.ts)?";/g)].map(([, path]) =>
    join(dirname(file), `${path}.ts`),
  );

test("no source files import each other in a circle", () => {
  const checked = new Set();
  const check = (file, importers) => {
    assert.ok(!importers.includes(file), [...importers, file].join(" imports "));
    if (checked.has(file)) return;
    for (const imported of importsOf(file)) check(imported, [...importers, file]);
    checked.add(file);
  };
  for (const file of globSync("src/**/*.ts")) check(file, []);
  assert.ok(checked.size > 0);
});
