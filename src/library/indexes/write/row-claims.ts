/**
 * Finds the duplicates of an `IndexedRowWriter` in the rows themselves, for unique indexes whose entries prove nothing
 * (`needsRowCheck`). Only a write that *takes* a claim, which its row did not have, can be refused. So stored
 * duplicates can still be edited and deleted.
 *
 * Every writer that takes a claim reads and writes its entry. Two things follow:
 *
 * - The commit need not validate the pass over the rows, because a concurrent taker conflicts on the entry.
 * - A claim is free if an earlier pass has not seen it and it has no entry, so most writes need no pass. That holds
 *   until a command bypasses the indexes again. Such a command writes its mark, which gives the definition a new
 *   version.
 */

import { andThen, type Awaitable } from '../../../base/awaitable.js';
import { type CollectionLayout, idOf, type LiveIndex } from '../collection-keys.js';
import { duplicate, type Entries, entriesOf } from '../format/entries.js';
import type { RowAccess } from '../host.js';
import { ClaimFilter, type SeenClaims } from './claim-filter.js';
import type { Write } from './writes.js';

/** The effect of a call on one row. */
export interface Change {
  readonly write: Write;
  readonly entries: Entries;
}

export class RowClaims {
  readonly #keys: CollectionLayout;
  readonly #access: RowAccess;
  /** Only the indexes with `needsRowCheck`. */
  readonly #indexes: readonly LiveIndex[];
  /** The current claims of the rows that the writer has read or written, by the id of the row. */
  readonly #known = new Map<string, ReadonlySet<string>>();
  /** The inverse of `#known`. */
  readonly #knownHolders = new Map<string, Set<string>>();
  /** Maps a claim that the current calls may take to a row outside of `#known` that has it. */
  readonly #otherHolders = new Map<string, string>();

  constructor(keys: CollectionLayout, access: RowAccess, indexes: readonly LiveIndex[]) {
    this.#keys = keys;
    this.#access = access;
    this.#indexes = indexes.filter(({ needsRowCheck }) => needsRowCheck);
  }

  /** Records the entries that a row has now. */
  note(id: string, entries: Entries): void {
    const holders = this.#knownHolders;
    for (const claim of this.#known.get(id) ?? []) holders.get(claim)?.delete(id);
    const claims = this.#claimsOf(entries);
    for (const claim of claims) holders.set(claim, (holders.get(claim) ?? new Set<string>()).add(id));
    this.#known.set(id, claims);
  }

  /**
   * Prepares `duplicateIn` for the changes of a group of calls, in at most one pass. `claimants` has the rows that
   * their entries name.
   */
  findHolders(changes: readonly Change[], claimants: ReadonlyMap<string, string | undefined>): Awaitable<void> {
    this.#otherHolders.clear();
    const taken = this.#takenBy(changes);
    if (taken.size === 0) return undefined;
    const otherClaimantOf = (claim: string): string | undefined => {
      const claimant = claimants.get(claim);
      return claimant === undefined || this.#known.has(claimant) ? undefined : claimant;
    };
    // Most entries are still right, so the rows that they name prove most duplicates.
    const named = [...taken].flatMap((claim) => otherClaimantOf(claim) ?? []).map((id) => Buffer.from(id, 'latin1'));
    const reading = this.#access.getEntries([this.#keys.definitionKey, ...named]);
    return andThen(reading, ([definition, ...rows]) => {
      for (const [i, row] of rows.entries()) if (row !== undefined) this.#visit(named[i] as Buffer, row.value, taken);
      const seen = this.#seenAt(definition?.version ?? 0);
      const isUncertain = (claim: string): boolean =>
        !this.#otherHolders.has(claim) &&
        (!seen.isComplete || otherClaimantOf(claim) !== undefined || seen.filter.mayHave(claim));
      return [...taken].some(isUncertain) ? this.#pass(taken, seen) : undefined;
    });
  }

  /** Returns the error for a claim that one call takes, if another row has it after that call. */
  duplicateIn(changes: readonly Change[]): Error | undefined {
    const after = new Map(changes.map(({ write, entries }) => [write.id, this.#claimsOf(entries)]));
    const takers = new Map<string, string>();
    for (const { write, entries } of changes) {
      for (const { index, claim } of entries) {
        if (!index.needsRowCheck || claim === undefined || this.#has(write.id, claim)) continue;
        const keeps = (id: string): boolean => after.get(id)?.has(claim) ?? true;
        const holder =
          this.#otherHolders.get(claim) ?? takers.get(claim) ?? [...(this.#knownHolders.get(claim) ?? [])].find(keeps);
        if (holder !== undefined) return duplicate(this.#keys, index, write.key, Buffer.from(holder, 'latin1'));
        takers.set(claim, write.id);
      }
    }
    return undefined;
  }

  #has(id: string, claim: string): boolean {
    return this.#known.get(id)?.has(claim) === true;
  }

  #claimsOf(entries: Entries): Set<string> {
    return new Set(entries.flatMap(({ index, claim }) => (index.needsRowCheck ? (claim ?? []) : [])));
  }

  /**
   * A row may give up a claim in one call and take it back in a later one, so this method follows what each row is sure
   * to keep.
   */
  #takenBy(changes: readonly Change[]): Set<string> {
    const taken = new Set<string>();
    const kept = new Map<string, ReadonlySet<string>>();
    for (const { write, entries } of changes) {
      const before = kept.get(write.id) ?? this.#known.get(write.id) ?? new Set<string>();
      const claims = this.#claimsOf(entries);
      for (const claim of claims) if (!before.has(claim)) taken.add(claim);
      const expiresAt = write.expiry?.expiresAt;
      const isExpired = expiresAt !== undefined && this.#access.hasReached(expiresAt);
      kept.set(write.id, new Set(isExpired ? [] : [...before].filter((claim) => claims.has(claim))));
    }
    return taken;
  }

  /** The version 0 is unknown, and matches no earlier pass. */
  #seenAt(version: number): SeenClaims {
    const last = this.#keys.seenClaims;
    if (version !== 0 && last?.version === version) return last;
    const seen = { version, filter: new ClaimFilter(), isComplete: false };
    this.#keys.seenClaims = seen;
    return seen;
  }

  #pass(taken: ReadonlySet<string>, seen: SeenClaims): Awaitable<void> {
    const visiting = this.#access.visitRows(this.#keys.format.prefix, (key, bytes) =>
      this.#visit(key, bytes, taken, seen.filter),
    );
    return andThen(visiting, () => void (seen.isComplete = true));
  }

  /** Records a stored row as the holder of its claims among `taken`, and adds all its claims to `filter`. */
  #visit(key: Uint8Array, bytes: Uint8Array, taken: ReadonlySet<string>, filter?: ClaimFilter): void {
    for (const { claim } of entriesOf(this.#keys, this.#indexes, key, bytes)) {
      if (claim === undefined) continue;
      filter?.add(claim);
      if (taken.has(claim) && !this.#known.has(idOf(key))) this.#otherHolders.set(claim, idOf(key));
    }
  }
}
