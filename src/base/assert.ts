/**
 * Assertions for broken assumptions (bugs), as opposed to operating errors (errors.ts).
 * An assertion stays on in production; costly ones sit behind `if (INVARIANTS)`.
 */

import { parseBoolean } from './text/boolean-text.js';

/** Thrown when an assumption of the program itself is broken; never caught, never part of the API. */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
  readonly code = 'NOKV_INTERNAL';
}

/** Requires: `message` is a constant, so that a passing assertion builds no string. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Marks a branch that cannot be taken; `value: never` makes the compiler prove it. */
export function unreachable(message: string, value?: never): never {
  throw new AssertionError(value === undefined ? message : `${message}: ${String(value)}`);
}

/**
 * Costly checks (iterator order, level overlap, poisoned buffers). On in every test run.
 * Read once from the environment: the one exception to "no process.* outside src/env".
 */
export const INVARIANTS: boolean =
  typeof process !== 'undefined' && parseBoolean(process.env['NOKV_INVARIANTS']) === true;

/**
 * True if the costly checks run for a component with this Env. They also run in the simulator, which needs no variable
 * for them.
 */
export const checksInvariants = (env: { readonly simulation?: unknown }): boolean =>
  INVARIANTS || env.simulation !== undefined;
