/** Turns the failure of a call into a value that a test can examine. */

import { expect } from 'vitest';

/** Returns what the call throws, or undefined if it returns. */
export function thrownBy(call: () => unknown): unknown {
  try {
    call();
  } catch (error) {
    return error;
  }
  return undefined;
}

/** Resolves to the reason of the rejection, or to undefined if the promise is fulfilled. */
export function rejectionOf(promise: Promise<unknown>): Promise<unknown> {
  return promise.then(
    () => undefined,
    (error: unknown) => error,
  );
}

export async function succeeds(promise: Promise<unknown>): Promise<boolean> {
  const [{ status }] = await Promise.allSettled([promise]);
  return status === 'fulfilled';
}

/** Checks the class of an error, and returns the error with that type. */
export function expectError<E>(error: unknown, type: abstract new (...args: never[]) => E): E {
  expect(error).toBeInstanceOf(type);
  return error as E;
}

/** For random writes that mix both kinds of versions. It passes only the refusal of a write that would be hidden. */
export function unlessHidden(error: unknown): void {
  if (!String(error).includes('a custom version that would hide the write')) throw error;
}
