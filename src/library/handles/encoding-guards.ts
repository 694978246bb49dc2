/**
 * Checks the handles of a database or client against the recorded encodings (encoding/encoding-record.ts), and stores
 * the record before the first write.
 *
 * A handle is checked at its first call for rows, and not when it is created. A cluster client could not do otherwise,
 * and a handle that only leads to nested collections misreads nothing. All handles with the same key space and
 * encodings share one guard, so a program that calls `collection` for each request pays for one check.
 *
 * The record changes only by a compare-and-swap, apart from `replace`. Of two handles that race with different
 * encodings, the loser reads the record again and is refused.
 *
 * A member of `multiProcess` sends its first writes behind the swap, with a condition on the proposed record. Its
 * handles must therefore not race if their encodings fit each other: a later swap extends the pending proposal.
 */

import { andThen, type Awaitable } from '../../base/awaitable.js';
import { ConflictError, hasCode, NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { COLLECTIONS_MARK } from '../../base/rows/collection-key.js';
import { BYTE_ROWS } from '../encoding/call-options.js';
import {
  conflictingFields,
  decodeRecord,
  encodeRecord,
  type EncodingRecord,
  type FormatGuard,
  isEmptyRecord,
  mustHoldTextNumbers,
  mustMatchRecord,
  RECORD_FIELDS,
  recordKeyOf,
  type RunningCheck,
} from '../encoding/encoding-record.js';
import type { EncodingName } from '../encoding/encoding.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { Found } from './backend.js';

/** The number of key spaces whose guards are kept. A key space that has been dropped is checked again. */
const KEY_SPACES_MAX = 10_000;
/** Rows that are older than the record are tested from both ends of their key space, up to these limits for each. */
const TESTED_ROWS = 32;
const TESTED_BYTES = MIB;
/** If the tested values also decode with another of these encodings, they do not prove the encoding of a handle. */
const RIVAL_ENCODINGS: readonly EncodingName[] = ['json', 'msgpack'];

export interface TestedRange {
  readonly reverse: boolean;
  readonly limit: number;
  readonly prefix?: Uint8Array;
  readonly lt?: Uint8Array;
}

export interface TestedScan {
  take(count: number): Awaitable<readonly { readonly key: Uint8Array; readonly value: Uint8Array }[]>;
  close(): void;
}

/** The byte-level calls that the guards need. `key` is always the stored key of a record. */
export interface RecordStore {
  /** True if the database is closed. The call that has asked for a check then reports that itself. */
  readonly isClosed: boolean;
  /** True if swaps and writes take effect in the order of their calls. */
  readonly isOrdered?: boolean;
  read(key: Uint8Array): Awaitable<Found>;
  /**
   * Stores a record if the stored one is still `expected`, and otherwise rejects with a ConflictError. A store that
   * has no rivals returns undefined once it has queued the write, and calls `onFailure` if the write fails later.
   */
  swap(key: Uint8Array, value: Uint8Array, expected: Found, onFailure: () => void): Awaitable<void>;
  /** Stores a record, or deletes it if `value` is undefined. */
  replace(key: Uint8Array, value: Found): Promise<void>;
  scan(range: TestedRange): TestedScan;
  /** Throws or rejects if the collection is defined. It may have been defined since its handle was created. */
  mustBePlain(prefix: Uint8Array): Awaitable<void>;
  /** Makes `sync` and `close` wait for a check, which a write may be waiting for. */
  track?(check: Promise<void>): void;
  /** Returns a rejected promise once `close` has been called. A later call must not join a check that it waits for. */
  refuseIfClosing?(): Promise<never> | undefined;
}

/** The record that a key space will have when its pending swaps have succeeded. Their checks share this object. */
interface Proposal {
  readonly key: Uint8Array;
  value: Uint8Array;
}

/** The guards of one database or client. */
export class EncodingGuards {
  readonly store: RecordStore;
  /** The pending proposals of an ordered store, by the prefix of their key space as Latin-1 text. */
  readonly proposals = new Map<string, Proposal>();
  /** The guards of each key space, by its prefix as Latin-1 text. */
  readonly #guards = new Map<string, Guard[]>();

  constructor(store: RecordStore) {
    this.store = store;
  }

  /** Returns the format with its guard, for a handle. */
  guarded(format: RowFormat): RowFormat {
    const { prefix, record } = format;
    const isSame = ({ wanted, isOfCounters }: Guard): boolean =>
      !isOfCounters && RECORD_FIELDS.every((field) => wanted[field] === record[field]);
    return format.guardedBy(this.#guards.get(idOf(prefix))?.find(isSame) ?? this.add(new Guard(this, prefix, record)));
  }

  /** Lets `reset` reach a guard. */
  add(guard: Guard): Guard {
    const id = idOf(guard.prefix);
    const guards = this.#guards.get(id) ?? [];
    if (!guards.includes(guard)) guards.push(guard);
    this.#guards.set(id, guards);
    if (this.#guards.size > KEY_SPACES_MAX) this.#drop(this.#guards.keys().next().value as string);
    return guard;
  }

  /** Makes the handles of a key space check again, because its record or its definition has changed. */
  reset(prefix: Uint8Array): void {
    for (const guard of this.#guards.get(idOf(prefix)) ?? []) guard.pass(false, false);
  }

  #drop(id: string): void {
    for (const guard of this.#guards.get(id) ?? []) guard.pass(false, false);
    this.#guards.delete(id);
  }

  /** Implements `recordEncodings`. */
  async replace({ prefix, record }: RowFormat): Promise<void> {
    await this.store.replace(recordKeyOf(prefix), isEmptyRecord(record) ? undefined : encodeRecord(record));
    this.reset(prefix);
  }
}

class Guard implements FormatGuard {
  isReadable = false;
  isWritable = false;
  readonly prefix: Uint8Array;
  readonly wanted: EncodingRecord;
  /** True if this guard is the `counters` of another one. */
  readonly isOfCounters: boolean;
  readonly #guards: EncodingGuards;
  /** True for a root without built-in encodings, which has nothing to check or to record. */
  readonly #fitsAnyRecord: boolean;
  #counters: Guard | undefined = undefined;
  /** The running checks, by their argument `isStoring`. */
  readonly #running = new Map<boolean, RunningCheck>();
  #proposal: RunningCheck['proposal'] = undefined;

  constructor(guards: EncodingGuards, prefix: Uint8Array, wanted: EncodingRecord, isOfCounters = false) {
    this.#guards = guards;
    this.prefix = prefix;
    this.wanted = wanted;
    this.isOfCounters = isOfCounters;
    this.#fitsAnyRecord = prefix.length === 0 && !isOfCounters && isEmptyRecord(wanted);
    this.pass(false, false);
  }

  get counters(): Guard {
    return (this.#counters ??= new Guard(this.#guards, this.prefix, {}, true));
  }

  pass(isReadable: boolean, isWritable: boolean): void {
    this.isReadable = isReadable || this.#fitsAnyRecord;
    this.isWritable = isWritable || this.#fitsAnyRecord;
  }

  check(isStoring: boolean): RunningCheck | undefined {
    const { store } = this.#guards;
    if (isStoring ? this.isWritable : this.isReadable) return undefined;
    const refused = store.refuseIfClosing?.();
    if (refused !== undefined) return { done: refused, proposal: undefined };
    if (this.#running.has(isStoring) || store.isClosed) return this.#running.get(isStoring);
    this.#guards.add(this);
    this.#proposal = undefined;
    const checked = this.#run(isStoring);
    if (!(checked instanceof Promise)) return undefined;
    const done = checked
      .catch((error: unknown) => {
        // A role may have a grant of only some keys. If it may not read or store the record, it goes on without.
        if (!hasCode(error, 'NOKV_DENIED')) throw error;
        this.pass(true, true);
      })
      .finally(() => this.#running.delete(isStoring));
    done.catch(() => undefined);
    store.track?.(done);
    const running = { done, proposal: this.#proposal };
    this.#running.set(isStoring, running);
    return running;
  }

  #run(isStoring: boolean): Awaitable<void> {
    const { store } = this.#guards;
    const key = recordKeyOf(this.prefix);
    if (this.isOfCounters) {
      return andThen(store.read(key), (bytes) => {
        mustHoldTextNumbers(decodeRecord(bytes, this.prefix), this.prefix);
        this.pass(true, true);
      });
    }
    const stored = isEmptyRecord(this.wanted) ? undefined : store.read(key);
    const isPlain = this.prefix.length === 0 ? undefined : store.mustBePlain(this.prefix);
    const found = isPlain === undefined ? stored : Promise.all([stored, isPlain]).then(([bytes]) => bytes);
    return andThen(found, (bytes) => this.#judge(key, bytes, isStoring));
  }

  #judge(key: Uint8Array, stored: Found, isStoring: boolean): Awaitable<void> {
    const { prefix, wanted } = this;
    const { store } = this.#guards;
    const record = decodeRecord(stored, prefix);
    this.pass(false, false);
    mustMatchRecord(record, wanted, prefix);
    const isRecorded = RECORD_FIELDS.every((field) => !wanted[field] || record[field]);
    this.pass(true, isRecorded);
    if (isRecorded || !isStoring) return undefined;
    const isNew = wanted.valueEncoding !== undefined && record.valueEncoding === undefined;
    const rivals = isNew ? RIVAL_ENCODINGS.filter((name) => name !== wanted.valueEncoding) : [];
    return andThen(fitsRows(store, BYTE_ROWS.with(wanted, prefix), rivals), (fits) => {
      if (fits) return this.#record(key, stored, record);
      // A rival with other encodings may have stored its record and these rows since the record was read.
      return andThen(store.read(key), (now) =>
        idOf(now) === idOf(stored) ? this.pass(true, true) : this.#judge(key, now, true),
      );
    });
  }

  #record(key: Uint8Array, stored: Found, record: EncodingRecord): Awaitable<void> {
    const guards = this.#guards;
    const { prefix, wanted } = this;
    const id = idOf(prefix);
    const pending = guards.proposals.get(id);
    const proposed = pending && decodeRecord(pending.value, prefix);
    const extended = proposed && conflictingFields(proposed, wanted).length === 0 ? pending : undefined;
    const base = (extended && proposed) ?? record;
    const { keyEncoding = base.keyEncoding, valueEncoding = base.valueEncoding } = wanted;
    const value = encodeRecord({ keyEncoding, valueEncoding });
    const succeed = (): void => {
      guards.reset(prefix);
      this.pass(true, true);
    };
    const swapped = guards.store.swap(key, value, extended?.value ?? stored, () => guards.reset(prefix));
    if (!(swapped instanceof Promise)) return succeed();
    const proposal = (this.#proposal = Object.assign(extended ?? { key }, { value }));
    if (pending === undefined && guards.store.isOrdered === true) guards.proposals.set(id, proposal);
    const withdraw = (): void => {
      if (guards.proposals.get(id) === proposal) guards.proposals.delete(id);
    };
    const end = (): void => {
      if (proposal.value === value) withdraw();
      succeed();
    };
    return swapped.then(end, (error: unknown) => {
      // The swaps that extend this one fail too, so the next attempt must not extend them.
      withdraw();
      if (!(error instanceof ConflictError)) throw error;
      return this.#run(true);
    });
  }
}

/**
 * Returns true if the key space has no rows, or if the format decodes its first and last rows and none of the rival
 * value encodings decodes them all.
 */
function fitsRows(store: RecordStore, format: RowFormat, rivals: readonly EncodingName[]): Awaitable<boolean> {
  const { prefix } = format;
  const range = { limit: TESTED_ROWS, ...(prefix.length === 0 ? { lt: COLLECTIONS_MARK } : { prefix }) };
  let rows = 0;
  let fitting = rivals;
  const decodesRest = (scan: TestedScan, bytes: number): Awaitable<boolean> =>
    andThen(scan.take(1), ([row]) => {
      if (row === undefined) return true;
      rows++;
      if (!decodesRow(format, row.key, row.value)) return false;
      fitting = fitting.filter((valueEncoding) => decodesRow(format.with({ valueEncoding }), row.key, row.value));
      return bytes + row.value.length >= TESTED_BYTES || decodesRest(scan, bytes + row.value.length);
    });
  const decodesEnd = (reverse: boolean): Awaitable<boolean> => {
    let scan: TestedScan | undefined;
    let result: Awaitable<boolean> = false;
    try {
      result = decodesRest((scan = store.scan({ reverse, ...range })), 0);
    } catch (error) {
      result = unreadable(error);
    }
    if (result instanceof Promise) return result.catch(unreadable).finally(() => scan?.close());
    scan?.close();
    return result;
  };
  const fitsRest = (): Awaitable<boolean> => andThen(decodesEnd(true), (decodes) => decodes && fitting.length === 0);
  return andThen(decodesEnd(false), (decodes) => decodes && (rows === 0 || fitsRest()));
}

/** A corrupt table or a lost region must not stop the writes of other keys. */
function unreadable(error: unknown): false {
  if (error instanceof NokvError) return false;
  throw error;
}

function decodesRow(format: RowFormat, key: Uint8Array, value: Uint8Array): boolean {
  try {
    format.valueFrom(value, format.keyFrom(key));
    return true;
  } catch {
    return false;
  }
}

const idOf = (bytes: Found): string => Buffer.from(bytes ?? []).toString('latin1');
