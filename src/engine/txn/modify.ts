/**
 * Implements `modify` for every kind of handle: it reads one row, calls the user's function and writes the result, in one managed
 * transaction. The retry loop (attempts.ts) lines up the calls that contend for a key, and never repeats a commit whose outcome is unknown.
 */
import { typeError } from '../../base/errors.js';
import { checkNames, expiryOf, type RowEntry, type WriteOptions } from '../requests.js';

/** The options of `modify`. */
export interface ModifyOptions extends WriteOptions {
  /** The row expires after this many milliseconds. Default: the row keeps its expiry time. */
  readonly ttlMs?: number;
  /** The row expires at this wall time, in milliseconds since 1970, or never if it is 0. It excludes `ttlMs`. */
  readonly expiresAt?: number;
  /** How often `fn` runs again after a conflict, from 0 to 1000. Default: 10. */
  readonly retries?: number;
  /** The call fails if one attempt takes longer than this many milliseconds. 0 means no limit. Default: as in `transaction`. */
  readonly timeoutMs?: number;
}

type Expiry = Pick<ModifyOptions, 'ttlMs' | 'expiresAt'>;
type RunOptions = Omit<ModifyOptions, keyof Expiry>;

/** The access to the row that `modify` changes. `X` is the type of a transaction, and `S` that of a stored value. */
export interface ModifiedRow<X, S> {
  /** Runs `body` in a serializable transaction with retries, and validates the options. */
  transaction(body: (transaction: X) => Promise<unknown>, options: RunOptions): Promise<unknown>;
  read(transaction: X): RowEntry<S> | undefined | Promise<RowEntry<S> | undefined>;
  /** Returns the argument of the user's function, which may change it in place. */
  decode(stored: S): unknown;
  /** Buffers the write that replaces `stored` with the function's `result`, and returns the new value. */
  write(transaction: X, result: unknown, expiry: Expiry, stored: S): unknown;
}

const RUN_OPTIONS = ['durability', 'retries', 'timeoutMs'] as const;
const MODIFY_NAMES: ReadonlySet<string> = new Set(['ttlMs', 'expiresAt', ...RUN_OPTIONS]);

/** Resolves to the new value, or to undefined if the row is absent. It starts the transaction before it returns. */
export async function modifyRow<X, S>(
  row: ModifiedRow<X, S>,
  fn: (value: unknown) => unknown,
  options: ModifyOptions = {},
): Promise<unknown> {
  if (typeof fn !== 'function')
    throw typeError('Cannot modify: pass a function that returns the new value');
  checkNames(options, MODIFY_NAMES);
  // An invalid expiry must fail even if the row is absent.
  expiryOf(options, 0);
  const { ttlMs, expiresAt } = options;
  const body = async (transaction: X): Promise<unknown> => {
    const entry = await row.read(transaction);
    if (entry === undefined) return undefined;
    const result = await fn(row.decode(entry.value));
    if (result === undefined)
      throw typeError('Cannot modify: the function returned undefined instead of the new value');
    // The write names the time that was read, so a row that has expired since then stays expired.
    const expiry = ttlMs === undefined ? { expiresAt: expiresAt ?? entry.expiresAt } : { ttlMs };
    return row.write(transaction, result, expiry, entry.value);
  };
  return row.transaction(
    body,
    Object.fromEntries(RUN_OPTIONS.map((name) => [name, options[name]])),
  );
}
