/**
 * Buffers writes of rows, and the changes of their index entries, in one serializable transaction. One round of reads usually serves any
 * number of calls: it has the old rows, the definition, and the claims that the new rows need if the definition has not changed. A second
 * round reads any other claims. The commit validates all of these reads.
 *
 * The writer remembers the rows and claims that it has read or written, so each call sees the calls before it. A refused call buffers
 * nothing.
 */
import { compareArrays } from '../base/bytes/bytes.js';
import { UsedFormats } from '../encoding/conflict-key.js';
import type { RowEntry } from '../engine/requests.js';
import { unmetCondition } from '../engine/shown-key.js';
import { andThen, type Awaitable } from './awaitable.js';
import { type CollectionKeys, idOf, type LiveIndex } from './collection-keys.js';
import { duplicate, type Entry, entryOf, indexedValue, unindexable } from './entries.js';
import type { Expiry, RowAccess } from './host.js';
import { fixedExpiry, type Write } from './writes.js';

/** The entries of a row, in the order of the indexes. */
type Entries = readonly (Entry | undefined)[];

interface RowState {
  readonly value: Uint8Array | undefined;
  /** It is 0 after a write of this transaction, so that no `ifVersion` matches. */
  readonly version: number;
  readonly expiry: Expiry | undefined;
  readonly entries: Entries;
}

/** The effect of a call on one row. */
interface Change {
  readonly write: Write;
  /** The encoded key without a prefix. */
  readonly own: Uint8Array;
  readonly entries: Entries;
}

/** The last write of a stored key in the calls of one `apply`. */
interface Outcome {
  readonly key: Uint8Array;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  readonly expiry: Expiry | undefined;
}

type Outcomes = Map<string, Outcome>;

const NO_ENTRIES: Entries = [];
const ABSENT: RowState = { value: undefined, version: 0, expiry: undefined, entries: NO_ENTRIES };

export class RowWriter {
  readonly #keys: CollectionKeys;
  readonly #transaction: RowAccess;
  /** Undefined until the definition has been read. */
  #indexes: readonly LiveIndex[] | undefined;
  readonly #rows = new Map<string, RowState>();
  /** Maps a claim to the id of the row that holds it, or to undefined if it is free. */
  readonly #owners = new Map<string, string | undefined>();
  /** The TTLs of the buffered puts by stored key. Undefined until there is one. */
  #ttls: Map<string, number> | undefined;

  constructor(keys: CollectionKeys, transaction: RowAccess) {
    this.#keys = keys;
    this.#transaction = transaction;
  }

  /** Buffers the calls in order, and returns for each the error that refuses it, or undefined. Await the result before the next call. */
  apply(calls: readonly (readonly Write[])[]): Awaitable<(Error | undefined)[]> {
    const unread: Write[] = [];
    const wanted: Uint8Array[] = [];
    for (const writes of calls) {
      for (const write of writes) {
        if (this.#rows.has(write.id)) continue;
        this.#rows.set(write.id, ABSENT);
        unread.push(write);
        wanted.push(write.key);
      }
    }
    if (this.#indexes === undefined) wanted.push(this.#keys.definitionKey);
    const expected = this.#indexes ?? this.#keys.lastMaintained;
    const needed = new Map<string, Uint8Array>();
    let plans = calls.map((writes) => this.#plan(expected, writes, needed));
    let at = wanted.length;
    for (const key of needed.values()) wanted.push(key);
    return andThen(this.#transaction.getEntries(wanted), (found) => {
      const indexes = (this.#indexes ??= this.#keys.maintainedOf(found[unread.length]?.value));
      const claims = new Map<string, Uint8Array>();
      unread.forEach((write, i) => this.#noteStored(indexes, write, found[i], claims));
      for (const claim of needed.keys()) {
        const own = found[at++]?.value;
        if (claims.delete(claim) || !this.#owners.has(claim)) this.#noteOwner(claim, own);
      }
      if (indexes !== expected) plans = calls.map((writes) => this.#plan(indexes, writes, claims));
      return andThen(this.#readOwners(claims), () => {
        const outcomes: Outcomes = new Map();
        const refusals = plans.map((plan, i) => {
          if (!Array.isArray(plan)) return plan;
          return this.#applyCall(indexes, calls[i] as readonly Write[], plan, outcomes);
        });
        outcomes.forEach((outcome, id) => this.#buffer(id, outcome));
        return refusals;
      });
    });
  }

  /** Records a stored row, and adds to `claims` those of its claims whose owner is uncertain. */
  #noteStored(
    indexes: readonly LiveIndex[],
    { key, id }: Write,
    row: RowEntry | undefined,
    claims: Map<string, Uint8Array>,
  ): void {
    if (row === undefined) return;
    const own = key.subarray(this.#keys.format.prefix.length);
    const value = indexes.length === 0 ? undefined : indexedValue(this.#keys, row.value);
    const entries = indexes.map((index) => {
      const entry = entryOf(index, own, value);
      if (entry?.isClaim !== true || this.#owners.has(entry.id)) return entry;
      // Another row may hold the claim if a backfill has not reached this row, or if the claim's region has seen it expire first.
      if (index.state === 'ready' && row.expiresAt === 0) this.#owners.set(entry.id, id);
      else claims.set(entry.id, entry.key);
      return entry;
    });
    const expiry = fixedExpiry(row.expiresAt);
    this.#rows.set(id, { value: row.value, version: row.version, expiry, entries });
  }

  /** Computes the entries of the last write of each row in a call, and adds their unknown claims to `claims`. */
  #plan(
    indexes: readonly LiveIndex[],
    writes: readonly Write[],
    claims: Map<string, Uint8Array>,
  ): Change[] | Error {
    const keys = this.#keys;
    const changes: Change[] = [];
    for (const write of writes.length === 1 ? writes : lastWrites(writes)) {
      const own = write.key.subarray(keys.format.prefix.length);
      const entries: Entry[] = [];
      changes.push({ write, own, entries });
      if (write.value === undefined || indexes.length === 0) continue;
      // The entries come from the encoded value, because the encoding may change a field, as JSON does with a date.
      const value = indexedValue(keys, write.value);
      for (const index of indexes) {
        const entry = entryOf(index, own, value);
        if (entry === undefined) return unindexable(keys, index, write.key, value);
        if (entry.isClaim && !this.#owners.has(entry.id)) claims.set(entry.id, entry.key);
        entries.push(entry);
      }
    }
    return changes;
  }

  #readOwners(claims: ReadonlyMap<string, Uint8Array>): Awaitable<void> {
    if (claims.size === 0) return undefined;
    return andThen(this.#transaction.getMany([...claims.values()]), (found) => {
      let i = 0;
      for (const claim of claims.keys()) this.#noteOwner(claim, found[i++]);
    });
  }

  #noteOwner(claim: string, own: Uint8Array | undefined): void {
    this.#owners.set(claim, own && idOf(this.#keys.rowKey(own)));
  }

  #applyCall(
    indexes: readonly LiveIndex[],
    writes: readonly Write[],
    changes: readonly Change[],
    outcomes: Outcomes,
  ): Error | undefined {
    const refusal = this.#unmetCondition(writes) ?? this.#duplicate(indexes, changes);
    if (refusal !== undefined) return refusal;
    // All old entries go first, so that the rows of a batch can exchange their claims.
    for (const change of changes) this.#deleteOldEntries(change, outcomes);
    for (const change of changes) this.#writeRow(indexes, change, outcomes);
    return undefined;
  }

  #stateOf({ id }: Write): RowState {
    return this.#rows.get(id) as RowState;
  }

  #unmetCondition(writes: readonly Write[]): Error | undefined {
    for (const write of writes) {
      if (write.condition === undefined || holds(write.condition, this.#stateOf(write))) continue;
      const error = unmetCondition(write.key);
      new UsedFormats().add(this.#keys.format).decodeKeyOf(error);
      return error;
    }
    return undefined;
  }

  /** Checks the claims in the state after the whole call, in which its rows have given up their old claims. */
  #duplicate(indexes: readonly LiveIndex[], changes: readonly Change[]): Error | undefined {
    const batch =
      changes.length === 1
        ? undefined
        : {
            rows: new Set(changes.map(({ write }) => write.id)),
            claims: new Map<string, string>(),
          };
    for (const { write, entries } of changes) {
      for (let i = 0; i < entries.length; i++) {
        const entry = entries[i] as Entry;
        if (!entry.isClaim) continue;
        const stored = this.#owners.get(entry.id);
        const isFree =
          stored === undefined || stored === write.id || batch?.rows.has(stored) === true;
        const owner = isFree ? batch?.claims.get(entry.id) : stored;
        if (owner !== undefined)
          return duplicate(
            this.#keys,
            indexes[i] as LiveIndex,
            write.key,
            Buffer.from(owner, 'latin1'),
          );
        batch?.claims.set(entry.id, write.id);
      }
    }
    return undefined;
  }

  #deleteOldEntries({ write, entries }: Change, outcomes: Outcomes): void {
    const before = this.#stateOf(write).entries;
    for (let i = 0; i < before.length; i++) {
      const old = before[i];
      if (old === undefined || old.id === entries[i]?.id) continue;
      if (old.isClaim) {
        if (this.#owners.get(old.id) !== write.id) continue;
        this.#owners.set(old.id, undefined);
      }
      outcomes.set(old.id, { key: old.key, value: undefined, expiry: undefined });
    }
  }

  #writeRow(
    indexes: readonly LiveIndex[],
    { write, own, entries }: Change,
    outcomes: Outcomes,
  ): void {
    const old = this.#stateOf(write);
    const { value } = write;
    if (value === undefined) {
      outcomes.set(write.id, { key: write.key, value, expiry: undefined });
      this.#rows.set(write.id, ABSENT);
      return;
    }
    const expiry = write.keepsExpiry && old.value !== undefined ? old.expiry : write.expiry;
    outcomes.set(write.id, { key: write.key, value, expiry });
    // A row that has expired already is absent for the later calls, and holds no claim.
    const isExpired =
      expiry?.expiresAt !== undefined && this.#transaction.hasReached(expiry.expiresAt);
    const isLasting = expiry === undefined && old.expiry === undefined;
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i] as Entry;
      // Only a ready index is sure to have the old entry.
      if (isLasting && entry.id === old.entries[i]?.id && indexes[i]?.state === 'ready') continue;
      outcomes.set(entry.id, { key: entry.key, value: own, expiry });
      if (entry.isClaim) this.#owners.set(entry.id, isExpired ? undefined : write.id);
    }
    this.#rows.set(write.id, isExpired ? ABSENT : { value, version: 0, expiry, entries });
  }

  #buffer(id: string, { key, value, expiry }: Outcome): void {
    const transaction = this.#transaction;
    if (value === undefined) transaction.del(key);
    else transaction.put(key, value, expiry);
    if (expiry?.ttlMs === undefined) {
      this.#ttls?.delete(id);
    } else if (transaction.startTtlsAtCommit !== undefined) {
      // An embedded transaction starts each TTL at its put, which could give a row another expiry time than its entries.
      if (this.#ttls === undefined)
        transaction.startTtlsAtCommit((this.#ttls = new Map<string, number>()));
      this.#ttls.set(id, expiry.ttlMs);
    }
  }
}

/** Returns the last write of each row in a batch. A write with `keepExpiry` inherits the expiry of the write before it. */
function lastWrites(writes: readonly Write[]): Iterable<Write> {
  const last = new Map<string, Write>();
  for (const write of writes) {
    const before = last.get(write.id);
    if (before === undefined || !write.keepsExpiry) last.set(write.id, write);
    else if (before.value === undefined) last.set(write.id, { ...write, keepsExpiry: false });
    else last.set(write.id, { ...before, value: write.value });
  }
  return last.values();
}

function holds({ value, version }: NonNullable<Write['condition']>, row: RowState): boolean {
  if (version !== undefined) return row.version === version;
  if (value === undefined || row.value === undefined) return value === row.value;
  return compareArrays(value, row.value) === 0;
}
