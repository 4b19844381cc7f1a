/**
 * Makes `instanceof` accept the objects of the class with this name in any copy of the package. A program has two
 * copies if one of its parts uses `import` and another `require`.
 */
export function brand(type: { prototype: object }, name: string): void {
  const mark = Symbol.for(`kassa-client.${name}`);
  Object.defineProperty(type.prototype, mark, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: object, value: unknown) {
      // A program's own subclass inherits this method, and must not accept every object of its base class.
      return this === type ? mark in Object(value) : Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}
