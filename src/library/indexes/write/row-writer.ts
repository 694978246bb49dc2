/**
 * Buffers writes of rows, and the changes of their index entries, in one serializable transaction. One round of reads
 * usually serves any number of calls: it has the old rows, the definition, and the claims that the new rows need if the
 * definition has not changed. A second round reads any other claims. The commit validates all of these reads.
 *
 * The writer remembers the rows and claims that it has read or written, so each call sees the calls before it. A
 * refused call buffers nothing.
 *
 * The arrays on the hot path are built with loops. V8 gives the result of `map` another elements kind once the caller
 * is optimized, which would deoptimize the functions that read the array.
 */

import { andThen, type Awaitable } from '../../../base/awaitable.js';
import { compareArrays } from '../../../base/bytes/bytes.js';
import { pooledCopy } from '../../../base/bytes/pooled-bytes.js';
import { unmetCondition } from '../../../engine/shown-key.js';
import { UsedFormats } from '../../encoding/conflict-key.js';
import { type CollectionLayout, idOf, type LiveIndex, type Maintained } from '../collection-keys.js';
import {
  addEntries,
  duplicate,
  type Entries,
  entriesOf,
  type Entry,
  includesEntry,
  indexedValue,
  unindexable,
} from '../format/entries.js';
import type { Expiry, ReadRow, RowAccess } from '../host.js';
import { explainInsert } from '../index-errors.js';
import { ArrayLoad, hasEach } from './array-load.js';
import { hasRange, withoutRanges } from './range-deletes.js';
import { type Change, RowClaims } from './row-claims.js';
import { fixedExpiry, plainWrite, type Write } from './writes.js';

interface RowState {
  readonly value: Uint8Array | undefined;
  /** It is 0 after a write of this transaction, so that no `ifVersion` matches. */
  readonly version: number;
  readonly expiry: Expiry | undefined;
  readonly entries: Entries;
}

/** A row and the definition, which the transaction has read before its first write. */
export interface ReadAhead {
  readonly key: Buffer;
  readonly row: ReadRow | undefined;
  readonly definition: Uint8Array | undefined;
}

type Calls = readonly (readonly Write[])[];
/** The changes of a call, or the error for a row that cannot be indexed or contradicts its key. */
type Plan = Change[] | Error;
/** The stored keys of claims, by `Entry.claim`. */
type Claims = Map<string, Uint8Array>;

const NO_ENTRIES: Entries = [];
const ABSENT: RowState = { value: undefined, version: 0, expiry: undefined, entries: NO_ENTRIES };

const isCheckedInRows = (index: LiveIndex): boolean => index.needsRowCheck;

export class IndexedRowWriter {
  /** If this is set before the first call, the writer does not repeat those reads. */
  ahead: ReadAhead | undefined = undefined;
  readonly #keys: CollectionLayout;
  readonly #transaction: RowAccess;
  /** Undefined until the definition has been read. */
  #indexes: Maintained | undefined;
  readonly #rows = new Map<string, RowState>();
  /** Maps a claim to the id of the row that holds it, or to undefined if it is free. */
  readonly #claimants = new Map<string, string | undefined>();
  /** Undefined unless an index has `needsRowCheck`. */
  #rowClaims: RowClaims | undefined;
  /** Undefined unless an index has `each`. */
  #load: ArrayLoad | undefined;
  #isDivisible = false;
  /** The TTLs of the buffered puts by stored key. Undefined until there is one. */
  #ttls: Map<string, number> | undefined;
  /** The ids of the rows that a predecessor may have written. See `succeed`. */
  #inherited: readonly string[] | undefined;

  /**
   * A caller that has already read the definition in this transaction passes its `indexes`, which saves reading it
   * again.
   */
  constructor(keys: CollectionLayout, transaction: RowAccess, indexes?: Maintained) {
    this.#keys = keys;
    this.#transaction = transaction;
    this.#indexes = indexes;
  }

  /**
   * Takes over from a writer of the same transaction whose memory a rollback has invalidated. A pass over the rows does
   * not see buffered writes, so this writer must read the rows of its predecessor again.
   */
  succeed(other: IndexedRowWriter): void {
    this.#inherited = other.#rowClaims === undefined ? other.#inherited : [...other.#rows.keys()];
  }

  /** The claims of the old and the new rows of all calls so far. */
  get claims(): string[] {
    return [...this.#claimants.keys()];
  }

  #withInherited(calls: Calls): Calls {
    if (this.#inherited === undefined || this.#rowClaims !== undefined) return calls;
    return [this.#inherited.map((id) => plainWrite(Buffer.from(id, 'latin1'), undefined)), ...calls];
  }

  /**
   * Buffers the calls in order, and returns for each the error that refuses it, or undefined. Await the result before
   * the next call. A caller that answers NOKV_TXN_TOO_LARGE with smaller transactions passes `isDivisible`, and then
   * gets that error for fewer entries.
   */
  apply(calls: Calls, isDivisible = false): Awaitable<(Error | undefined)[]> {
    if (calls.some(hasRange)) {
      const reading = withoutRanges(this.#keys, this.#transaction, calls);
      return andThen(reading, (single) => this.apply(single, isDivisible));
    }
    this.#isDivisible = isDivisible;
    const { ahead } = this;
    this.ahead = undefined;
    if (ahead !== undefined) this.#indexes = this.#keys.maintainedOf(ahead.definition);
    const expected = this.#indexes ?? this.#keys.lastMaintained;
    this.#beginLoad(expected);
    const needed: Claims = new Map();
    // The checks of row-claims.ts are rare, so they read the row again.
    if (ahead !== undefined && !expected.some(isCheckedInRows)) {
      this.#noteStored(expected, plainWrite(ahead.key, undefined), ahead.row, needed);
    }
    const unread: Write[] = [];
    const wanted: Uint8Array[] = [];
    for (const writes of this.#withInherited(calls)) {
      for (const write of writes) {
        if (this.#rows.has(write.id)) continue;
        this.#rows.set(write.id, ABSENT);
        unread.push(write);
        wanted.push(write.key);
      }
    }
    if (this.#indexes === undefined) wanted.push(this.#keys.definitionKey);
    const plans = this.#planAll(expected, calls, needed);
    let at = wanted.length;
    for (const key of needed.values()) wanted.push(key);
    return andThen(this.#transaction.getEntries(wanted), (found) => {
      const indexes = (this.#indexes ??= this.#keys.maintainedOf(found[unread.length]?.value));
      if (indexes !== expected) this.#beginLoad(indexes);
      if (indexes.some(isCheckedInRows)) this.#rowClaims ??= new RowClaims(this.#keys, this.#transaction, indexes);
      const claims: Claims = new Map();
      for (let i = 0; i < unread.length; i++) this.#noteStored(indexes, unread[i] as Write, found[i], claims);
      for (const claim of needed.keys()) {
        const own = found[at++]?.value;
        if (claims.delete(claim) || !this.#claimants.has(claim)) this.#noteClaimant(claim, own);
      }
      const current = indexes === expected ? plans : this.#planAll(indexes, calls, claims);
      return andThen(this.#readHolders(claims, current), () => this.#applyAll(calls, current));
    });
  }

  #beginLoad(indexes: readonly LiveIndex[]): void {
    if (indexes.some(hasEach)) (this.#load ??= new ArrayLoad(this.#keys.name)).restart();
  }

  #planAll(indexes: Maintained, calls: Calls, claims: Claims): Plan[] {
    const plans: Plan[] = [];
    for (const writes of calls) plans.push(this.#plan(indexes, writes, claims));
    return plans;
  }

  #applyAll(calls: Calls, plans: Plan[]): (Error | undefined)[] {
    const refusals: (Error | undefined)[] = [];
    try {
      for (let i = 0; i < plans.length; i++) {
        const plan = plans[i] as Plan;
        const writes = calls[i] as readonly Write[];
        refusals.push(Array.isArray(plan) ? this.#applyCall(writes, plan) : plan);
      }
    } catch (error) {
      throw this.explained(error);
    }
    return refusals;
  }

  /**
   * Returns the error of a change that the transaction has refused, with the array that may have made the transaction
   * too large.
   */
  explained(error: unknown): unknown {
    return this.#load?.withField(error) ?? error;
  }

  /** Records a stored row, and adds to `claims` those of its claims whose claimant is uncertain. */
  #noteStored(indexes: readonly LiveIndex[], { key, id }: Write, row: ReadRow | undefined, claims: Claims): void {
    if (row === undefined) return this.#rowClaims?.note(id, NO_ENTRIES);
    const entries = entriesOf(this.#keys, indexes, key, row.value);
    this.#load?.add(entries, this.#isDivisible);
    for (const entry of entries) {
      if (entry.claim === undefined || this.#claimants.has(entry.claim)) continue;
      // Another row may hold the claim if a backfill has not reached this row, or if the claim's region has seen it
      // expire first.
      if (entry.index.state === 'ready' && row.expiresAt === 0) this.#claimants.set(entry.claim, id);
      else claims.set(entry.claim, entry.key);
    }
    const expiry = row.ttlMs === undefined ? fixedExpiry(row.expiresAt) : { ttlMs: row.ttlMs };
    this.#setState(id, { value: row.value, version: row.version, expiry, entries });
  }

  #setState(id: string, state: RowState): void {
    this.#rows.set(id, state);
    this.#rowClaims?.note(id, state.entries);
  }

  /** Computes the entries of the last write of each row in a call, and adds their unknown claims to `claims`. */
  #plan(indexes: Maintained, writes: readonly Write[], claims: Claims): Plan {
    const keys = this.#keys;
    const last = writes.length === 1 ? writes : lastWrites(writes);
    const changes = new Array<Change>(last.length);
    for (let at = 0; at < last.length; at++) {
      const write = last[at] as Write;
      const entries: Entry[] = [];
      changes[at] = { write, entries };
      if (write.value === undefined || (indexes.length === 0 && indexes.key === undefined)) continue;
      // The entries come from the encoded value, because the encoding may change a field, as JSON does with a date.
      const value = indexedValue(keys, write.value);
      const refusal = indexes.key?.refusalOf(write.key, value);
      if (refusal !== undefined) return refusal;
      for (const index of indexes) {
        const fault = addEntries(entries, index, write.key, value);
        if (fault !== undefined) return unindexable(keys, index, write.key, value, fault);
      }
      this.#load?.add(entries, this.#isDivisible);
      for (const { claim, key } of entries) {
        if (claim !== undefined && !this.#claimants.has(claim)) claims.set(claim, key);
      }
    }
    return changes;
  }

  /** Reads the entries of the claims, and then the rows if those entries prove nothing. */
  #readHolders(claims: Claims, plans: readonly Plan[]): Awaitable<void> {
    const reading = this.#readClaimants(claims);
    const rowClaims = this.#rowClaims;
    if (rowClaims === undefined) return reading;
    const changes = plans.flatMap((plan) => (Array.isArray(plan) ? plan : []));
    return andThen(reading, () => rowClaims.findHolders(changes, this.#claimants));
  }

  #readClaimants(claims: Claims): Awaitable<void> {
    if (claims.size === 0) return undefined;
    return andThen(this.#transaction.getMany([...claims.values()]), (found) => {
      let i = 0;
      for (const claim of claims.keys()) this.#noteClaimant(claim, found[i++]);
    });
  }

  #noteClaimant(claim: string, own: Uint8Array | undefined): void {
    this.#claimants.set(claim, own && idOf(this.#keys.rowKey(own)));
  }

  #applyCall(writes: readonly Write[], changes: readonly Change[]): Error | undefined {
    const refusal = this.#unmetCondition(writes) ?? this.#duplicate(changes) ?? this.#rowClaims?.duplicateIn(changes);
    if (refusal !== undefined) return refusal;
    // All old entries go first, so that the rows of a batch can exchange their claims.
    for (const change of changes) this.#deleteOldEntries(change);
    for (const change of changes) this.#writeRow(change);
    return undefined;
  }

  #stateOf({ id }: Write): RowState {
    return this.#rows.get(id) as RowState;
  }

  #unmetCondition(writes: readonly Write[]): Error | undefined {
    for (const write of writes) {
      if (write.condition === undefined || holds(write.condition, this.#stateOf(write))) continue;
      const error = unmetCondition(write.key, write.condition);
      new UsedFormats().add(this.#keys.format).decodeKeyOf(error);
      if (write.isInsert === true) explainInsert(this.#keys, write.key, error);
      return error;
    }
    return undefined;
  }

  /** Checks the claims in the state after the whole call, in which its rows have given up their old claims. */
  #duplicate(changes: readonly Change[]): Error | undefined {
    const batch =
      changes.length === 1
        ? undefined
        : {
            rows: new Set(changes.map(({ write }) => write.id)),
            claims: new Map<string, string>(),
          };
    for (const { write, entries } of changes) {
      for (let i = 0; i < entries.length; i++) {
        const { index, claim } = entries[i] as Entry;
        if (claim === undefined || index.needsRowCheck) continue;
        const stored = this.#claimants.get(claim);
        const isFree = stored === undefined || stored === write.id || batch?.rows.has(stored) === true;
        const claimant = isFree ? batch?.claims.get(claim) : stored;
        if (claimant !== undefined) return duplicate(this.#keys, index, write.key, Buffer.from(claimant, 'latin1'));
        batch?.claims.set(claim, write.id);
      }
    }
    return undefined;
  }

  #deleteOldEntries({ write, entries }: Change): void {
    const before = this.#stateOf(write).entries;
    for (let i = 0; i < before.length; i++) {
      const old = before[i] as Entry;
      if (includesEntry(entries, old, i)) continue;
      if (old.claim !== undefined) {
        if (this.#claimants.get(old.claim) !== write.id) continue;
        this.#claimants.set(old.claim, undefined);
      }
      this.#del(old.key);
    }
  }

  #writeRow({ write, entries }: Change): void {
    const old = this.#stateOf(write);
    const { key, value } = write;
    if (value === undefined) {
      this.#del(key);
      this.#setState(write.id, ABSENT);
      return;
    }
    const expiry = write.keepsExpiry && old.value !== undefined ? old.expiry : write.expiry;
    this.#put(key, value, expiry);
    // A row that has expired already is absent for the later calls, and holds no claim.
    const isExpired = expiry?.expiresAt !== undefined && this.#transaction.hasReached(expiry.expiresAt);
    const isLasting = expiry === undefined && old.expiry === undefined;
    const ownAt = this.#keys.format.prefix.length;
    const own = pooledCopy(key, ownAt, key.length - ownAt);
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i] as Entry;
      // Only a ready index is sure to have the old entry.
      if (isLasting && entry.index.state === 'ready' && includesEntry(old.entries, entry, i)) continue;
      // A stored duplicate must leave the entry to its claimant. A backfill that has passed the claimant would
      // otherwise miss the duplicate.
      if (entry.index.needsRowCheck && includesEntry(old.entries, entry, i) && this.#belongsToOther(entry, write)) {
        continue;
      }
      this.#put(entry.key, own, expiry);
      if (entry.claim !== undefined) this.#claimants.set(entry.claim, isExpired ? undefined : write.id);
    }
    this.#setState(write.id, isExpired ? ABSENT : { value, version: 0, expiry, entries });
  }

  #belongsToOther({ claim }: Entry, { id }: Write): boolean {
    return claim !== undefined && (this.#claimants.get(claim) ?? id) !== id;
  }

  #del(key: Uint8Array): void {
    this.#transaction.del(key);
    this.#ttls?.delete(idOf(key));
  }

  #put(key: Uint8Array, value: Uint8Array, expiry: Expiry | undefined): void {
    const transaction = this.#transaction;
    transaction.put(key, value, expiry);
    if (expiry?.ttlMs === undefined) {
      this.#ttls?.delete(idOf(key));
    } else if (transaction.startTtlsAtCommit !== undefined) {
      // An embedded transaction starts each TTL at its put, which could give a row another expiry time than its
      // entries.
      if (this.#ttls === undefined) transaction.startTtlsAtCommit((this.#ttls = new Map<string, number>()));
      this.#ttls.set(idOf(key), expiry.ttlMs);
    }
  }
}

/**
 * Returns the last write of each row in a batch. A write with `keepExpiry` inherits the expiry of the write before it.
 */
function lastWrites(writes: readonly Write[]): Write[] {
  const last = new Map<string, Write>();
  for (const write of writes) {
    const before = last.get(write.id);
    if (before === undefined || !write.keepsExpiry) last.set(write.id, write);
    else if (before.value === undefined) last.set(write.id, { ...write, keepsExpiry: false });
    else last.set(write.id, { ...before, value: write.value });
  }
  return [...last.values()];
}

export function holds(
  { value, version }: NonNullable<Write['condition']>,
  row: Pick<RowState, 'value' | 'version'>,
): boolean {
  if (version !== undefined) return row.version === version;
  if (value === undefined || row.value === undefined) return value === row.value;
  return compareArrays(value, row.value) === 0;
}
