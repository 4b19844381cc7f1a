// Turns a call's arguments into a path, a query and a body, without losing anything on the way.

export type Query = Record<string, string | number | readonly string[] | null | undefined>;

/** A template tag that encodes each id as one segment of a path. */
export function path(parts: TemplateStringsArray, ...ids: string[]): string {
  for (const id of ids) {
    // `fetch` resolves `.` and `..` even if they are encoded, and the request would reach another route.
    if (typeof id !== "string" || /^\.{0,2}$/.test(id))
      throw new TypeError(`an id must be a string other than "", "." and "..", but is ${JSON.stringify(id)}`);
  }
  return String.raw(parts, ...ids.map(encodeURIComponent));
}

export function queryString(query: Query = {}): string {
  const textOf = (value: unknown) => (tagOf(value) === "Date" ? (value as Date).toISOString() : String(value));
  const pairs = Object.entries(query).flatMap(([name, values]) =>
    [values ?? []].flat().map((value) => [name, textOf(value)]),
  );
  return pairs.length > 0 ? `?${new URLSearchParams(pairs)}` : "";
}

/** JSON would turn NaN and an invalid date into `null`, which kassa reads as a field that is left out. */
export function toJson(body: unknown): string | undefined {
  return JSON.stringify(body, function (this: Record<string, unknown>, name, value) {
    const isLost = value === null ? tagOf(this[name]) === "Date" : typeof value === "number" && !Number.isFinite(value);
    if (isLost) throw new TypeError(`${name} is ${this[name]}`);
    return plain(name || "the body", value);
  });
}

/** Converts or rejects the objects whose content JSON cannot see. As `{}`, a `Map` of prices would remove all prices. */
export function plain(name: string, value: unknown): unknown {
  if (typeof value !== "object") return value;
  const tag = tagOf(value);
  switch (tag) {
    case "Map":
      return Object.fromEntries(value as Map<string, unknown>);
    case "Set":
      return [...(value as Set<unknown>)];
    case "FormData":
    case "URLSearchParams": {
      const form = value as URLSearchParams;
      const fieldOf = (name: string) => [name, form.getAll(name).length > 1 ? form.getAll(name) : form.get(name)];
      return Object.fromEntries(Array.from(form.keys(), fieldOf));
    }
    case "AbortSignal":
      throw new TypeError(`${name} is an AbortSignal, which belongs in the options`);
    case "Promise":
      throw new TypeError(`${name} is a Promise: await it first`);
    default:
      return value;
  }
}

/** Unlike `instanceof`, this also knows the objects of another realm, as in Jest. */
export const tagOf = (value: unknown) => Object.prototype.toString.call(value).slice(8, -1);
