/**
 * Operating errors: expected failures that a caller or an operator can act on. Decide by `code`,
 * never by message. One class per family; docs/reference/errors.md has a heading per code (a test checks it).
 *
 * Broken assumptions are not here: those are assertions (assert.ts). A caller's wrong argument is a
 * TypeError or RangeError with the code NOKV_INVALID; see `typeError`. Absence is `undefined`.
 */

import { AssertionError } from './assert.js';
import { isError, matchAcrossCopies } from './realms.js';

/**
 * The `code` of a `NokvError`. docs/reference/errors.md says what each one means, and what to do.
 *
 * Only a defined collection can also throw NOKV_DUPLICATE, as a `DuplicateError`. That code is not in this union, so
 * that an exhaustive `switch` of a program without indexes needs no further case.
 */
export type NokvErrorCode =
  | 'NOKV_IO'
  | 'NOKV_NO_SPACE'
  | 'NOKV_CORRUPTION'
  | 'NOKV_FORMAT'
  | 'NOKV_MODE'
  | 'NOKV_LOCKED'
  | 'NOKV_CLOSED'
  | 'NOKV_BUSY'
  | 'NOKV_TIMEOUT'
  | 'NOKV_NOT_FOUND'
  | 'NOKV_CONFLICT'
  | 'NOKV_LOCK_LOST'
  | 'NOKV_TXN_DONE'
  | 'NOKV_TXN_EXPIRED'
  | 'NOKV_TXN_TOO_LARGE'
  | 'NOKV_READ_ONLY'
  | 'NOKV_CHANGED'
  | 'NOKV_HISTORY_GONE'
  | 'NOKV_ENCODING'
  | 'NOKV_INVALID'
  | 'NOKV_UNHEALTHY'
  | 'NOKV_DIFFERENT'
  | 'NOKV_RAFT'
  | 'NOKV_PROPOSAL_DROPPED'
  | 'NOKV_NOT_LEADER'
  | 'NOKV_EPOCH'
  | 'NOKV_KEY_LOCKED'
  | 'NOKV_DENIED'
  | 'NOKV_REFUSED';

/** Whether a failed write may have been applied: 'none' means that it was not, 'unknown' that it may have been. */
export type Outcome = 'none' | 'unknown';

/** Values that survive JSON and structured cloning. */
export type Details = Readonly<Record<string, string | number | boolean | null>>;

export interface NokvErrorInit {
  readonly hint?: string;
  readonly outcome?: Outcome;
  readonly retryable?: boolean;
  readonly details?: Details;
  readonly cause?: unknown;
}

// A message reads "Cannot do X: reason", in sentence case, without a final period and without the values of `details`.
/**
 * The base class of every operational error. Branch on its `code`, never on its message. See docs/reference/errors.md.
 */
export class NokvError extends Error {
  override readonly name: string = 'NokvError';
  /** Identifies the kind of failure. */
  readonly code: NokvErrorCode;
  /** The suggested next step for an operator. */
  readonly hint: string;
  /** `none` if a failed write did not happen, and `unknown` if it may have. */
  readonly outcome: Outcome;
  /** True if the same call may succeed later. */
  readonly retryable: boolean;
  /** Plain data about the failure, such as a file, an offset or a limit. */
  readonly details: Details;

  constructor(code: NokvErrorCode | 'NOKV_DUPLICATE', message: string, init: NokvErrorInit = {}) {
    super(message, init.cause === undefined ? undefined : { cause: init.cause });
    this.code = code as NokvErrorCode;
    this.hint = init.hint ?? DEFAULT_HINTS[code];
    this.outcome = init.outcome ?? 'none';
    this.retryable = init.retryable ?? false;
    this.details = init.details ?? {};
  }
}

const DEFAULT_HINTS: Readonly<Record<NokvErrorCode | 'NOKV_DUPLICATE', string>> = {
  NOKV_IO: 'Check the disk and the permissions of the named path; reopen the workdir afterwards',
  NOKV_NO_SPACE:
    'Free space on the file system; "nokv space" names the command that would free most. Writes resume by themselves',
  NOKV_CORRUPTION: 'Run "nokv check" for the full extent, "nokv repair" to save the rest',
  NOKV_FORMAT: 'Use the version of nokv that wrote this workdir, or a newer one',
  NOKV_MODE: 'Open the workdir in the mode it is in, or finish its migration',
  NOKV_LOCKED: 'Stop the process that holds the workdir, or open it read-only',
  NOKV_CLOSED: 'Open the database again',
  NOKV_BUSY: 'Retry after the given back-off',
  NOKV_TIMEOUT: 'Retry with a longer time limit; a write may have happened',
  NOKV_NOT_FOUND: 'Check the name or the key',
  NOKV_CONFLICT: 'Read again and retry the transaction',
  NOKV_DUPLICATE: 'Use another value, or first change or delete the row that has it',
  NOKV_LOCK_LOST: 'Stop the work that the lock protects, and acquire the lock again',
  NOKV_TXN_DONE: 'Begin another transaction',
  NOKV_TXN_EXPIRED: 'Begin another transaction; make it shorter, or give it a longer timeoutMs (transactionTimeoutMs)',
  NOKV_TXN_TOO_LARGE: 'Commit or roll back what there is; split the work into several transactions',
  NOKV_READ_ONLY: 'Open the workdir without readOnly, or reopen it after the named failure',
  NOKV_CHANGED: 'The workdir is in use and changed while it was read; run the command again',
  NOKV_HISTORY_GONE: 'Read the rows again, and start a new watch from that point',
  NOKV_ENCODING: 'Read it with the encoding it was written with, or as bytes',
  NOKV_INVALID: 'Correct the option or argument that the message names',
  NOKV_UNHEALTHY: 'See the listed findings',
  NOKV_DIFFERENT: 'Look at the named rows on both sides; a replica that is wrong can be replaced',
  NOKV_RAFT: 'See details.reason; after "failed" build the replica again from its storage',
  NOKV_PROPOSAL_DROPPED: 'Propose again later, or at the leader',
  NOKV_NOT_LEADER: 'Ask the leader; while there is none, ask again soon',
  NOKV_EPOCH: 'Ask for the regions again, then repeat the call',
  NOKV_KEY_LOCKED: 'Resolve the lock, then retry the call; the client does this automatically',
  NOKV_DENIED: 'Check the user, its password and its roles',
  NOKV_REFUSED: 'Check address, cluster id, secret and certificates of both sides',
};

/** Creates the error for an argument of the wrong type. It is a plain TypeError with the fields of a NokvError. */
export function typeError(message: string, options?: ErrorOptions): TypeError {
  return asInvalid(new TypeError(message, options));
}

/** Creates the error for an argument that is out of range. It is a plain RangeError with the fields of a NokvError. */
export function rangeError(message: string, options?: ErrorOptions): RangeError {
  return asInvalid(new RangeError(message, options));
}

/**
 * The fields are not enumerable, so that a program's tests still find the error equal to a plain one with the same
 * message.
 */
function asInvalid<E extends Error>(error: E): E {
  const [code, hint] = ['NOKV_INVALID', DEFAULT_HINTS.NOKV_INVALID];
  const fields = { code, hint, outcome: 'none', retryable: false, details: {} };
  for (const [name, value] of Object.entries(fields)) {
    Object.defineProperty(error, name, { value, writable: true, configurable: true });
  }
  return error;
}

/** True if the error has only the general hint of its code. */
export function hasDefaultHint(error: NokvError): boolean {
  return error.hint === DEFAULT_HINTS[error.code];
}

/**
 * Gives an error with this code a hint that suits the caller's operation, unless the error has a specific hint already.
 * The default hints assume a workdir. Returns the same object, so that its class and stack are kept.
 */
export function refineHint(error: unknown, code: NokvErrorCode, hint: string): unknown {
  const isGeneral = error instanceof NokvError && error.code === code && hasDefaultHint(error);
  return isGeneral ? Object.assign(error, { hint }) : error;
}

export interface IoErrorDetails {
  /**
   * The call: open, read, write, sync, truncate, rename, link, remove, list, mkdir, syncdir, lock, stat; verify for a
   * new table.
   */
  readonly op: string;
  readonly path: string;
  /** POSIX name: ENOSPC, EIO, EACCES, ... */
  readonly errno: string;
  readonly bytes?: number;
}

type IoErrorInit = Omit<NokvErrorInit, 'details'> & { readonly reason?: string | undefined };

/**
 * A system call failed. The code is NOKV_NO_SPACE for ENOSPC and EDQUOT, which are retryable, and otherwise NOKV_IO.
 */
export class IoError extends NokvError {
  override readonly name = 'IoError';
  /** The operation that failed, such as `write`. */
  readonly op: string;
  /** The file or address on which it failed. */
  readonly path: string;
  /** The error of the system, such as `EIO`. */
  readonly errno: string;

  /** `init.reason` explains the errno in the message. */
  constructor(info: IoErrorDetails, { reason, ...init }: IoErrorInit = {}) {
    const full = info.errno === 'ENOSPC' || info.errno === 'EDQUOT';
    super(
      full ? 'NOKV_NO_SPACE' : 'NOKV_IO',
      full
        ? `Cannot ${info.op} ${info.path}: no space left`
        : `Cannot ${info.op} ${info.path}: ${info.errno}${reason === undefined ? '' : ` (${reason})`}`,
      { retryable: full, ...hintOfErrno(info.errno), ...init, details: { ...info } },
    );
    this.op = info.op;
    this.path = info.path;
    this.errno = info.errno;
  }
}

/**
 * Returns a specific hint for an errno that the default hint (check the disk and the permissions) would not explain.
 */
function hintOfErrno(errno: string): { readonly hint?: string } {
  switch (errno) {
    case 'EMFILE':
    case 'ENFILE':
      return {
        hint: 'Raise the limit of open files (ulimit -n): every table of a database is one',
      };
    case 'EEXIST':
      return { hint: 'The file is there already: move it aside, or choose another name' };
    case 'EACCES':
    case 'EPERM':
      return { hint: 'Check who owns the path, and the permissions on it and above it' };
    case 'ESTALE':
      return {
        hint: 'The workdir was moved or replaced, or taken over by another process: put it back, or close it and open it again',
      };
    case 'EROFS':
      return { hint: 'The file system is mounted read-only: name a path on another one' };
    default:
      return {};
  }
}

export interface CorruptionDetails {
  readonly file: string;
  /** The byte offset in the file at which the corruption was found. */
  readonly offset: number;
  readonly expected?: string | number;
  readonly actual?: string | number;
}

/**
 * NOKV_CORRUPTION: stored bytes differ from what was written. `hasCode` also finds this error as the cause of another.
 */
export class CorruptionError extends NokvError {
  override readonly name = 'CorruptionError';
  /** The corrupt file. */
  readonly file: string;
  /** The byte offset at which the corruption was found. */
  readonly offset: number;

  /** `what` finishes "Cannot read FILE at OFFSET: ...", e.g. "block checksum mismatch". */
  constructor(what: string, info: CorruptionDetails, init: Omit<NokvErrorInit, 'details'> = {}) {
    super('NOKV_CORRUPTION', `Cannot read ${info.file} at offset ${info.offset}: ${what}`, {
      ...init,
      details: { ...info, what },
    });
    this.file = info.file;
    this.offset = info.offset;
  }
}

/** NOKV_FORMAT: a file has a format version or a feature that this release does not know. */
export class FormatError extends NokvError {
  override readonly name = 'FormatError';
  constructor(
    message: string,
    details: { file: string; found: number | string; supported: number | string; offset?: number },
  ) {
    super('NOKV_FORMAT', message, { details });
  }
}

/** NOKV_MODE: the workdir belongs to a cluster or is prepared for one, but was opened as an embedded database. */
export class ModeError extends NokvError {
  override readonly name = 'ModeError';
  constructor(details: { workdir: string; found: string; supported: string; next?: string }) {
    const { workdir, found, next = '' } = details;
    const more = next === '' ? '' : `; go on with "${next}"`;
    super('NOKV_MODE', `Cannot open ${workdir}: it is in mode "${found}"${more}`, { details });
  }
}

/**
 * NOKV_LOCKED: another process holds the workdir lock, or may hold it. `details.holder` identifies that process as far
 * as possible. `details.retryMs` means that the holder may be dead and that a retry after this delay will tell. `open`
 * retries by itself. `details.isThisProcess` is set if the holder is the calling process, and `details.multiProcess` if
 * it shares the database with others.
 */
export class LockedError extends NokvError {
  override readonly name = 'LockedError';
  constructor(
    details: {
      workdir: string;
      holder: string;
      retryMs?: number;
      isThisProcess?: true;
      multiProcess?: true;
    },
    init: Omit<NokvErrorInit, 'details'> = {},
  ) {
    const { workdir, holder } = details;
    super('NOKV_LOCKED', `Cannot open ${workdir}: held by ${holder}`, { ...init, details });
  }
}

/** NOKV_CLOSED: the database, client, reader, snapshot or scan is closed. `details.call` names the call. */
export class ClosedError extends NokvError {
  override readonly name = 'ClosedError';
  /** `what` names the closed object if it is not the database, such as a snapshot or an iterator. */
  constructor(call: string, what = 'database') {
    const hint = what === 'database' ? {} : { hint: `Make another ${what}` };
    super('NOKV_CLOSED', `Cannot ${call}: the ${what} is closed`, {
      ...hint,
      details: { call, what },
    });
  }
}

/** NOKV_BUSY: a queue is full, or writes are stalled. Retry after `details.backoffMs`. */
export class BusyError extends NokvError {
  override readonly name = 'BusyError';
  /** `details.key` is set if the limit applies to a single key. */
  constructor(message: string, details: { queue: string; limit: number; backoffMs: number; key?: string }) {
    super('NOKV_BUSY', message, { details, retryable: true });
  }
}

/** NOKV_TIMEOUT: a deadline has passed. `outcome` says whether a write may have happened, or may still happen. */
export class TimeoutError extends NokvError {
  override readonly name = 'TimeoutError';
  constructor(message: string, init: NokvErrorInit = {}) {
    const isNothing = init.outcome === 'none';
    const hint = isNothing ? { hint: 'Nothing was written: try again, or allow more time' } : {};
    super('NOKV_TIMEOUT', message, { ...hint, ...init });
  }
}

/**
 * NOKV_READ_ONLY: a write to a database or transaction that is read-only. If a failure has made the database read-only,
 * `cause` is that failure.
 */
export class ReadOnlyError extends NokvError {
  override readonly name = 'ReadOnlyError';
  constructor(message: string, init: NokvErrorInit = {}) {
    super('NOKV_READ_ONLY', message, init);
  }
}

/**
 * The cause of a conflict. 'write', 'read' and 'range' mean that another write committed after the transaction began.
 */
export type ConflictReason =
  | 'condition' // the key does not satisfy the ifValue or ifAbsent option of a write
  | 'write' // the other write touched a key or range that the transaction also writes
  | 'read' // the other write touched a key that the transaction read or found absent
  | 'range' // the other write touched a range that the transaction read
  | 'version' // a key already had a version above the transaction's readVersion
  | 'history'; // the transaction is older than the retained write history, so a conflict cannot be ruled out

/** The details of a ConflictError. This is a type alias because an interface would not be assignable to Details. */
export type ConflictDetails = {
  readonly reason: ConflictReason;
  /**
   * The stored key: as text if it is printable ASCII, otherwise in hexadecimal after `0x`. Null if the key is not
   * known.
   */
  readonly key: string | null;
  /** The sequence number at which the transaction read, or its readVersion. 0 if the reason is `condition`. */
  readonly startTs: number;
  /** The sequence number or version of the conflicting write. 0 if the reason is `condition`. */
  readonly conflictTs: number;
  /**
   * The whole key in hexadecimal, if a write has failed because another call has reserved or locked that key. @internal
   */
  readonly reservedKey?: string;
};

/** The key of a conflict, as the bytes that are stored and as the program wrote it. */
export interface ConflictKey {
  readonly stored: Uint8Array;
  readonly userKey: string;
  readonly collection: string | undefined;
}

/**
 * NOKV_CONFLICT: a write or transaction conflicted with another write, or its condition did not hold. Nothing was
 * written.
 */
export class ConflictError extends NokvError {
  override readonly name = 'ConflictError';
  /**
   * The conflicting key as the program wrote it: without the prefix of its collection, and decoded if it has an
   * encoding. Bytes are text if they are printable UTF-8, and otherwise hexadecimal after `0x`. Undefined if the key is
   * not known.
   */
  readonly userKey: string | undefined;
  /** The name of the key's collection, if it is in one. The names of nested collections are joined with `/`. */
  readonly collection: string | undefined;
  /**
   * The bytes of the conflicting key, including the prefix of its collection, for the layer that can decode
   * them. @internal
   */
  declare readonly storedKey: Uint8Array | undefined;

  constructor(details: ConflictDetails, key?: ConflictKey) {
    const isCondition = details.reason === 'condition';
    const suffix = key === undefined ? '' : keySuffix(key.userKey, key.collection);
    super('NOKV_CONFLICT', CONFLICT_MESSAGES[details.reason] + suffix, {
      details,
      // A conditional write would fail again, whereas a retried transaction reads the new values.
      retryable: !isCondition,
      ...(isCondition ? { hint: 'Read the key again, and decide based on its current value' } : {}),
    });
    this.userKey = key?.userKey;
    this.collection = key?.collection;
    // The property is not enumerable, so that logs do not print the bytes.
    Object.defineProperty(this, 'storedKey', { value: key?.stored });
  }
}

/**
 * Returns the conflict of a transaction whose read has failed, because its snapshot is unavailable. `message` describes
 * that read.
 */
export function conflictOfRead(startTs: number, message: string): ConflictError {
  const error = new ConflictError({ reason: 'history', key: null, startTs, conflictTs: 0 });
  const stack = error.stack?.replace(error.message, () => message);
  return Object.assign(error, { message, stack });
}

/**
 * Replaces the key that an error names, in place, because the retry loop of a transaction recognizes the error by its
 * identity.
 */
export function renameConflictKey(error: ConflictError, userKey: string): void {
  if (userKey === error.userKey) return;
  const { userKey: old, collection } = error;
  const reason = old === undefined ? error.message : error.message.slice(0, -keySuffix(old, collection).length);
  const message = reason + keySuffix(userKey, collection);
  const stack = error.stack?.replace(error.message, () => message);
  Object.assign(error, { userKey, message, stack });
}

/**
 * Makes the error of a failed condition say that its key exists. The message keeps the words that programs may search
 * for.
 */
export function noteExistingKey(error: ConflictError): void {
  const suffix = error.userKey === undefined ? '' : keySuffix(error.userKey, error.collection);
  const message = `${CONFLICT_MESSAGES.condition}, because it already exists${suffix}`;
  Object.assign(error, {
    message,
    hint: 'Use another key, or write without the condition to replace the row',
  });
}

/** Rewrites the error of a failed condition for an `insert`, in place, and adds `details` to its own. */
export function noteExistingRow(error: ConflictError, userKey: string, details: Details): void {
  const message = `Cannot insert: the row already exists${keySuffix(userKey, error.collection)}`;
  Object.assign(error, {
    userKey,
    message,
    stack: error.stack?.replace(/: .*/, () => `: ${message}`),
    details: { ...error.details, ...details },
    hint: 'Use another key. To change the row, call modify, and to replace it, call put',
  });
}

/**
 * Gives a duplicate or a conflict the current stack, and returns the error. These errors arise in a shared commit or in
 * another process, far from the application. In a promise reaction, V8 adds the async functions that await the result,
 * as long as each promise on the way has only one reaction. So call this function on the failure path of a single call,
 * and a write that succeeds captures no stack.
 */
export function atCaller<E>(error: E): E {
  if (error instanceof ConflictError || error instanceof DuplicateError) Error.captureStackTrace(error, atCaller);
  return error;
}

/** A rejection handler that applies `atCaller`. */
export function throwAtCaller(error: unknown): never {
  throw atCaller(error);
}

/** The names are quoted as JSON, so that a line break in a key cannot forge a line in a log. */
function keySuffix(userKey: string, collection: string | undefined): string {
  const place = collection === undefined ? '' : ` in the collection ${JSON.stringify(collection)}`;
  return ` (key ${JSON.stringify(userKey)}${place})`;
}

const CONFLICT_MESSAGES: Readonly<Record<ConflictReason, string>> = {
  condition: 'Cannot write: a key does not have the expected value',
  write: 'Cannot commit: a key of the transaction was changed by another writer first',
  read: 'Cannot commit: a key that the transaction has read was written since',
  range: 'Cannot commit: a range that the transaction has read was written to since',
  version: 'Cannot commit: a key of the transaction has a version above readVersion',
  history: 'Cannot commit: the transaction began too long ago to be checked',
};

/** How a transaction ended. */
export type TransactionEnd = 'committed' | 'rolled back' | 'failed' | 'expired' | 'closed';

/** NOKV_TXN_DONE or NOKV_TXN_EXPIRED: the transaction has ended. `details` names the call, and says how it ended. */
export class TransactionDoneError extends NokvError {
  override readonly name = 'TransactionDoneError';
  constructor(call: string, end: TransactionEnd | 'committing') {
    super(
      end === 'expired' ? 'NOKV_TXN_EXPIRED' : 'NOKV_TXN_DONE',
      `Cannot ${call}: the transaction ${END_MESSAGES[end]}`,
      { details: { call, end } },
    );
  }
}

const END_MESSAGES: Readonly<Record<TransactionEnd | 'committing', string>> = {
  committed: 'was committed',
  'rolled back': 'was rolled back',
  failed: 'has failed',
  expired: 'was open longer than its time limit',
  closed: 'ended when the database was closed',
  committing: 'is being committed',
};

/**
 * NOKV_TXN_TOO_LARGE: a transaction would exceed its memory limit, or has read too much for conflict detection. The
 * failed call did not change it.
 */
export class TransactionTooLargeError extends NokvError {
  override readonly name = 'TransactionTooLargeError';
  constructor(details: Details) {
    const part = 'field' in details ? ` with the index entries of "${String(details.field)}"` : '';
    super('NOKV_TXN_TOO_LARGE', `Cannot go on: the transaction is too large${part}`, { details });
  }
}

/** NOKV_CHANGED: the files of a workdir changed while a read-only process was reading them. This is not corruption. */
export class ChangedError extends NokvError {
  override readonly name = 'ChangedError';
  constructor(what: string, details: Details = {}, init: Omit<NokvErrorInit, 'details'> = {}) {
    super('NOKV_CHANGED', `Changed while reading: ${what}`, {
      retryable: true,
      ...init,
      details,
    });
  }
}

/**
 * Why the Raft core rejected a call. After `failed`, the replica is unusable and must be rebuilt from its storage.
 * After any other reason, its state is unchanged.
 */
export type RaftErrorReason =
  | 'invalid' // a message, an option or a change that cannot be right
  | 'local-message' // a message that never comes from another node
  | 'unknown-peer' // a response from a peer that is not in the group
  | 'limit' // an index or a term would pass 2^53
  | 'compacted' // the log does not reach back that far
  | 'unavailable' // the log does not reach that far
  | 'snapshot-out-of-date' // there is a newer one
  | 'failed'; // an invariant is broken, or the storage threw or contradicts itself

/** The consensus core refused a call. Messages are those of etcd's raft where its scripts compare them. */
export class RaftError extends NokvError {
  override readonly name = 'RaftError';
  readonly reason: RaftErrorReason;

  constructor(reason: RaftErrorReason, message: string, init: Omit<NokvErrorInit, 'details'> = {}) {
    super('NOKV_RAFT', message, { ...init, details: { reason } });
    this.reason = reason;
  }
}

/**
 * Raft dropped a proposal: there is no leader, a leadership transfer is in progress, or too much of the log is
 * uncommitted.
 */
export class ProposalDroppedError extends NokvError {
  override readonly name = 'ProposalDroppedError';
  constructor() {
    super('NOKV_PROPOSAL_DROPPED', 'raft proposal dropped', { retryable: true });
  }
}

/** Two rows have the same fields in a unique index. The code is NOKV_DUPLICATE, and the `name` is `NokvError`. */
export class DuplicateError extends NokvError {
  /** The index and the two rows. A key that is neither a string nor a number is given as text for display. */
  declare readonly details: {
    /** The name of the collection. */
    readonly collection: string;
    /** The name of the unique index. */
    readonly index: string;
    /** The key of the refused row. */
    readonly key: string | number;
    /** The key of the row that already has these fields. */
    readonly existingKey: string | number;
  };

  constructor(message: string, init: { readonly details: DuplicateError['details'] }) {
    super('NOKV_DUPLICATE', message, init);
  }
}

/** The schema of a defined collection has refused a write. The code is NOKV_INVALID, and the `name` is `NokvError`. */
export class SchemaError extends NokvError {
  /** The row and its problems. */
  declare readonly details: Details & {
    /** The name of the collection. */
    readonly collection: string;
    /** The key of the row, as in a `DuplicateError`. It is empty if the schema has refused an `insert`. */
    readonly key: string | number;
    /** The path of the first issue. */
    readonly field: string;
    /** The problems. A path looks like `tags.1`, and is empty for the whole row. */
    readonly issues: readonly { readonly path: string; readonly message: string }[];
  };
}

matchAcrossCopies({
  NokvError,
  IoError,
  CorruptionError,
  FormatError,
  ModeError,
  LockedError,
  ClosedError,
  BusyError,
  TimeoutError,
  ReadOnlyError,
  ConflictError,
  DuplicateError,
  SchemaError,
  TransactionDoneError,
  TransactionTooLargeError,
  ChangedError,
});

/** Returns true if the error or one of its causes has this code. The error may come from any copy of the library. */
export function hasCode(error: unknown, code: NokvErrorCode | 'NOKV_DUPLICATE'): boolean {
  let current: unknown = error;
  for (let depth = 0; depth < 8 && isError(current); depth++) {
    if ('code' in current && current.code === code) return true;
    current = current.cause;
  }
  return false;
}

/** An error as plain data, for transfer from a worker thread. `stack` is the stack of the thread that threw. */
export interface PlainError {
  readonly name: string;
  readonly message: string;
  readonly stack: string;
  /** Absent for an error that lacks the fields of a NokvError. */
  readonly nokv?: {
    readonly code: NokvErrorCode;
    readonly hint: string;
    readonly outcome: Outcome;
    readonly retryable: boolean;
    readonly details: Details;
  };
  readonly cause?: PlainError;
}

/** The maximum depth to which causes are followed. A longer or cyclic chain is truncated. */
const CAUSE_DEPTH_MAX = 8;

/** Anything that was thrown, as data that survives JSON and structured cloning. */
export function errorToPlain(thrown: unknown, depth = 0): PlainError {
  if (!isError(thrown)) return { name: 'Error', message: String(thrown), stack: '' };
  const common = { name: thrown.name, message: thrown.message, stack: thrown.stack ?? '' };
  const cause =
    thrown.cause === undefined || depth === CAUSE_DEPTH_MAX ? {} : { cause: errorToPlain(thrown.cause, depth + 1) };
  if (!hasNokvFields(thrown)) return { ...common, ...cause };
  const { code, hint, outcome, retryable, details } = thrown;
  return { ...common, nokv: { code, hint, outcome, retryable, details }, ...cause };
}

function hasNokvFields(error: Error): error is Error & NonNullable<PlainError['nokv']> {
  return error instanceof NokvError || ('code' in error && error.code === 'NOKV_INVALID');
}

/** The inverse of errorToPlain: the same class, fields, message, stack and causes. */
export function errorFromPlain(plain: PlainError): Error {
  const error = rebuild(plain);
  error.message = plain.message;
  if (plain.stack !== '') error.stack = plain.stack;
  if (plain.cause !== undefined) {
    const value = errorFromPlain(plain.cause);
    Object.defineProperty(error, 'cause', { value, configurable: true, writable: true });
  }
  if (plain.nokv !== undefined) Object.assign(error, plain.nokv);
  return error;
}

/** An instance of the named class; errorFromPlain then sets the fields that all classes share. */
function rebuild(plain: PlainError): Error {
  const { name, message, nokv } = plain;
  if (name === 'TypeError') return new TypeError(message);
  if (name === 'RangeError') return new RangeError(message);
  if (nokv === undefined) {
    if (name === 'AssertionError') return new AssertionError(message);
    const other = new Error(message);
    other.name = name;
    return other;
  }
  const details = nokv.details;
  switch (name) {
    case 'IoError':
      return new IoError(details as unknown as IoErrorDetails);
    case 'CorruptionError':
      return new CorruptionError(String(details['what']), details as unknown as CorruptionDetails);
    case 'FormatError':
      return new FormatError(message, details as ConstructorParameters<typeof FormatError>[1]);
    case 'ModeError':
      return new ModeError(details as ConstructorParameters<typeof ModeError>[0]);
    case 'LockedError':
      return new LockedError(details as ConstructorParameters<typeof LockedError>[0]);
    case 'ClosedError':
      return new ClosedError(String(details['call']), String(details['what'] ?? 'database'));
    case 'BusyError':
      return new BusyError(message, details as ConstructorParameters<typeof BusyError>[1]);
    case 'TimeoutError':
      return new TimeoutError(message);
    case 'ReadOnlyError':
      return new ReadOnlyError(message);
    case 'ChangedError':
      return new ChangedError(message);
    case 'ConflictError':
      return new ConflictError(details as unknown as ConflictDetails);
    case 'TransactionDoneError':
      return new TransactionDoneError(String(details['call']), details['end'] as TransactionEnd);
    case 'TransactionTooLargeError':
      return new TransactionTooLargeError(details);
    case 'RaftError':
      return new RaftError(details['reason'] as RaftErrorReason, message);
    case 'ProposalDroppedError':
      return new ProposalDroppedError();
    default:
      // These two classes have no name of their own.
      if ('issues' in details) return new SchemaError(nokv.code, message);
      return (nokv.code as string) === 'NOKV_DUPLICATE' && 'existingKey' in details
        ? new DuplicateError(message, { details: details as DuplicateError['details'] })
        : new NokvError(nokv.code, message);
  }
}

/**
 * True if a call found no file descriptor. A worker thread that finds none at its start stops without naming the
 * reason.
 */
export function lacksDescriptors({ code, details }: Pick<NokvError, 'code' | 'details'>): boolean {
  const { errno, op } = details;
  return code === 'NOKV_IO' && (errno === 'EMFILE' || errno === 'ENFILE' || op === 'job');
}
