/**
 * How the members of a new region agree on their peer ids, which each of them has drawn. Pure.
 *
 *   1. Each keeps, durably, the first full set of ids that it hears, its own included, and tells it.
 *   2. When all have told the same set, each writes the same region row.
 *
 * A member that loses its disk meanwhile draws a new id: then no set of all is the same, and nobody starts with a member that forgot
 * what it had acknowledged. One that loses it later hears a set that names its old id: it is no member any more.
 */

/** What is said of a store for which `isLate` holds. */
export const LATE =
  'Waits to be added to the members: by the control plane, or with nokv regions add-peer';

/** Peer ids by store id. */
export type IdSet = ReadonlyMap<number, number>;

export type FirstStartStep =
  /** Nothing to do but to tell. */
  | { readonly kind: 'wait' }
  /** Make this set durable, then call `kept`. */
  | { readonly kind: 'keep'; readonly ids: IdSet }
  /** Write the region row with these members. */
  | { readonly kind: 'start'; readonly ids: IdSet }
  /** Others have started, with another id for this store. */
  | { readonly kind: 'refused'; readonly otherId: number };

export class FirstStart {
  readonly storeId: number;
  readonly peerId: number;
  /** Store ids of all members. */
  readonly #members: readonly number[];
  readonly #heard: Map<number, number>;
  /** What each member says that it keeps. */
  readonly #told: Map<number, IdSet>;
  #kept: IdSet | undefined;

  /** `members`: none when others have the region already. `kept`: what was made durable before a restart. */
  constructor(
    storeId: number,
    peerId: number,
    members: readonly number[],
    kept: IdSet | undefined,
  ) {
    this.storeId = storeId;
    this.peerId = peerId;
    this.#members = members;
    this.#heard = new Map([[storeId, peerId]]);
    this.#told = new Map();
    this.#kept = undefined;
    if (kept !== undefined) this.keep(kept);
  }

  /** What this member tells the others. */
  get kept(): IdSet | undefined {
    return this.#kept;
  }

  /** The set is durable. */
  keep(ids: IdSet): void {
    this.#kept = ids;
    this.#told.set(this.storeId, ids);
  }

  /** Another member tells its id and what it keeps. */
  hear(storeId: number, peerId: number, kept: IdSet | undefined): void {
    if (!this.#members.includes(storeId) || storeId === this.storeId) return;
    this.#heard.set(storeId, peerId);
    if (kept !== undefined) this.#told.set(storeId, kept);
  }

  /** The region has started without this store, or has other members by now: it can only be added to them. */
  get isLate(): boolean {
    const isTold = [...this.#told.values()].some((ids) => !ids.has(this.storeId));
    return isTold || this.#members.length === 0;
  }

  /** Store ids of the members that have said nothing yet. */
  get missing(): readonly number[] {
    return this.#members.filter((id) => !this.#heard.has(id));
  }

  next(): FirstStartStep {
    if (this.isLate) return { kind: 'wait' };
    if (this.#kept === undefined) {
      const isFull = this.#members.every((id) => this.#heard.has(id));
      return isFull ? { kind: 'keep', ids: new Map(this.#heard) } : this.#refusal();
    }
    const ids = this.#kept;
    const isAgreed = this.#members.every((id) => isSame(this.#told.get(id), ids));
    return isAgreed ? { kind: 'start', ids } : this.#refusal();
  }

  /** Two others agree on another id for this store: a quorum that may have started without it. */
  #refusal(): FirstStartStep {
    const counts = new Map<number, number>();
    for (const [storeId, ids] of this.#told) {
      const named = ids.get(this.storeId);
      if (storeId === this.storeId || named === undefined || named === this.peerId) continue;
      const count = (counts.get(named) ?? 0) + 1;
      counts.set(named, count);
      if (2 * count > this.#members.length || count === this.#members.length - 1) {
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
