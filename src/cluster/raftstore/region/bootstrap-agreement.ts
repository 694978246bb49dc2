/**
 * The agreement by which the stores of a bootstrapping region learn each other's random peer ids.
 * lifecycle/bootstrap.ts runs it. Pure.
 *
 * 1. Each store persists the first complete set of ids that it hears, including its own, and broadcasts that set.
 * 2. When all stores have broadcast the same set, each writes the same region metadata.
 *
 * A store that loses its disk during the agreement draws a new id. The sets then differ, so the region does not start
 * with a peer that has forgotten what it acknowledged. A store that loses its disk later hears a set with its old id,
 * and is refused.
 */

/** The status text of a replica for which `isLate` is true. */
export const WAITS_TO_BE_ADDED = 'Waits to be added to a region, by PD or with nokv regions add-peer';

/** Peer ids by store id. */
export type IdSet = ReadonlyMap<number, number>;

export type BootstrapStep =
  /** Keep broadcasting, and wait for more messages. */
  | { readonly kind: 'wait' }
  /** Persist this set, then call `markPersisted`. */
  | { readonly kind: 'keep'; readonly ids: IdSet }
  /** Write the region metadata with these peers, and start the peer. */
  | { readonly kind: 'start'; readonly ids: IdSet }
  /** The other stores know this store under another peer id. */
  | { readonly kind: 'refused'; readonly otherId: number };

export class BootstrapAgreement {
  readonly storeId: number;
  readonly peerId: number;
  /** The store ids of the region's initial replicas. */
  readonly #storeIds: readonly number[];
  readonly #heard: Map<number, number>;
  /** The set that each store has reported as persisted, by store id. */
  readonly #reported = new Map<number, IdSet>();
  #persisted: IdSet | undefined = undefined;

  /** `storeIds` is empty if the region exists already. `persisted` is the set that was persisted before a restart. */
  constructor(storeId: number, peerId: number, storeIds: readonly number[], persisted: IdSet | undefined) {
    this.storeId = storeId;
    this.peerId = peerId;
    this.#storeIds = storeIds;
    this.#heard = new Map([[storeId, peerId]]);
    if (persisted !== undefined) this.markPersisted(persisted);
  }

  /** The set that this store has persisted, and broadcasts. */
  get persisted(): IdSet | undefined {
    return this.#persisted;
  }

  /** Records that the set is durable. */
  markPersisted(ids: IdSet): void {
    this.#persisted = ids;
    this.#reported.set(this.storeId, ids);
  }

  /** Records the peer id and the persisted set of another store. */
  receive(storeId: number, peerId: number, kept: IdSet | undefined): void {
    if (!this.#storeIds.includes(storeId) || storeId === this.storeId) return;
    this.#heard.set(storeId, peerId);
    if (kept !== undefined) this.#reported.set(storeId, kept);
  }

  /**
   * True if the region started without this store, or has changed its configuration since. The replica can then only be
   * added.
   */
  get mustBeAdded(): boolean {
    const isExcluded = [...this.#reported.values()].some((ids) => !ids.has(this.storeId));
    return isExcluded || this.#storeIds.length === 0;
  }

  /** The ids of the stores that have not been heard yet. */
  get missing(): readonly number[] {
    return this.#storeIds.filter((id) => !this.#heard.has(id));
  }

  next(): BootstrapStep {
    if (this.mustBeAdded) return { kind: 'wait' };
    if (this.#persisted === undefined) {
      const isFull = this.#storeIds.every((id) => this.#heard.has(id));
      return isFull ? { kind: 'keep', ids: new Map(this.#heard) } : this.#refusal();
    }
    const ids = this.#persisted;
    const isAgreed = this.#storeIds.every((id) => isSame(this.#reported.get(id), ids));
    return isAgreed ? { kind: 'start', ids } : this.#refusal();
  }

  /**
   * Refuses if a majority, or all other stores, persisted the same other id for this store. They may have started under
   * that id.
   */
  #refusal(): BootstrapStep {
    const counts = new Map<number, number>();
    for (const [storeId, ids] of this.#reported) {
      const named = ids.get(this.storeId);
      if (storeId === this.storeId || named === undefined || named === this.peerId) continue;
      const count = (counts.get(named) ?? 0) + 1;
      counts.set(named, count);
      if (2 * count > this.#storeIds.length || count === this.#storeIds.length - 1) {
        return { kind: 'refused', otherId: named };
      }
    }
    return { kind: 'wait' };
  }
}

function isSame(a: IdSet | undefined, b: IdSet): boolean {
  if (a?.size !== b.size) return false;
  for (const [storeId, peerId] of b) if (a.get(storeId) !== peerId) return false;
  return true;
}
