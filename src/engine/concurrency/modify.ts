/**
 * Implements `modify` for every kind of handle: it reads one row, calls the user's function and writes the result, in
 * one managed transaction. The retry loop (attempts.ts) lines up the calls that contend for a key, and never repeats a
 * commit whose outcome is unknown. In an embedded database, the first attempt may use a cheaper stand-in for its
 * transaction (library/embedded/lone-transaction.ts).
 */

import { expiryOf } from '../../base/arguments/checks.js';
import { checkNames } from '../../base/arguments/option-names.js';
import type { Caller, StrayWrites } from '../../base/arguments/stray-writes.js';
import type { RowEntry, WriteOptions } from '../../base/arguments/types.js';
import { typeError } from '../../base/errors.js';
import { type Modifier, resultOf } from './modify-function.js';

/** The options of `modify` in a transaction. */
export interface TxnModifyOptions {
  /** The row expires after this many milliseconds. Default: the row keeps its expiry time. */
  readonly ttlMs?: number | undefined;
  /** The row expires at this wall time, in milliseconds since 1970, or never if it is 0. It excludes `ttlMs`. */
  readonly expiresAt?: number | undefined;
}

/** The options of `modify`. */
export interface ModifyOptions extends TxnModifyOptions, WriteOptions {
  /** How often `fn` runs again after a conflict, from 0 to 1000. Default: 10. */
  readonly retries?: number | undefined;
  /**
   * The call fails if one attempt takes longer than this many milliseconds. 0 means no limit. Default: as in
   * `transaction`.
   */
  readonly timeoutMs?: number | undefined;
}

/** The options with which `modify` puts the new value. */
export type NewExpiry = TxnModifyOptions & { readonly keepExpiry?: true };

/** The access to the row that `modify` changes. `X` is the type of a transaction. */
export interface ModifiedRow<X> {
  readonly strayWrites: StrayWrites;
  read(transaction: X): RowEntry | undefined | Promise<RowEntry | undefined>;
  /** Returns a new copy of the value, which the user's function may change in place. */
  decode(stored: Uint8Array): unknown;
  /** Buffers the write that replaces `stored` with the function's `result`, and returns the new value. */
  write(transaction: X, result: unknown, expiry: NewExpiry, stored: Uint8Array): unknown;
}

/**
 * Runs `body` in a serializable transaction with retries, which begins after the earlier writes of the row. It
 * validates the options.
 */
type Transact<X> = (
  body: (transaction: X) => Promise<unknown>,
  options: Omit<ModifyOptions, keyof TxnModifyOptions>,
) => Promise<unknown>;

/** A cheap stand-in for the transaction of the first attempt (library/embedded/lone-transaction.ts). */
export interface LoneAttempt {
  /** Begins the real transaction in place of the stand-in. It does nothing unless the stand-in is open. */
  promote(): void;
}

/**
 * The key of the stand-in in the options of a transaction (run.ts). As a symbol, it passes the checks of option names.
 */
export const LONE = Symbol('lone attempt');

const MODIFY_NAMES = new Set(['ttlMs', 'expiresAt', 'durability', 'retries', 'timeoutMs']);

/**
 * Validates the arguments, and returns the expiry that the options set, if they set one. @throws TypeError, RangeError
 */
export function checkModify(
  fn: Modifier,
  options: TxnModifyOptions,
  names: ReadonlySet<string>,
): NewExpiry | undefined {
  if (typeof fn !== 'function') throw typeError('Cannot modify: pass a function that returns the new value');
  checkNames(options, names);
  // An invalid expiry must fail even if the row is absent.
  expiryOf(options, 0);
  const { ttlMs, expiresAt } = options;
  if (ttlMs !== undefined) return { ttlMs };
  return expiresAt === undefined ? undefined : { expiresAt };
}

/** Resolves to the new value, or to undefined if the row is absent. @throws the errors of `checkModify` */
export function modifyRow<X>(
  transact: Transact<X>,
  row: ModifiedRow<X>,
  fn: Modifier,
  options: ModifyOptions = {},
  lone?: LoneAttempt,
): Promise<unknown> {
  const expiry = checkModify(fn, options, MODIFY_NAMES);
  const body = async (transaction: X): Promise<unknown> => {
    const entry = await row.read(transaction);
    if (entry === undefined) return undefined;
    const caller = { isOpen: true, refusal: undefined as Caller['refusal'] };
    const returned = resultOf((value) => row.strayWrites.run(caller, fn, value), row.decode(entry.value));
    // A function that waits needs the timeout and the snapshot of a real transaction.
    if (returned instanceof Promise) lone?.promote();
    const result: unknown = await returned;
    caller.isOpen = false;
    if (caller.refusal !== undefined) throw caller.refusal;
    // The write names the time that was read, so a row that has expired since then stays expired.
    return row.write(transaction, result, expiry ?? { expiresAt: entry.expiresAt }, entry.value);
  };
  const { durability, retries, timeoutMs } = options;
  const isUsual = durability === undefined && retries === undefined && timeoutMs === undefined;
  const run = isUsual && lone !== undefined ? { [LONE]: lone } : { durability, retries, timeoutMs };
  return transact(body, run);
}
