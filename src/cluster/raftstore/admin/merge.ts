/**
 * Region merge. The source region becomes part of its neighbour, the target. Both have their replicas on the same
 * stores, so no row moves.
 *
 * 1. Trigger. An operator or PD sends a `merge` command to the leader of the source (`prepareMerge`). From then on the
 *    stores finish or roll back the merge by themselves (`Merges`).
 * 2. Prepare merge is an entry in the source's log that records the target and its epoch version in `dependsOn`. From
 *    then on the source serves no reads or writes.
 * 3. Each store that has applied this entry holds all rows of the source, and reports to the other stores at every
 *    tick: `ready` if its replica of the target has the recorded epoch version, and `waiting` if that replica lags or
 *    is missing.
 * 4. Commit merge is an entry in the target's log, which its leader proposes when all stores are ready. Applying it
 *    extends the target's range and destroys the source replica in one batch.
 * 5. Rollback merge. If the merge takes too long, the source's leader reports `over`, and the target's leader proposes
 *    an entry that only advances the target's epoch version. When the source's leader sees that version, it proposes
 *    the same kind of entry in its own log, and the source serves again.
 *
 * The source never gives up alone. Commit and rollback are both entries in the target's log for the same epoch version,
 * so exactly one of them takes effect. A store that has applied that entry and still has the source replica therefore
 * knows that the merge was rolled back. A store that lacks the target learns the result from the others: `taken` means
 * committed, and `free` rolled back. region/merge.ts computes the metadata after each entry.
 *
 * The same messages clean up two kinds of uninitialized replicas: those of a split that was abandoned (see split.ts),
 * and those that wait to be added to a region which has since been merged away.
 */

import type { Clock } from '../../../base/env.js';
import type { MergeMessage, MergeMessageState } from '../../rpc/messages/peer.js';
import type { Transport } from '../../rpc/services.js';
import type { AddressBook } from '../cluster/address-book.js';
import { describeHandicap, DISK_FAULTS } from '../fitness/handicaps.js';
import type { Destroyer } from '../lifecycle/destroy.js';
import type { Joiner } from '../lifecycle/join.js';
import type { Peer } from '../peer.js';
import { mergeOutcomeIn, mergeRefusal, type MergeStep } from '../region/merge.js';
import type { RegionDependency } from '../region/metadata.js';
import type { Regions } from '../regions.js';
import { refused, type Reply } from '../responses.js';

/** A prepared merge is rolled back after this time, because clients of the source are waiting. */
const PREPARED_MS_MAX = 3_000;
/** The same limit while a store of the source is disconnected, when the merge can hardly succeed. */
const DISCONNECTED_MS_MAX = 500;
/**
 * A split is considered abandoned after this time. The limit is generous, because an uninitialized replica blocks
 * nothing.
 */
const PENDING_SPLIT_MS_MAX = 60_000;

/** The interval at which an uninitialized replica asks the other stores whether its region has been merged away. */
const INQUIRY_TICKS = 100;
/**
 * The placeholder for the target in such an inquiry: the replica does not know which region may have absorbed its own.
 */
const NO_TARGET: RegionDependency = { regionId: 0, version: 0, index: 0 };

export interface MergesHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly regions: Regions;
  readonly joiner: Joiner;
  readonly destroyer: Destroyer;
  readonly book: AddressBook;
  readonly transport: Pick<Transport, 'send'>;
}

/**
 * Checks a `merge` command at the leader of the source, and proposes the prepare entry. Returns the refusal, if any.
 * Idempotent.
 */
export function prepareMerge(
  host: Pick<MergesHost, 'regions' | 'book'>,
  source: Peer,
  targetId: number,
): Reply | undefined {
  const { region } = source;
  if (region.dependsOn?.regionId === targetId) return undefined;
  const target = host.regions.peers.get(targetId);
  if (region.dependsOn !== undefined || target?.region.dependsOn !== undefined) {
    const message = 'Cannot merge: one of the regions is already being merged';
    return refused('NOKV_BUSY', message, { isRetryable: true });
  }
  const hint = 'Check the ranges and stores of both regions with nokv regions';
  if (target?.region.state !== 'live') {
    return refused('NOKV_REFUSED', `Cannot merge: region ${targetId} is not on the same stores`, {
      hint,
    });
  }
  const refusal = mergeRefusal(region, target.region);
  if (refusal !== '') return refused('NOKV_REFUSED', `Cannot merge: ${refusal}`, { hint });
  const disconnected = disconnectedStore(host, source);
  if (disconnected !== undefined) {
    return refused('NOKV_REFUSED', `Cannot merge: store ${disconnected} does not answer`, {
      hint: 'Every store of the two regions must be running. Start that store, or remove its replicas',
    });
  }
  const diskFault = diskFaultIn(host.regions, source);
  if (diskFault !== undefined) {
    return refused('NOKV_REFUSED', `Cannot merge: ${diskFault}`, {
      hint: 'Every store of the two regions must keep up with their logs. "nokv doctor" shows what to do',
    });
  }
  const { epochVersion: version } = target.region;
  const { confVersion } = region;
  if (proposeMergeStep(source, { kind: 'prepare', regionId: targetId, version, confVersion })) return undefined;
  const message = 'Cannot merge: a split or merge of the region is in progress';
  return refused('NOKV_BUSY', message, { isRetryable: true });
}

/**
 * Proposes one entry of a merge. Returns false if the peer is not the leader or cannot propose now; the next tick then
 * tries again.
 */
export function proposeMergeStep(leader: Peer, merge: MergeStep): boolean {
  const { adminProposer } = leader.requests;
  if (adminProposer === undefined || adminProposer.isBlocked) return false;
  adminProposer.proposeRangeChange({ merge });
  // `proposeRangeChange` returns nothing. The entry is in flight, and `isChangingRange` true, only if the Raft core
  // accepted it.
  return adminProposer.isChangingRange;
}

/** Returns a store of the region to which this store has no connection. */
function disconnectedStore(
  { regions, book }: Pick<MergesHost, 'regions' | 'book'>,
  { region }: Peer,
): number | undefined {
  const { storeId } = regions.store;
  return [...region.stores.values()].find((id) => id !== storeId && !book.isConnected(id));
}

/**
 * Describes a store of the region whose disk may keep it from applying the prepare entry, for which the source would
 * wait in vain.
 */
function diskFaultIn({ fitness, store }: Regions, { region, regionId }: Peer): string | undefined {
  for (const id of region.stores.values()) {
    const handicap = id === store.storeId ? fitness.ownHandicap(regionId) : fitness.handicapOf(id, regionId);
    const faults = (handicap ?? 0) & DISK_FAULTS;
    if (faults !== 0) return `store ${id} ${describeHandicap(faults, regionId)}`;
  }
  return undefined;
}

/**
 * When this store first saw a prepared merge or a pending split. `index` is that of the replica's `dependsOn`; a change
 * restarts the timer.
 */
interface Pending {
  readonly index: number;
  readonly sinceMs: number;
}

/** The stores that have applied the prepare entry at `index` of the source's log. */
interface ReadyStores {
  readonly index: number;
  readonly stores: Set<number>;
}

/**
 * Drives the prepared merges of one store to their commit or rollback. Its state is in memory only, and the next
 * reports rebuild it.
 */
export class Merges {
  readonly #host: MergesHost;
  /** By the id of the source, or of the new region of a split. */
  #pending = new Map<number, Pending>();
  /** By the id of the source. Only the store that leads the target can act on it. */
  readonly #ready = new Map<number, ReadyStores>();
  #ticks = 0;

  constructor(host: MergesHost) {
    this.#host = host;
  }

  tick(): void {
    const { regions } = this.#host;
    const before = this.#pending;
    this.#pending = new Map();
    for (const peer of [...regions.peers.values()]) {
      const { regionId, region } = peer;
      if (region.state !== 'live' || region.dependsOn === undefined) continue;
      this.#track(regionId, region.dependsOn, before);
      this.report(peer);
    }
    const isInquiryDue = ++this.#ticks % INQUIRY_TICKS === 0;
    for (const { regionId, peerId, dependsOn: dependency } of this.#host.joiner.waiting()) {
      const parent = dependency === undefined ? undefined : this.#splitParentOf(dependency);
      if (dependency !== undefined && parent !== undefined) {
        this.#track(regionId, dependency, before);
        this.#checkPendingSplit(regionId, peerId, dependency, parent);
      } else if (isInquiryDue) {
        this.#send(this.#host.book.others, regionId, NO_TARGET, 'waiting');
      }
    }
    for (const regionId of this.#ready.keys()) {
      if (!this.#pending.has(regionId)) this.#ready.delete(regionId);
    }
  }

  #track(regionId: number, { index }: RegionDependency, before: ReadonlyMap<number, Pending>): void {
    const known = before.get(regionId);
    const sinceMs = known?.index === index ? known.sinceMs : this.#host.clock.monotonicMs();
    this.#pending.set(regionId, { index, sinceMs });
  }

  #hasWaited(regionId: number, ms: number): boolean {
    const { sinceMs = Infinity } = this.#pending.get(regionId) ?? {};
    return this.#host.clock.monotonicMs() - sinceMs > ms;
  }

  /**
   * Reports the state of a source replica to the other stores. It is called when the prepare entry is applied, and then
   * at every tick.
   */
  report(source: Peer): void {
    const { dependsOn: dependency, stores } = source.region;
    if (dependency === undefined || this.#host.regions.isFrozen(source)) return;
    const target = this.#live(dependency.regionId);
    const { epochVersion = 0 } = target?.region ?? {};
    if (epochVersion > dependency.version) {
      // A commit would have destroyed the source in the same batch that advanced the target's version. So the merge can
      // never commit.
      proposeMergeStep(source, { kind: 'rollback' });
      return;
    }
    const isReady = epochVersion === dependency.version;
    const isLate = this.#hasWaited(source.regionId, PREPARED_MS_MAX);
    source.setMergeStalled(isLate);
    const isHopeless =
      disconnectedStore(this.#host, source) !== undefined && this.#hasWaited(source.regionId, DISCONNECTED_MS_MAX);
    const wantsRollback = source.isLeader && (isLate || isHopeless);
    const state = wantsRollback ? 'over' : isReady ? 'ready' : 'waiting';
    // A store without the target does not know where the target is now, so it asks all stores.
    const to = target === undefined ? this.#host.book.others : [...stores.values()];
    this.#send(to, source.regionId, dependency, state);
  }

  #live(regionId: number): Peer | undefined {
    const peer = this.#host.regions.peers.get(regionId);
    return peer?.region.state === 'live' ? peer : undefined;
  }

  #send(
    to: readonly number[],
    regionId: number,
    { regionId: into, version, index }: RegionDependency,
    state: MergeMessageState,
  ): void {
    const { regions, transport } = this.#host;
    const payload: MergeMessage = { regionId, into, version, index, state };
    for (const storeId of to) {
      if (storeId === regions.store.storeId) this.receive(storeId, payload);
      else transport.send(storeId, { kind: 'merge', payload });
    }
  }

  /** Handles a merge message from a store, which may be this one. */
  receive(fromStore: number, payload: MergeMessage): void {
    if (payload.state === 'taken' || payload.state === 'free') {
      this.#onResult(payload);
      return;
    }
    const result = this.#resultOf(payload);
    if (result !== undefined) {
      const { into: regionId, version, index } = payload;
      this.#send([fromStore], payload.regionId, { regionId, version, index }, result);
      return;
    }
    const target = this.#live(payload.into);
    // A target that is itself the source of a prepared merge must keep its version until that merge has been decided.
    if (target?.region.epochVersion !== payload.version || target.region.dependsOn !== undefined) return;
    if (payload.state === 'over') proposeMergeStep(target, { kind: 'rollback' });
    else if (payload.state === 'ready') this.#onReady(fromStore, payload, target);
  }

  /**
   * Returns whether a merge was committed (`taken`) or rolled back (`free`), if the metadata of any region on this
   * store shows it.
   */
  #resultOf(payload: MergeMessage): 'taken' | 'free' | undefined {
    for (const { region } of this.#host.regions.peers.values()) {
      const result = region.state === 'live' ? mergeOutcomeIn(region, payload) : undefined;
      if (result !== undefined) return result;
    }
    return undefined;
  }

  /**
   * Commits the merge when all stores are ready. A store that was ready once stays ready as long as the target keeps
   * its version.
   */
  #onReady(fromStore: number, { regionId, index }: MergeMessage, target: Peer): void {
    const source = this.#live(regionId);
    if (source?.region.dependsOn?.index !== index) return;
    let ready = this.#ready.get(regionId);
    if (ready?.index !== index) {
      ready = { index, stores: new Set() };
      this.#ready.set(regionId, ready);
    }
    ready.stores.add(fromStore);
    const { region } = target;
    if (mergeRefusal(source.region, region) !== '') {
      proposeMergeStep(target, { kind: 'rollback' });
      return;
    }
    for (const storeId of region.stores.values()) if (!ready.stores.has(storeId)) return;
    proposeMergeStep(target, {
      kind: 'commit',
      confVersion: region.confVersion,
      source: source.region,
    });
  }

  /**
   * Acts on the result of a merge that another store has reported: `free` unfreezes the source, and `taken` destroys
   * its replica.
   */
  #onResult({ regionId, into, version, index, state }: MergeMessage): void {
    const source = this.#live(regionId);
    if (source === undefined) {
      if (state === 'taken') this.#host.destroyer.destroyPending(regionId);
    } else if (state === 'free') {
      const { dependsOn: dependency } = source.region;
      const isSameAttempt =
        dependency?.regionId === into && dependency.version === version && dependency.index === index;
      if (isSameAttempt) proposeMergeStep(source, { kind: 'rollback' });
    } else if (this.#live(into) === undefined) {
      // If this store has the target, the source must stay: the commit entry needs its rows, unless a Raft snapshot
      // replaces both. The argument `false` says that the source's `gone` state has yet to be persisted.
      this.#host.destroyer.destroyMerged(source, false);
    }
  }

  /**
   * Returns the replica whose split would initialize a pending replica. `index` is the parent's `origin` when the split
   * began:
   * the log index at which the parent's data came to this store. If the parent has left this store, or a Raft snapshot
   * has changed its `origin`, the split may have happened elsewhere, and the pending replica waits for a snapshot like
   * any other.
   */
  #splitParentOf({ regionId, index }: RegionDependency): Peer | undefined {
    const parent = this.#live(regionId);
    return parent?.region.origin === index ? parent : undefined;
  }

  /**
   * Destroys the pending replica of a split that can no longer happen. Applying the split entry would have initialized
   * that replica, so a parent at a later epoch version proves that the split failed. A timeout proves nothing, because
   * the entry may still commit. After one, this store sends `over`, which makes the parent's leader advance the epoch
   * version as in a merge rollback.
   */
  #checkPendingSplit(regionId: number, peerId: number, dependency: RegionDependency, parent: Peer): void {
    if (parent.region.epochVersion > dependency.version) {
      // After a failure, the next tick tries again.
      this.#host.joiner.forget(regionId, peerId).catch(() => undefined);
    } else if (this.#hasWaited(regionId, PENDING_SPLIT_MS_MAX)) {
      this.#send([...parent.region.stores.values()], regionId, dependency, 'over');
    }
  }
}
