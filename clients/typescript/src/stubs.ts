// Tells the stub of a shop's test, which has only the fields that the shop reads, from a gateway's own JSON.

import { FIELDS, type Kind } from "./generated/fields.js";

export type RecordName = keyof typeof FIELDS;

/** The status page of any service may have these. */
const COMMON_FIELDS = ["name", "version"];
const VALUES: Record<string, unknown[]> = {
  state: ["held", "paid", "released", "expired"],
  fulfilment: ["open", "partial", "shipped", "cancelled", null],
  payment: ["wallet", "external", null],
};

const isObject = (value: unknown) => Boolean(value) && typeof value === "object" && !Array.isArray(value);
const matches = (pattern: RegExp) => (value: unknown) => typeof value === "string" && pattern.test(value);

const IS_OF_KIND: Record<Kind, (value: unknown) => boolean> = {
  array: (value) => Array.isArray(value) && value.every(isObject),
  boolean: (value) => typeof value === "boolean",
  "date-time": matches(/^\d{4}-\d\d-\d\dT/),
  decimal: matches(/^-?\d+(\.\d+)?$/),
  integer: Number.isInteger,
  map: isObject,
  null: (value) => value === null,
  string: (value) => typeof value === "string",
};

/** Says why `value` is no part of such a record, or nothing if it could be one. */
export function flawOfStub(record: RecordName, value: Record<string, unknown>): string | undefined {
  for (const [name, element] of Object.entries(value)) {
    if (!Object.hasOwn(FIELDS[record], name)) return `${JSON.stringify(name.slice(0, 40))} is no field of ${record}`;
    const hasKind = FIELDS[record][name]!.some((kind) => IS_OF_KIND[kind](element));
    if (!(VALUES[name]?.includes(element) ?? hasKind)) return `"${name}" has a value that kassa never gives`;
  }
  const isTelling = Object.keys(value).some((name) => !COMMON_FIELDS.includes(name));
  return isTelling ? undefined : `no field is peculiar to ${record}`;
}
