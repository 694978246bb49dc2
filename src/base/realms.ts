/**
 * Type checks that work across realms. jsdom, Jest and node:vm give each script its own built-in classes, so
 * `instanceof` rejects byte arrays and errors that were created in another realm.
 */

import { isSharedArrayBuffer, isUint8Array } from 'node:util/types';

export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || isUint8Array(value);
}

export function isSharedMemory(value: unknown): value is SharedArrayBuffer {
  return value instanceof SharedArrayBuffer || isSharedArrayBuffer(value);
}

export function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value);
}

/** True for any thenable, including the promises of libraries. */
export function isPromiseLike(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function';
}

/**
 * Makes `instanceof` accept, for each of these classes, the instances of its counterpart in another copy of the
 * library. A process has several copies if a bundler includes the library in several bundles, or if a development
 * server evaluates it again.
 *
 * Each prototype gets a symbol from the global registry. The symbol is named by the key in `classes`, because a
 * minifier renames classes.
 */
export function matchAcrossCopies(classes: Record<string, { readonly prototype: object }>): void {
  for (const [name, type] of Object.entries(classes)) {
    const brand = Symbol.for(`nokv.${name}`);
    Object.defineProperty(type.prototype, brand, { value: true });
    Object.defineProperty(type, Symbol.hasInstance, {
      value(this: typeof type, value: unknown): boolean {
        if (typeof value !== 'object' || value === null) return false;
        // A subclass without a brand inherits this method, and must not accept every instance of its base class.
        if (this !== type) return Object.prototype.isPrototypeOf.call(this.prototype, value);
        return brand in value;
      },
    });
  }
}
