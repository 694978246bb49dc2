/**
 * Type checks that work across realms. jsdom, Jest and node:vm give each script its own built-in classes, so `instanceof` rejects
 * byte arrays and errors that were created in another realm.
 */
import { isNativeError, isSharedArrayBuffer, isUint8Array } from 'node:util/types';

export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || isUint8Array(value);
}

export function isSharedMemory(value: unknown): value is SharedArrayBuffer {
  return value instanceof SharedArrayBuffer || isSharedArrayBuffer(value);
}

export function isError(value: unknown): value is Error {
  return value instanceof Error || isNativeError(value);
}

/** True for any thenable, including the promises of libraries. */
export function isPromiseLike(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function';
}
