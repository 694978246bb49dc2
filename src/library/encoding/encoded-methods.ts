/**
 * Adds per-call encodings to a byte-level database, client or transaction. A call whose options name an encoding goes
 * to a view, which encodes the arguments and repeats the call without encodings. So does a count with a filter. Any
 * other call goes straight to the base class.
 */

import { hasFilter, isEncoded } from './call-options.js';

/** The methods that accept encodings, each with the position of the argument that holds them. */
const OPTIONS_POSITIONS = {
  ...{ scan: 0, iterator: 0, watch: 0, count: 0, estimate: 0, clear: 0 },
  ...{ get: 1, getEntry: 1, getMany: 1, getAsync: 1, getManyAsync: 1, has: 1, versions: 1, del: 1 },
  ...{ put: 2, add: 2, min: 2, max: 2, deleteRange: 2 },
} as const;

type MethodName = keyof typeof OPTIONS_POSITIONS;
/** No method has more than three parameters, so a call needs no array of arguments. */
type Method = (first: unknown, second: unknown, third: unknown) => unknown;
type Methods = Record<MethodName, Method>;

/**
 * Overrides each of these methods that `subclass` inherits and does not define itself. The overrides share their code,
 * which the JIT compiler therefore cannot specialize. A class defines its hottest methods itself.
 */
export function overrideEncodedMethods<T extends object>(
  subclass: { readonly prototype: T },
  viewOf: (self: T) => Record<keyof T & MethodName, unknown>,
): void {
  const { prototype } = subclass;
  const base = Object.getPrototypeOf(prototype) as Methods;
  for (const name of Object.keys(OPTIONS_POSITIONS) as MethodName[]) {
    if (!(name in base) || Object.hasOwn(prototype, name)) continue;
    const position = OPTIONS_POSITIONS[name];
    // The object literal gives the function its name, which stack traces show.
    const { [name]: value } = {
      [name](this: T, first: unknown, second: unknown, third: unknown): unknown {
        const options = position === 0 ? first : position === 1 ? second : third;
        const needsView = isEncoded(options) || (name === 'count' && hasFilter(options));
        if (!needsView) return base[name].call(this, first, second, third);
        return (viewOf(this) as Methods)[name](first, second, third);
      },
    };
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }
}
