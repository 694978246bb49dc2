/**
 * The types and validation of what callers pass in: read and write options, batch operations and ranges. Invalid input causes a
 * TypeError or RangeError that names the argument, before anything is written.
 */
import { rangeError, typeError } from '../base/errors.js';
import { checkNumeric, checkObject, shownValue } from '../base/arguments.js';
import { compareArrays, EMPTY_BYTES } from '../base/bytes/bytes.js';
import { closestName } from '../base/text/closest-name.js';
import { VALUE_BYTES_MAX } from '../base/limits.js';
import { prefixEnd } from '../base/key-range.js';
import { END_IS_NO_KEY, isPrefixEnd, type PrefixEnd, prefixIn } from '../base/prefix-end.js';
import { isBytes, isError } from '../base/realms.js';
import {
  type AtomicOperator,
  atomicPut,
  isAtomicOperator,
  KEEP_EXPIRY,
} from '../base/rows/row-update.js';
import { NUMBER_FORMAT, type NumberFormat } from '../base/rows/stored-number.js';
import { requireUtf8 } from '../base/text/utf8.js';
import { KIND_DELETE, KIND_PUT, KIND_RANGE_DELETE, NO_EXPIRY } from './entry.js';
import {
  encodeKey,
  encodeKeyPrefix,
  FAMILY_DEFAULT,
  FAMILY_ELEMENTS,
  FAMILY_LOCK,
  FAMILY_REPLICATED_SYSTEM,
  FAMILY_OWNERS,
  FAMILY_SYSTEM,
  FAMILY_WRITE,
  keySuccessor,
  locksOf,
  prefixSuccessor,
  ROW_FAMILIES,
} from './key.js';
import type { Durability, FamilyName } from './options.js';
import type { Snapshot } from './read/snapshot.js';
import type { BatchOperation, RowCondition } from './batch.js';

/** The options of `getEntry`, `getMany`, `has` and the asynchronous reads. */
export interface ReadOptions {
  /** Reads from this snapshot. Default: the current state. */
  readonly snapshot?: Snapshot;
  /** Ignores the rows whose custom version is higher than this one. Default: no limit. */
  readonly version?: number;
  /** The column family. Default: `default`. */
  readonly columnFamily?: FamilyName;
}

/** The options of `get`. */
export interface GetOptions extends ReadOptions {
  /**
   * Returns bytes in reused memory, which is faster. You may modify them or pass them to a write. The next `get` with this option
   * overwrites them, so copy what you keep, also across an `await`. The encodings `utf8` and `json` do not need it, and it has no effect on
   * a cluster. Default: false.
   */
  readonly reuse?: boolean;
}

/** The options that every write takes. */
export interface WriteOptions {
  /**
   * A cluster ignores this option, because it syncs every write. In an embedded database, `os` survives a crash of the process, and
   * `disk` also a power loss. Default: the `durability` of `open`, which is `os` unless set.
   */
  readonly durability?: Durability;
}

/**
 * Preconditions of a write. If one fails, nothing is written and the write rejects with a ConflictError whose reason is
 * `condition`. In a batch, all conditions must hold, and all are evaluated against the state before the batch.
 */
export interface WriteConditions {
  /** If true, writes only if the key does not exist. */
  readonly ifAbsent?: boolean;
  /**
   * Writes only if the key has this value. An explicit `undefined` requires an absent key, so the result of `get` can be passed as it is.
   */
  readonly ifValue?: Value | undefined;
  /**
   * Writes only if the row has this version, as `getEntry` returns it. An explicit `undefined` requires an absent key. A write takes at
   * most one condition.
   */
  readonly ifVersion?: number | undefined;
}

/** A value with the metadata of its row. */
export interface RowEntry<V = Uint8Array> {
  /** The value of the row. */
  readonly value: V;
  /** Changes with every write of the key. It is 0 for a write of the reading transaction itself. */
  readonly version: number;
  /** The expiry time in milliseconds since the Unix epoch, or 0 if the row does not expire. */
  readonly expiresAt: number;
}

/**
 * The options of `add`, `min` and `max`. The expiry applies only if the operation creates the key.
 * @interface
 */
export type AtomicOptions = Pick<PutOptions, 'durability' | 'ttlMs' | 'expiresAt' | 'columnFamily'>;
/**
 * The options of `add`, `min` and `max` in a transaction. The expiry applies only if the operation creates the key.
 * @interface
 */
export type TxnAtomicOptions = Omit<AtomicOptions, 'durability'>;

/** An atomic operation in a batch. `value` is its operand. */
export type AtomicInput<K = Key> = {
  readonly type: AtomicOperator;
  readonly key: K;
  readonly value: number;
} & TxnAtomicOptions;

/** The options of `put`. */
export interface PutOptions extends WriteOptions, WriteConditions {
  /** The key expires after this many milliseconds, a positive integer. Default: it does not expire. */
  readonly ttlMs?: number;
  /**
   * The key expires at this time, in milliseconds since 1970. As in `getEntry`, 0 means that it does not expire. Give either this or
   * `ttlMs`.
   */
  readonly expiresAt?: number;
  /** If true, an existing key keeps its expiry. `ttlMs` or `expiresAt` then applies only if the key is absent. */
  readonly keepExpiry?: boolean;
  /** A custom version for this write, from 1 to 2^53 - 1 (docs/guides/transactions.md). Default: the sequence number of the write. */
  readonly version?: number;
  /** The column family. Default: `default`. */
  readonly columnFamily?: FamilyName;
}

export interface DeleteOptions extends WriteOptions, WriteConditions {
  /** A custom version for this delete, from 1 to 2^53 - 1. Default: the sequence number of the write. */
  readonly version?: number;
  /** The column family. Default: `default`. */
  readonly columnFamily?: FamilyName;
}

/**
 * The options of `deleteRange`.
 * @interface
 */
export type DeleteRangeOptions = Omit<DeleteOptions, keyof WriteConditions>;

export type BatchInput =
  | ({
      readonly type: 'put';
      readonly key: Key;
      readonly value: Value;
      readonly ttlMs?: number;
      readonly expiresAt?: number;
      readonly keepExpiry?: boolean;
      readonly version?: number;
      readonly columnFamily?: FamilyName;
    } & WriteConditions)
  | ({
      readonly type: 'del';
      readonly key: Key;
      readonly version?: number;
      readonly columnFamily?: FamilyName;
    } & WriteConditions)
  | {
      readonly type: 'deleteRange';
      readonly start: Key;
      readonly end: Key;
      readonly version?: number;
      readonly columnFamily?: FamilyName;
    }
  | AtomicInput;

export interface ScanOptions extends ReadOptions {
  /** Only keys that are greater than or equal to this one. */
  readonly gte?: Key;
  /** Only keys that are greater than this one. */
  readonly gt?: Key;
  /** Only keys that are less than or equal to this one. */
  readonly lte?: Key;
  /** Only keys that are less than this one. */
  readonly lt?: Key;
  /** Only keys that start with this prefix. With the encoding `ordered`, an array matches whole leading elements. */
  readonly prefix?: Key;
  /** Scans in descending key order. Default: false. */
  readonly reverse?: boolean;
  /** The maximum number of rows. Default: no limit. */
  readonly limit?: number;
  /** Skips the values. Each row then has an empty value, or undefined if values have an encoding. Default: false. */
  readonly keysOnly?: boolean;
  /**
   * Returns the bytes of values in reused memory, which is faster. Later rows overwrite them, so copy what you keep. Keys, decoded values
   * and the rows of `take` stay valid. It has no effect on a cluster. Default: false.
   */
  readonly reuse?: boolean;
}

/** A key of at most 65,535 bytes. A string stands for its UTF-8 bytes. The empty key is valid, and sorts first. */
export type Key = Uint8Array | string;
/** A value. A string stands for its UTF-8 bytes. */
export type Value = Uint8Array | string;

/**
 * A hidden column family for internal state, such as the progress of imports. Its name is a symbol, so only code that imports
 * this constant can access it.
 */
export const SYSTEM_FAMILY = Symbol('system') as unknown as FamilyName;

/** The cluster's counterpart of SYSTEM_FAMILY: a hidden column family that is replicated like user data. */
export const REPLICATED_SYSTEM_FAMILY = Symbol('notes') as unknown as FamilyName;

/** The options' name of each column family that holds rows. The names of the hidden families are symbols. */
export const ROW_FAMILY_NAMES: ReadonlyMap<number, FamilyName> = new Map([
  [FAMILY_DEFAULT, 'default'],
  [FAMILY_LOCK, 'lock'],
  [FAMILY_WRITE, 'write'],
  [FAMILY_REPLICATED_SYSTEM, REPLICATED_SYSTEM_FAMILY],
  [FAMILY_ELEMENTS, Symbol('elements') as unknown as FamilyName],
  [FAMILY_OWNERS, Symbol('owners') as unknown as FamilyName],
]);

/** Requires one of ROW_FAMILIES. */
export const nameOfFamily = (family: number): FamilyName =>
  ROW_FAMILY_NAMES.get(family) as FamilyName;

/** Maps each column family to the hidden family that stores its transaction locks in a cluster. */
export const LOCKS_FAMILIES: ReadonlyMap<number, FamilyName> = new Map(
  ROW_FAMILIES.map((family) => [family, Symbol(`locks ${family}`) as unknown as FamilyName]),
);

const FAMILIES: Readonly<Record<FamilyName, number>> = {
  default: FAMILY_DEFAULT,
  lock: FAMILY_LOCK,
  write: FAMILY_WRITE,
  [SYSTEM_FAMILY]: FAMILY_SYSTEM,
  [REPLICATED_SYSTEM_FAMILY]: FAMILY_REPLICATED_SYSTEM,
  [nameOfFamily(FAMILY_ELEMENTS)]: FAMILY_ELEMENTS,
  [nameOfFamily(FAMILY_OWNERS)]: FAMILY_OWNERS,
  ...Object.fromEntries([...LOCKS_FAMILIES].map(([family, name]) => [name, locksOf(family)])),
};
/** The lower bound of each family byte. Ranges share these arrays, so they must not be modified. */
const FAMILY_BOUNDS = Array.from({ length: 256 }, (_, family) => Uint8Array.of(family));

const namesOf = (text: string): ReadonlySet<string> => new Set(text.split(' '));

/** The option names that each call accepts. Those that begin with `later` are for writes without a `durability` of their own. */
export const NAMES = {
  read: namesOf('snapshot version columnFamily'),
  get: namesOf('snapshot version columnFamily reuse'),
  scan: namesOf('snapshot version columnFamily gte gt lte lt prefix reverse limit keysOnly reuse'),
  range: namesOf('columnFamily gte gt lte lt prefix'),
  iterator: namesOf('snapshot version columnFamily gte gt lte lt prefix'),
  put: namesOf(
    'durability ttlMs expiresAt keepExpiry version columnFamily ifAbsent ifValue ifVersion',
  ),
  delete: namesOf('durability version columnFamily ifAbsent ifValue ifVersion'),
  atomic: namesOf('durability ttlMs expiresAt columnFamily'),
  write: namesOf('durability'),
  laterPut: namesOf('ttlMs expiresAt keepExpiry version columnFamily'),
  tablePut: namesOf('ttlMs expiresAt version columnFamily'),
  laterAtomic: namesOf('ttlMs expiresAt columnFamily'),
  laterDelete: namesOf('version columnFamily'),
  collect: namesOf('ratio dryRun'),
};
const ATOMIC_NAMES = namesOf('type key value ttlMs expiresAt columnFamily');
const OPERATION_NAMES: Readonly<Record<BatchInput['type'], ReadonlySet<string>>> = {
  put: namesOf(
    'type key value ttlMs expiresAt keepExpiry version columnFamily ifAbsent ifValue ifVersion',
  ),
  del: namesOf('type key version columnFamily ifAbsent ifValue ifVersion'),
  deleteRange: namesOf('type start end version columnFamily'),
  add: ATOMIC_NAMES,
  min: ATOMIC_NAMES,
  max: ATOMIC_NAMES,
};

/**
 * Rejects unknown option names. Ignoring them would be dangerous: a key with "ttl" would never expire, and a scan with "start"
 * would read everything.
 * @throws TypeError naming the option and the closest known name
 */
export function checkNames(options: object, names: ReadonlySet<string>): void {
  for (const name in checkObject(options)) {
    if (names.has(name) || !isGiven(options, name)) continue;
    throw typeError(`Cannot use options: unknown name "${name}"${suggestionFor(name, names)}`);
  }
}

function suggestionFor(name: string, names: ReadonlySet<string>): string {
  if (name === '0') return '; pass an object instead of an array';
  // A condition is no typo. The name closest to `ifVersion` is `version`, which would write unconditionally.
  if (isConditional({ [name]: true }))
    return '; only a put or del outside a transaction takes a condition. In a transaction, read the key with get or getEntry and compare';
  const closest = closestName(name, [...names]);
  return closest === undefined ? '' : `; did you mean "${closest}"?`;
}

/** True if the caller set this property, false if it is inherited from a polluted Object.prototype. */
function isGiven(options: object, name: string): boolean {
  let holder = options;
  while (!Object.hasOwn(holder, name)) holder = Object.getPrototypeOf(holder) as object;
  return holder === options || Object.getPrototypeOf(holder) !== null;
}

/** Returns the family byte for `options.columnFamily`. If `names` is given, also validates the option names. */
export function familyOf(
  options: { readonly columnFamily?: FamilyName },
  names?: ReadonlySet<string>,
): number {
  if (names !== undefined) checkNames(options, names);
  const name = options.columnFamily;
  if (name === undefined) return FAMILY_DEFAULT;
  if (Object.hasOwn(FAMILIES, name)) return FAMILIES[name];
  throw rangeError(`Cannot use column family "${shownValue(name)}": there is no such family`);
}

/** Returns the durability that a write requests, or `initial` if it requests none. @throws RangeError */
export function durabilityOf({ durability }: WriteOptions, initial: Durability): Durability {
  if (durability === undefined) return initial;
  if (durability === 'os' || durability === 'disk') return durability;
  throw rangeError(`Cannot write: durability must be os or disk, not ${shownValue(durability)}`);
}

const IS_OWN_SYNC = Symbol('isOwnSync');

/** The options of an internal write that must be durable, but need not wait for the running `clear` of a defined collection. */
export const OWN_SYNC = { durability: 'disk', [IS_OWN_SYNC]: true } as WriteOptions;

/** True if a call with these options promises that all earlier calls are durable too. */
export function coversEarlierWrites(options: WriteOptions | null): boolean {
  return options?.durability === 'disk' && !(IS_OWN_SYNC in options);
}

/** Converts a single write to the arguments of `batch`. */
export function asBatch(
  write: BatchInput,
  { durability, ...options }: PutOptions,
): [BatchInput[], WriteOptions] {
  return [[{ ...options, ...write }], durability === undefined ? {} : { durability }];
}

/** True if the write has a precondition. */
export function isConditional(write: WriteConditions | BatchInput): boolean {
  return 'ifAbsent' in write || 'ifValue' in write || 'ifVersion' in write;
}

/**
 * Returns the precondition of a write, or undefined if there is none. An `ifValue` or `ifVersion` property that is present but
 * undefined means "must not exist", so code that forwards a write must neither add nor drop these properties.
 * @throws TypeError, RangeError
 */
export function conditionOf(write: WriteConditions): RowCondition | undefined {
  const { ifAbsent, ifValue, ifVersion } = write;
  if (ifAbsent !== undefined && typeof ifAbsent !== 'boolean') {
    throw typeError('Cannot write: ifAbsent must be true or false');
  }
  if ('ifVersion' in write) {
    if (ifAbsent !== true && !('ifValue' in write))
      return { value: undefined, version: checkVersion(ifVersion) };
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
  options: { readonly ttlMs?: number; readonly expiresAt?: number },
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
    throw rangeError(
      'Cannot put: expiresAt, or the current time plus ttlMs, must be at most 2^53 - 1 milliseconds',
    );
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

/** Validates an atomic operation, apart from its key and the names of its options, and converts it. @throws TypeError, RangeError */
export function atomicOperation(
  type: AtomicOperator,
  key: Key,
  operand: number,
  options: TxnAtomicOptions,
  nowMs: number,
): BatchOperation {
  const format = (options as { [NUMBER_FORMAT]?: NumberFormat })[NUMBER_FORMAT] ?? 'text';
  const { value, update } = atomicPut(type, operand, format);
  const [family, expiresAt] = [familyOf(options), expiryOf(options, nowMs)];
  return {
    kind: KIND_PUT,
    family,
    key,
    value,
    expiresAt,
    ttlMs: options.ttlMs,
    version: 0,
    update,
  };
}

export const isAtomic = (operation: BatchInput): operation is AtomicInput =>
  isAtomicOperator(operation.type);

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

/**
 * Validates and converts the operations of a batch. `nowMs` serves to validate the TTLs.
 * @throws TypeError, RangeError for the first bad operation
 */
export function checkOperations(
  operations: readonly BatchInput[],
  nowMs: number,
): BatchOperation[] {
  if (!Array.isArray(operations)) {
    throw typeError('Cannot write batch: the operations must be an array');
  }
  // Array.from turns holes into undefined. `map` would skip them.
  return Array.from(operations as BatchInput[]).map((given) => {
    const operation = checkOperation(given, nowMs);
    if (!isConditional(given)) return operation;
    return { condition: conditionOf(given as WriteConditions), ...operation };
  });
}

function checkOperation(operation: BatchInput, nowMs: number): BatchOperation {
  checkNames(operation, operationNames(operation));
  if (isAtomic(operation))
    return atomicOperation(operation.type, operation.key, operation.value, operation, nowMs);
  const family = familyOf(operation);
  const version = checkVersion(operation.version) ?? 0;
  switch (operation.type) {
    case 'put': {
      const put = {
        kind: KIND_PUT,
        family,
        key: operation.key,
        value: valueBytes(operation.value),
        expiresAt: expiryOf(operation, nowMs),
        ttlMs: operation.ttlMs,
        version,
      };
      return keepsExpiry(operation) ? { update: KEEP_EXPIRY, ...put } : put;
    }
    case 'del':
      return {
        kind: KIND_DELETE,
        family,
        key: operation.key,
        value: EMPTY_BYTES,
        expiresAt: NO_EXPIRY,
        version,
      };
    case 'deleteRange':
      return {
        kind: KIND_RANGE_DELETE,
        family,
        key: operation.start,
        value: rangeToDelete(family, operation.start, operation.end).upper,
        expiresAt: NO_EXPIRY,
        version,
      };
  }
}

/** Returns the fields that this type of operation accepts. @throws TypeError for an unknown type */
function operationNames(operation: BatchInput): ReadonlySet<string> {
  if (typeof operation !== 'object' || (operation as unknown) === null) {
    throw typeError('Cannot write batch: an operation must be an object');
  }
  const { type } = operation;
  if (Object.hasOwn(OPERATION_NAMES, type)) return OPERATION_NAMES[type];
  throw typeError(`Cannot write batch: unknown operation type "${shownValue(type)}"`);
}

/** The encoded bounds of [start, end). @throws RangeError unless start < end */
export function rangeToDelete(
  family: number,
  start: Key,
  end: Key,
): { lower: Uint8Array; upper: Uint8Array } {
  const upper = encodeKey(family, end);
  const lower = encodeKey(family, start);
  if (Buffer.compare(lower, upper) >= 0) {
    throw rangeError('Cannot delete range: start must sort before end');
  }
  return { lower, upper };
}

/** Converts the bounds of a scan to a half-open range of encoded keys. */
export function rangeOf(
  family: number,
  options: ScanOptions,
): { lower: Uint8Array; upper: Uint8Array } {
  let lower = FAMILY_BOUNDS[family] as Uint8Array;
  let upper = FAMILY_BOUNDS[family + 1] as Uint8Array;
  const raise = (bound: Uint8Array): void => {
    if (compareArrays(bound, lower) > 0) lower = bound;
  };
  const cut = (bound: Uint8Array): void => {
    if (compareArrays(bound, upper) < 0) upper = bound;
  };
  if (options.prefix !== undefined) {
    checkKind(options.prefix);
    const prefix = encodeKeyPrefix(family, options.prefix);
    raise(prefix);
    cut(prefixSuccessor(prefix));
  }
  if (options.gte !== undefined) raise(edgeOf(family, options.gte, false));
  if (options.gt !== undefined) raise(edgeOf(family, options.gt, true));
  if (options.lt !== undefined) cut(edgeOf(family, options.lt, false));
  if (options.lte !== undefined) cut(edgeOf(family, options.lte, true));
  // No key follows the lower bound. Callers take the family from `lower`, so the empty range must lie within this family.
  if (lower === FAMILY_BOUNDS[family + 1]) return rangeOf(family, { lt: EMPTY_BYTES });
  return { lower, upper };
}

/** Returns the encoded position before a bound, or after it. The two are the same for a bound from `endOf`, which is no key. */
function edgeOf(family: number, bound: Key, isAfter: boolean): Uint8Array {
  if (isPrefixEnd(bound)) {
    const key = keyBehind(bound);
    return key === undefined ? (FAMILY_BOUNDS[family + 1] as Uint8Array) : encodeKey(family, key);
  }
  const encoded = boundOf(family, bound);
  return isAfter ? keySuccessor(encoded) : encoded;
}

/** Returns the first key after a bound from `endOf`, or undefined if there is none. @throws TypeError, RangeError */
export function keyBehind(bound: PrefixEnd): Uint8Array | undefined {
  const prefix = prefixIn(bound) as Key;
  boundOf(FAMILY_DEFAULT, prefix);
  return prefixEnd(typeof prefix === 'string' ? Buffer.from(prefix) : prefix);
}

/** Validates and encodes a range bound, which follows the same rules as a key. @throws TypeError, RangeError */
export function boundOf(family: number, key: Key): Uint8Array {
  checkKind(key);
  return encodeKey(family, key);
}

function checkKind(key: Key): void {
  if (typeof key === 'string' || isBytes(key)) return;
  if (isPrefixEnd(key)) throw typeError(`Cannot use key: ${END_IS_NO_KEY}`);
  throw typeError('Cannot use bound: it is neither a string nor a Uint8Array');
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

/** @throws RangeError */
export function scanLimitOf(options: Pick<ScanOptions, 'limit'>): number {
  const limit = options.limit ?? Number.POSITIVE_INFINITY;
  if (!isLimit(limit)) throw rangeError('Cannot scan: limit must be an integer from 0');
  return limit;
}
