/** Checks of arguments that would otherwise fail deep inside a call, with an error of V8 that has no code. */

import { typeError } from '../errors.js';

/** Formats an invalid argument for a message. Unlike a template literal, it accepts a symbol. */
export function shownValue(value: unknown): string {
  return String(value);
}

/**
 * Checks the options `signal` and `onProgress`, where they are set. A signal may come from another realm. @throws
 * TypeError
 */
export function checkCallbacks(options: object): void {
  const { signal, onProgress } = options as {
    signal?: Partial<AbortSignal> | null;
    onProgress?: unknown;
  };
  if (signal !== undefined && signal !== null && typeof signal.addEventListener !== 'function') {
    throw typeError('Cannot use options: signal must be an AbortSignal');
  }
  if (onProgress !== undefined && onProgress !== null && typeof onProgress !== 'function') {
    throw typeError('Cannot use options: onProgress must be a function');
  }
}

/** Rejects the two types that JavaScript refuses to mix with numbers. `what` begins the message. @throws TypeError */
export function checkNumeric(value: unknown, what: string): void {
  if (typeof value === 'symbol' || typeof value === 'bigint') throw typeError(`${what} must be a number`);
}

/**
 * Returns the options of a call, so that the caller can destructure them. @throws TypeError unless they are an object
 */
export function checkObject<O extends object>(options: O): O {
  if (typeof options === 'object' && (options as unknown) !== null) return options;
  throw typeError('Cannot use options: they must be an object');
}
