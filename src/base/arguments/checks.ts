/**
 * Validates the values and options of calls. Invalid input causes a TypeError or RangeError that names the argument,
 * before anything is written.
 */

import { rangeError, typeError } from '../errors.js';
import { VALUE_BYTES_MAX } from '../limits.js';
import { isBytes, isError } from '../realms.js';
import { NO_EXPIRY } from '../rows/no-expiry.js';
import { isAtomicOperator } from '../rows/row-update.js';
import { requireUtf8 } from '../text/utf8.js';
import { checkNumeric, shownValue } from './early-checks.js';
import type {
  Durability,
  RowCondition,
  WriteOptions,
  WriteConditions,
  AtomicInput,
  PutOptions,
  BatchInput,
  Key,
  Value,
} from './types.js';

/**
 * The internal durability of one step of a `disk` call. The step is acknowledged when it is visible, and its sync is
 * deferred, so that all steps share one. Watches, the change log and backups see it only after that sync.
 */
export const DEFERRED: unique symbol = Symbol('deferred');

/** The durabilities that the write path knows. */
export type WriteDurability = Durability | typeof DEFERRED;

/** Returns the durability that a write requests, or `initial` if it requests none. @throws RangeError */
export function durabilityOf({ durability }: WriteOptions, initial: Durability): WriteDurability {
  if (durability === undefined) return initial;
  if (durability === 'os' || durability === 'disk' || durability === DEFERRED) return durability;
  throw rangeError(`Cannot write: durability must be os or disk, not ${shownValue(durability)}`);
}

const IS_OWN_SYNC = Symbol('isOwnSync');

/**
 * The options of an internal write that must be durable, but need not wait for the running `clear` of a defined
 * collection.
 */
export const OWN_SYNC = { durability: 'disk', [IS_OWN_SYNC]: true } as WriteOptions;

/** The options of an internal write that a power loss may take without harm. */
export const NO_SYNC: WriteOptions = { durability: 'os' };

/** The public types do not name DEFERRED. Every layer passes the value on to `durabilityOf`. */
const DEFERRED_SYNC = { durability: DEFERRED } as unknown as WriteOptions;

/**
 * Returns the options for the steps of a call with this durability. The call must sync after its last step. Pass
 * undefined for a cluster, which syncs every write.
 */
export function stepOptionsOf(durability: Durability | undefined): WriteOptions {
  return durability === 'disk' ? DEFERRED_SYNC : NO_SYNC;
}

/** True if a call with these options promises that all earlier calls are durable too. */
export function coversEarlierWrites(options: WriteOptions | null): boolean {
  return options?.durability === 'disk' && !(IS_OWN_SYNC in options);
}

/** Converts a single write to the arguments of `batch`. */
export function asBatch(write: BatchInput, { durability, ...options }: PutOptions): [BatchInput[], WriteOptions] {
  return [[{ ...options, ...write }], durability === undefined ? {} : { durability }];
}

/** Copies the bytes of an operation, because the caller may reuse them while its batch waits. */
export function ownedOperation(operation: BatchInput): BatchInput {
  const own: Record<string, unknown> = { ...operation };
  for (const [name, field] of Object.entries(own)) if (isBytes(field)) own[name] = Buffer.from(field);
  return own as unknown as BatchInput;
}

/** True if the write has a precondition. */
export function isConditional(write: WriteConditions | BatchInput): boolean {
  return 'ifAbsent' in write || 'ifValue' in write || 'ifVersion' in write;
}

/**
 * Returns the precondition of a write, or undefined if there is none. An `ifValue` or `ifVersion` property that is
 * present but undefined means "must not exist", so code that forwards a write must neither add nor drop these
 * properties.
 * @throws TypeError, RangeError
 */
export function conditionOf(write: WriteConditions): RowCondition | undefined {
  const { ifAbsent, ifValue, ifVersion } = write;
  if (ifAbsent !== undefined && typeof ifAbsent !== 'boolean') {
    throw typeError('Cannot write: ifAbsent must be true or false');
  }
  if ('ifVersion' in write) {
    if (ifAbsent !== true && !('ifValue' in write)) return { value: undefined, version: checkVersion(ifVersion) };
    throw rangeError('Cannot write: ifVersion excludes ifAbsent and ifValue');
  }
  if (ifValue === undefined) {
    return ifAbsent === true || 'ifValue' in write ? { value: undefined } : undefined;
  }
  if (ifAbsent !== true) return { value: valueBytes(ifValue) };
  throw rangeError('Cannot write: give either ifAbsent or ifValue');
}

export function checkVersion(version: number | undefined): number | undefined {
  if (version === undefined) return undefined;
  if (!Number.isSafeInteger(version) || version < 1) {
    throw rangeError('Cannot use version: it must be an integer from 1 to 2^53 - 1');
  }
  return version;
}

export function expiryOf(
  options: { readonly ttlMs?: number | undefined; readonly expiresAt?: number | undefined },
  nowMs: number,
): number {
  const { ttlMs, expiresAt } = options;
  if (ttlMs !== undefined && expiresAt !== undefined) {
    throw rangeError('Cannot put: give either ttlMs or expiresAt');
  }
  checkNumeric(ttlMs, 'Cannot put: ttlMs');
  const at = ttlMs === undefined ? expiresAt : nowMs + ttlMs;
  if (at === undefined || expiresAt === NO_EXPIRY) return NO_EXPIRY;
  if (Number.isInteger(at) && at > Number.MAX_SAFE_INTEGER) {
    throw rangeError('Cannot put: expiresAt, or the current time plus ttlMs, must be at most 2^53 - 1 milliseconds');
  }
  // A time before 1973 is a duration or a time in seconds, and would delete the row at once. That proves nothing on a
  // machine whose clock has never been set, and shows those early years itself. A duration below one second loses
  // little, and programs pass 1 to mean "expired".
  if (typeof expiresAt === 'number' && at < 1e11 && at >= 1000 && nowMs >= 1e11) {
    const [mistake, fix] =
      at < 1e9
        ? ['a time in January 1970', 'pass a duration as ttlMs']
        : ['a time in seconds', 'multiply it by 1000 to get milliseconds'];
    throw rangeError(`Cannot put: expiresAt ${at} is ${mistake}; ${fix}`);
  }
  if (!Number.isSafeInteger(at) || at < 1 || (ttlMs !== undefined && ttlMs < 1)) {
    throw rangeError('Cannot put: ttlMs and expiresAt must be positive integers in milliseconds');
  }
  return at;
}

/** @throws TypeError */
export function keepsExpiry({ keepExpiry }: Pick<PutOptions, 'keepExpiry'>): boolean {
  if (keepExpiry === undefined || typeof keepExpiry === 'boolean') return keepExpiry === true;
  throw typeError('Cannot put: keepExpiry must be true or false');
}

export const isAtomic = (operation: BatchInput): operation is AtomicInput => isAtomicOperator(operation.type);

export function valueBytes(value: Value): Uint8Array {
  if (typeof value === 'string') requireUtf8(value, 'value');
  const bytes = typeof value === 'string' ? Buffer.from(value, 'utf8') : value;
  if (!isBytes(bytes)) {
    throw typeError('Cannot use value: it is neither a string nor a Uint8Array');
  }
  if (bytes.length > VALUE_BYTES_MAX) {
    throw rangeError(`Cannot use value: ${bytes.length} bytes exceed ${VALUE_BYTES_MAX}`);
  }
  return bytes;
}

/** True if `limit` is a valid limit on rows or versions. Infinity means no limit. */
export function isLimit(limit: unknown): limit is number {
  return limit === Number.POSITIVE_INFINITY || (Number.isInteger(limit) && Number(limit) >= 0);
}

/** Returns a copy of `keys` without holes, which `map` would skip. @throws TypeError unless it is an array */
export function checkKeys(keys: readonly Key[]): readonly Key[] {
  if (Array.isArray(keys)) return Array.from(keys as readonly Key[]);
  throw typeError('Cannot get: the keys must be an array');
}

/** Turns an error into a rejected promise. Methods that return promises never throw synchronously. */
export function rejectedWith(error: unknown): Promise<never> {
  return Promise.reject(isError(error) ? error : new Error(String(error)));
}

/**
 * Refuses a flag that is no boolean. The text "false" from a URL would otherwise reverse a list, or make a scan decode
 * values that it has not read. Like a null limit, a null flag counts as absent.
 * @throws TypeError
 */
export function checkScanFlags({
  reverse,
  keysOnly,
}: {
  readonly reverse?: unknown;
  readonly keysOnly?: unknown;
}): void {
  if (typeof (reverse ?? false) !== 'boolean') throw typeError('Cannot use options: reverse must be true or false');
  if (typeof (keysOnly ?? false) !== 'boolean') throw typeError('Cannot use options: keysOnly must be true or false');
}

/** @throws RangeError */
export function scanLimitOf(options: { readonly limit?: number | undefined }): number {
  const limit = options.limit ?? Number.POSITIVE_INFINITY;
  if (!isLimit(limit)) throw rangeError('Cannot scan: limit must be an integer from 0');
  return limit;
}
