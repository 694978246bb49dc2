/**
 * Evaluates writes on the leader: it checks locks, conditions and the read set, and turns each write into plain row
 * changes.
 *
 * A write is evaluated on the applied state, overlaid with the entries in flight and with the draft of the next entry.
 * It therefore never waits for an earlier write to commit, and a hot key does not cost one Raft round trip per write.
 */

import { EMPTY_BYTES, equalBytes } from '../../../base/bytes/bytes.js';
import { NokvError } from '../../../base/errors.js';
import type { RowRange } from '../../../base/key-range.js';
import { KEY_BYTES_MAX, MIB } from '../../../base/limits.js';
import { rowName } from '../../../base/rows/row-name.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { KIND_DELETE, KIND_PUT } from '../../../engine/entry.js';
import { FRAME_BYTES_MAX_CALL } from '../../rpc/format.js';
import {
  CLEAR_BYTES_MAX,
  CLEAR_RANGES_MAX,
  CLEAR_REFUSED,
  CLEAR_ROWS_MAX,
  type Condition,
  type FoundValue,
  hasUpdate,
  type PutOperation,
  type RowOperation,
  type Unchanged,
  UNCHANGED_BYTES_MAX,
  UNCHANGED_MAX,
  WRITE_BYTES_MAX,
  WRITE_OPERATIONS_MAX,
  type WriteCall,
} from '../../rpc/messages/kv.js';
import type { PrewriteCall, RowKey, TransactionId } from '../../rpc/messages/txn.js';
import type { EntryProgress } from '../../rpc/slow/request-trace.js';
import type { RequestRecord } from '../region/entry.js';
import type { Ingest } from '../region/ingest.js';
import type { RegionMeta } from '../region/metadata.js';
import { rangesIn, RowIndex } from '../row-index.js';
import { completeNames, UNNAMED } from '../row-name.js';
import { type HeldLock, TransactionChanges } from './lock-table.js';
import { keyLocked, type LockView } from './lock-view.js';
import type { Proposals } from './proposals.js';
import { familyNameOf, type RegionReader, TIME_UNKNOWN } from './region-reader.js';
import { resolveUpdates } from './resolve-updates.js';

/** An entry must fit one frame to the followers, together with the smaller writes that share it. */
const ENTRY_BYTES_MAX = FRAME_BYTES_MAX_CALL - 2 * MIB;
/** An upper bound on the bytes that a lock takes in an entry, apart from its keys and its value. */
const LOCK_OVERHEAD_BYTES = 56;

/** The fields that a plain write and a prewrite have in common. */
export type Write = Omit<WriteCall, 'kind'>;

/**
 * Validates a write, so that every replica can apply its entry, and returns its size. @throws NokvError NOKV_INVALID
 */
export function checkWrite(call: Write): number {
  const { conditions, unchanged = [], clears = [], operations } = call;
  if (operations.length + conditions.length > WRITE_OPERATIONS_MAX) {
    throw invalid(`more than ${WRITE_OPERATIONS_MAX} operations`);
  }
  if (unchanged.length > UNCHANGED_MAX) throw invalid(`more than ${UNCHANGED_MAX} reads`);
  if (clears.length > CLEAR_RANGES_MAX) {
    throw invalid(`more than ${CLEAR_RANGES_MAX} ranges to clear`);
  }
  let bytes = 0;
  for (const { family, key, value } of conditions) {
    checkKey(family, key);
    bytes += key.length + (value?.length ?? 0);
  }
  let readBytes = 0;
  for (const { family, rows } of unchanged) {
    familyNameOf(family);
    for (const key of 'key' in rows ? [rows.key] : [rows.start, rows.end]) {
      if (key === undefined) continue;
      checkKey(family, key);
      readBytes += key.length;
    }
  }
  for (const { family, start, end } of clears) {
    for (const key of [start, end]) if (key !== undefined) checkKey(family, key);
    familyNameOf(family);
  }
  for (const operation of operations) {
    checkKey(operation.family, operation.key);
    bytes += operation.key.length;
    if (operation.type !== 'put') continue;
    bytes += operation.value.length;
    if (!isTime(operation.ttlMs) || !isTime(operation.expiresAt)) throw invalid('bad expiry');
  }
  if (bytes > WRITE_BYTES_MAX) throw invalid(`${bytes} bytes exceed ${WRITE_BYTES_MAX}`);
  if (readBytes > UNCHANGED_BYTES_MAX) {
    throw invalid(`${readBytes} bytes of keys that were read exceed ${UNCHANGED_BYTES_MAX}`);
  }
  return bytes + readBytes;
}

/** The primary key becomes the key of a commit record, and startTs its version. @throws NokvError NOKV_INVALID */
export function checkTransaction({ startTs, primary }: TransactionId): void {
  checkKey(primary.family, primary.key);
  if (startTs === 0) throw invalid('a transaction without a start timestamp');
}

/**
 * Every lock repeats the primary key, and the commit names every key twice. So both entries may be far larger than the
 * request.
 * @throws NokvError NOKV_INVALID when the followers could not receive one of them
 */
function checkLockBytes({ transaction, clears = [] }: PrewriteCall, operations: readonly RowOperation[]): void {
  const primaryBytes = transaction.primary.key.length;
  let [prewriteBytes, commitBytes] = [0, 0];
  for (const operation of operations) {
    const { length } = operation.key;
    const bytes = LOCK_OVERHEAD_BYTES + length + (operation.type === 'put' ? operation.value.length : 0);
    prewriteBytes += bytes + primaryBytes;
    commitBytes += bytes + length;
  }
  const bytes = Math.max(prewriteBytes, commitBytes);
  if (bytes <= ENTRY_BYTES_MAX) return;
  if (clears.length > 0) throw tooManyToClear();
  throw invalid(`the locks of the transaction take ${bytes} bytes, more than ${ENTRY_BYTES_MAX}`);
}

export function checkKey(family: number, key: Uint8Array): void {
  familyNameOf(family);
  if (key.length <= KEY_BYTES_MAX) return;
  throw invalid(`a key of ${key.length} bytes, more than ${KEY_BYTES_MAX}`);
}

function isTime(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

function tooManyToClear(): NokvError {
  return new NokvError('NOKV_INVALID', 'Cannot clear a range in one write: it has too many rows', {
    details: { reason: CLEAR_REFUSED, rowsMax: CLEAR_ROWS_MAX },
    hint: 'Clear smaller ranges, one after another',
  });
}

function invalid(reason: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot write: ${reason}`);
}

/** The log entry that the leader is assembling from one or more requests. */
export class EntryDraft {
  readonly version: number;
  readonly timeMs: number;
  readonly commands: RequestRecord[] = [];
  readonly operations: BatchOperation[] = [];
  /** The `rowName` of each operation, as far as it has been needed. */
  readonly names: string[] = [];
  readonly changes = new TransactionChanges();
  bytes = 0;
  /** An entry with an ingest takes no other request. */
  ingest: Ingest | undefined = undefined;
  /** True if the entry issues its version as a timestamp. It then takes no other request. */
  isTimestamp = false;
  /** Set by the first traced write that waits for the entry. */
  progress: EntryProgress | undefined = undefined;
  /** The last change of each row among the first `#indexed` operations, by `rowName`. */
  #index: Map<string, BatchOperation> | undefined;
  #indexed = 0;

  constructor(version: number, timeMs: number) {
    this.version = version;
    this.timeMs = timeMs;
  }

  /** A caller that has the `rowName` passes it, to save computing it again. */
  add(operation: BatchOperation, name?: string): void {
    if (name !== undefined) completeNames(this.names, this.operations).push(name);
    this.operations.push(operation);
    this.bytes += operation.key.length + operation.value.length;
  }

  /**
   * Returns the last change of the row with this `rowName`. The index is built on demand, because blind writes do not
   * need it.
   */
  lastChangeOf(name: string): BatchOperation | undefined {
    const { operations } = this;
    const names = completeNames(this.names, operations);
    for (; this.#indexed < names.length; this.#indexed++) {
      const own = names[this.#indexed] as string;
      if (own !== UNNAMED) (this.#index ??= new Map()).set(own, operations[this.#indexed]);
    }
    return this.#index?.get(name);
  }
}

export class WriteEvaluator {
  readonly #reader: RegionReader;
  readonly #proposals: Proposals;
  readonly #locks: LockView;

  constructor(reader: RegionReader, proposals: Proposals, locks: LockView) {
    this.#reader = reader;
    this.#proposals = proposals;
    this.#locks = locks;
  }

  /**
   * Adds a validated write to the draft and returns -1. If a condition fails, it adds nothing and returns the index of
   * that condition.
   * @throws NokvError NOKV_INVALID if the write clears too many rows, or NOKV_KEY_LOCKED; the errors of `updatedValue`.
   * The draft is then unchanged.
   */
  evaluate(call: Write, draft: EntryDraft, region: RegionMeta): number {
    this.checkLocks(call, draft, 0);
    const unmet = this.firstUnmet(call, draft, region);
    if (unmet >= 0) return unmet;
    for (const operation of this.operationsOf(call, draft, region)) {
      draft.add(changeOf(operation, draft));
    }
    return -1;
  }

  /**
   * Checks that no key of the write is locked, except by the transaction whose startTs is `own`. @throws NokvError
   * NOKV_KEY_LOCKED
   */
  checkLocks(call: Write, draft: EntryDraft, own: number): void {
    const lock = this.findLock(call, draft, own);
    if (lock !== undefined) throw keyLocked(lock, draft.timeMs);
  }

  /** Returns the lock for which `checkLocks` would throw. */
  findLock(call: Write, draft: EntryDraft, own: number): HeldLock | undefined {
    const { changes, timeMs } = draft;
    const rangeLock = this.#locks.ranges.find(call.operations, own, timeMs);
    if (rangeLock !== undefined || this.#locks.isEmpty(changes)) return rangeLock;
    const others = new RowIndex(() => this.#locks.ofOthers(changes, own, rangesOf(call)));
    const lockOnRow = (row: RowKey): HeldLock | undefined => {
      const lock = this.#locks.on(row, changes);
      return lock?.start === own ? undefined : lock;
    };
    const lockOnRead = (read: Unchanged): HeldLock | undefined =>
      'key' in read.rows
        ? lockOnRow({ family: read.family, key: read.rows.key })
        : others.findChange(read, ({ key, putExpiresAt }) => this.#reader.isUpdate(read, key, putExpiresAt, timeMs));
    let lock: HeldLock | undefined;
    for (const row of call.conditions) lock ??= lockOnRow(row);
    for (const row of call.operations) lock ??= lockOnRow(row);
    for (const read of call.unchanged ?? []) lock ??= lockOnRead(read);
    for (const range of call.clears ?? []) lock ??= others.find(range);
    return lock;
  }

  /**
   * Returns the index of the first condition that fails, or -1. The reads of the read set are numbered after the
   * conditions.
   */
  firstUnmet({ conditions, unchanged = [] }: Write, draft: EntryDraft, region: RegionMeta): number {
    const unmet = conditions.findIndex((condition) => !this.#holds(condition, draft, region));
    if (unmet >= 0) return unmet;
    const inFlight = new RowIndex(() => this.#inFlight(draft));
    const changed = unchanged.findIndex((read) => !this.#isUnchanged(read, draft, region, inFlight));
    return changed < 0 ? -1 : conditions.length + changed;
  }

  /**
   * Returns a delete for each row that the write clears, followed by its operations, whose updates are resolved.
   * @throws NokvError NOKV_INVALID if they exceed an entry; the errors of `updatedValue`
   */
  operationsOf(call: Write | PrewriteCall, draft: EntryDraft, region: RegionMeta): readonly RowOperation[] {
    const { clears = [] } = call;
    const given = clears.length === 0 ? call.operations : [...this.#cleared(clears, draft, region), ...call.operations];
    const operations = call.operations.some(hasUpdate)
      ? resolveUpdates(given, draft.timeMs, (family, key) => this.#find(family, key, draft, region))
      : given;
    if ('transaction' in call) checkLockBytes(call, operations);
    return operations;
  }

  /**
   * Returns a delete for each row in the ranges, including rows that are still in flight. The limits apply to all
   * ranges together.
   */
  #cleared(ranges: readonly RowRange[], draft: EntryDraft, region: RegionMeta): RowOperation[] {
    const puts = new RowIndex(() => this.#inFlight(draft).filter(({ kind }) => kind === KIND_PUT));
    const deletes: RowOperation[] = [];
    let bytes = 0;
    for (const range of ranges) {
      const { family } = range;
      const stored = this.#reader.keysIn(range, region);
      if (stored === undefined) throw tooManyToClear();
      for (const key of [...stored, ...puts.filter(range).map((put) => put.key)]) {
        deletes.push({ type: 'del', family, key });
        bytes += key.length;
      }
      // A scan stops only after the key that exceeds its limit, so the check allows for one more key.
      if (deletes.length > CLEAR_ROWS_MAX || bytes > CLEAR_BYTES_MAX + KEY_BYTES_MAX) throw tooManyToClear();
    }
    return deletes;
  }

  /**
   * Returns a new array of the row changes that are evaluated but not applied yet. The keys of a region's changes are
   * always bytes.
   */
  #inFlight(draft: EntryDraft): (BatchOperation & RowKey)[] {
    return this.#proposals.operations().concat(draft.operations) as (BatchOperation & RowKey)[];
  }

  #holds({ family, key, value, version }: Condition, draft: EntryDraft, region: RegionMeta): boolean {
    const row = this.#find(family, key, draft, region);
    if (version !== undefined) return row?.version === version;
    const found = row?.value;
    if (found === undefined || value === undefined) return found === value;
    return found.length === value.length && equalBytes(found, 0, value, 0, value.length);
  }

  /**
   * Validates one read of a read set. A read waits for the entries in flight that write into its snapshot, so any
   * remaining change of a range is a conflict, unless it leaves a set of keys as it is. A key may also be one that the
   * transaction has only written. Its change in flight can then be older than the transaction, because the leader
   * answers a write before it applies it.
   */
  #isUnchanged(
    read: Unchanged,
    draft: EntryDraft,
    { safePoint }: RegionMeta,
    inFlight: RowIndex<BatchOperation & RowKey>,
  ): boolean {
    const { family, rows, since, expiresAt } = read;
    // Compaction may have dropped a delete below the safe point, so an older read cannot be validated.
    if (since < safePoint || !isLive(expiresAt, draft.timeMs)) return false;
    const name = 'key' in rows ? rowName(family, rows.key) : undefined;
    const isWritten =
      name !== undefined
        ? (this.#proposals.rowNamed(name)?.version ?? 0) > since || draft.lastChangeOf(name) !== undefined
        : inFlight.findChange(
            read,
            (put) => put.kind === KIND_PUT && this.#reader.isUpdate(read, put.key, put.expiresAt, draft.timeMs),
          ) !== undefined;
    return !isWritten && this.#reader.isUnchanged(read, draft.timeMs);
  }

  /** Returns the row of a key as of the draft, including its changes and judged at its time. */
  #find(family: number, key: Uint8Array, draft: EntryDraft, region: RegionMeta): FoundValue | undefined {
    const operation = draft.lastChangeOf(rowName(family, key));
    if (operation !== undefined) {
      const { kind, value, expiresAt, version } = operation;
      return kind === KIND_PUT && isLive(expiresAt, draft.timeMs) ? { version, value, expiresAt } : undefined;
    }
    const pending = this.#proposals.row(family, key);
    if (pending !== undefined) {
      const { value, expiresAt, version } = pending;
      return value !== undefined && isLive(expiresAt, draft.timeMs) ? { version, value, expiresAt } : undefined;
    }
    // The entry carries the draft's time, so a row that has expired by then is gone for every replica.
    const times = { regionMs: region.nowMs, leaderMs: draft.timeMs };
    const stored = this.#reader.value(family, key, times);
    if (stored === TIME_UNKNOWN || stored === undefined) return undefined;
    return { version: this.#reader.foundVersion, ...stored };
  }
}

function rangesOf({ unchanged = [], clears = [] }: Write): RowRange[] {
  return [...rangesIn(unchanged), ...clears];
}

export function isLive(expiresAt: number, nowMs: number): boolean {
  return expiresAt === 0 || expiresAt > nowMs;
}

export function changeOf(operation: RowOperation, { version, timeMs }: EntryDraft): BatchOperation {
  const { family, key } = operation;
  if (operation.type === 'del') return deletion(family, key, version);
  const { value } = operation;
  return { kind: KIND_PUT, family, key, value, expiresAt: expiryOf(operation, timeMs), version };
}

export function deletion(family: number, key: Uint8Array, version: number): BatchOperation {
  return { kind: KIND_DELETE, family, key, value: EMPTY_BYTES, expiresAt: 0, version };
}

/**
 * Returns the expiry time in wall milliseconds, or 0 for never. A time that an entry cannot store becomes the latest
 * one that it can.
 */
export const expiryOf = ({ ttlMs, expiresAt }: PutOperation, timeMs: number): number =>
  ttlMs > 0 ? Math.min(timeMs + ttlMs, Number.MAX_SAFE_INTEGER) : expiresAt;
