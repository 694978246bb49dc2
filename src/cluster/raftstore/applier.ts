/**
 * Applies committed Raft entries to the engine. Each entry must take effect exactly once and in log order, also across
 * a crash. A store has many regions, so it cannot afford a batch or a sync for each entry. The applier therefore writes
 * one engine batch at a time, for all regions together. An entry goes through these states:
 *
 *     add    +--------+  flush   +--------------+  it is acknowledged    +---------+
 *   -------->| queued |--------->| in the batch |----------------------->| applied |--> the peer and the
 *            +--------+          +--------------+                        +---------+    Raft core are told
 *              |    ^               |    ^    |
 *    an ingest v    | ready         +----+    +--> permanent error: the applier stops for good
 *            preparing         transient error: retry
 *
 * A store under load leaves plain rows queued until its next tick, or until enough of them have gathered. An entry that
 * ingests rows needs slow work before its batch (ingest/apply-ingest.ts). That work begins when all earlier entries of
 * its region are applied. Later entries of that region wait for it, and those of other regions do not.
 *
 * This is correct for the following reasons:
 *
 * - Besides the data, each batch contains the new metadata and apply state of its regions, and the position up to which
 *   the Raft log is synced. After a crash the engine has a prefix of its batches, so metadata and data always agree.
 * - The lost entries are applied again from the Raft log, which is truncated only after a sync of the engine
 *   (lifecycle/log-truncation.ts). An ordinary batch therefore needs no sync.
 * - A batch that changes an epoch is synced, because the host then creates or destroys peers. The pure functions in
 *   region/ compute the metadata after splits, merges and configuration changes.
 * - An entry that was proposed for another key range advances the applied index, but changes no rows. Every replica
 *   decides that from the same log, so all replicas agree.
 * - The metadata of a peer in memory changes only after the batch is acknowledged, so it never runs ahead of the
 *   engine. The rows can be ahead of it, so a Raft snapshot takes its index from `visibleRegionOf`.
 * - A batch that fails with a transient error is retried unchanged before any other. Skipping a part of it would leave
 *   a silent gap.
 */

import { assert, checksInvariants } from '../../base/assert.js';
import type { Clock, Log } from '../../base/env.js';
import { ClosedError, type CorruptionError, type NokvError } from '../../base/errors.js';
import type { Failpoints } from '../../base/failpoints.js';
import { KEY_BYTES_MAX, KIB, MIB } from '../../base/limits.js';
import type { LogPosition } from '../../base/record-log/record-log.js';
import type { SimulationHooks } from '../../base/simulation.js';
import { Poller } from '../../base/time/poll.js';
import type { BatchOperation } from '../../engine/batch.js';
import { REGION_FAMILIES } from '../../engine/key.js';
import type { Durability } from '../../engine/options.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import { decodeEntryChange, type Entry, ENTRY_NORMAL, type Message } from '../../raft/core/index.js';
import { isTransient } from './fitness/write-stall.js';
import { hasValueOf, prepareIngest, UnreadablePieceError } from './ingest/apply-ingest.js';
import type { Peer } from './peer.js';
import { applyConfChange } from './region/conf-change.js';
import { decodeRegionEntry, hasIngest, hasOnlyRows, type RegionEntry } from './region/entry.js';
import type { Ingest } from './region/ingest.js';
import { applyMergeStep } from './region/merge.js';
import { encodeRegionMeta, type RegionMeta } from './region/metadata.js';
import { applySplit } from './region/split.js';
import { encodeLogRow, LOG_KEY, regionKey } from './region/store-rows.js';
import { storedRegionOf } from './stored-region.js';
import { systemPut } from './system-rows.js';

export interface ApplierHost {
  readonly clock: Clock;
  readonly log: Log;
  readonly db: ClusterDb;
  readonly failpoints?: Failpoints | undefined;
  readonly simulation?: SimulationHooks | undefined;
  /** The position up to which the Raft log is durable. */
  position(): LogPosition;
  /** The entries of `message` are visible in the engine. The host passes the message's responses to the Raft core. */
  onApplied(peer: Peer, message: Message): void;
  /** The peer id of this store's replica of a region if that replica has no data yet, or else 0. */
  waitingPeer(regionId: number): number;
  /** A split of `parent` has created a region, and its metadata is durable. */
  onSplit(region: RegionMeta, parent: Peer): void;
  peerOf(regionId: number): Peer | undefined;
  /** The region of `source` has been merged into another one, and its `gone` metadata is durable. */
  onMerged(source: Peer): void;
  /** The next entry of the peer waits, because a file cannot be read. */
  onUnreadable(peer: Peer, error: CorruptionError): void;
  /** The applier has stopped for good, after a permanent error of the engine or an entry that it cannot apply. */
  onFailure(error: unknown): void;
}

interface Work {
  readonly peer: Peer;
  readonly message: Message;
}

interface AppliedWork extends Work {
  readonly region: RegionMeta;
  readonly entries: readonly Entry[];
  /** False if later entries of the message are still queued. */
  readonly isWhole: boolean;
  /** The entries that took effect, decoded. */
  readonly decoded: readonly RegionEntry[];
  /** The regions that splits created. */
  readonly created: readonly RegionMeta[];
  /** The peers of the regions that were merged into this one, by region id. */
  readonly sources: ReadonlyMap<number, Peer>;
}

/** An engine batch under construction, with the metadata that each peer will have after it. */
interface Batch {
  readonly regions: Map<Peer, RegionMeta>;
  readonly operations: BatchOperation[];
  readonly host: Pick<ApplierHost, 'log' | 'peerOf' | 'simulation'>;
}

/** A batch takes no more work beyond this size, because all other regions wait for it. */
const BATCH_BYTES = 8 * MIB;
/** Entries that may wait are applied when they exceed this size. */
const WAITING_BYTES_MAX = 128 * KIB;
const RETRY_MS = 100;
/** The length of a stall that the simulator injects. */
const STALL_MS = 300;

export class Applier {
  readonly #host: ApplierHost;
  #queue: Work[] = [];
  /** The work in the batch that is being written. */
  #inFlight: readonly AppliedWork[] = [];
  #isRunning = false;
  #isStopped = false;
  /** The size of the entries that were queued since the last flush. Infinity if one of them may not wait. */
  #waitingBytes = 0;
  /** The last queued message of each peer, while all queued entries may wait. */
  readonly #lastWaiting = new Map<Peer, Message>();
  /** For each peer whose next entry is a prepared ingest, the writes that its batch must add. */
  readonly #prepared = new WeakMap<Peer, readonly BatchOperation[]>();
  /** The peers whose preparation is running. */
  readonly #preparing = new Set<Peer>();
  /** The peers for which `drain` was called. */
  readonly #draining = new WeakSet<Peer>();
  /**
   * The draining peers that have met an unreadable piece. Their remaining entries stay in the log, for the peers that
   * replace them.
   */
  readonly #abandoned = new WeakSet<Peer>();
  /** For each peer whose next entry waits for an unreadable piece, the key of that value. */
  readonly #pieceWaits = new WeakMap<Peer, Uint8Array>();
  /** For each peer, the latest snapshot that was passed to `skipUnreadable`. */
  readonly #proofs = new WeakMap<Peer, RegionMeta>();
  /** The transient errors with which the current batch or a preparation keeps failing. */
  readonly #errors = new Map<unknown, NokvError>();

  constructor(host: ApplierHost) {
    this.#host = host;
  }

  /** A transient error that keeps the applier from making progress, or undefined. */
  get stuckBy(): NokvError | undefined {
    return this.#errors.size === 0 ? undefined : [...this.#errors.values()][0];
  }

  /** With `mayWait`, entries that only change rows stay queued until others join them in a batch, or until `flush`. */
  add(peer: Peer, message: Message, mayWait: boolean): void {
    for (const { type, data } of message.entries) {
      const isPlain = mayWait && type === ENTRY_NORMAL && hasOnlyRows(data);
      this.#waitingBytes += isPlain ? data.length : Infinity;
    }
    const mayJoin = !this.#isRunning && this.#waitingBytes <= WAITING_BYTES_MAX;
    const last = mayJoin ? this.#lastWaiting.get(peer) : undefined;
    if (last !== undefined) {
      // Consecutive entries share one copy of the region's metadata, and one response to the Raft core.
      last.entries = (last.responses[0] as Message).entries = last.entries.concat(message.entries);
      return;
    }
    this.#queue.push({ peer, message });
    if (mayJoin) this.#lastWaiting.set(peer, message);
    else this.#lastWaiting.clear();
  }

  /** True while a batch is being written. It may be waiting for a stalled engine or a full disk. */
  get isRunning(): boolean {
    return this.#isRunning;
  }

  get isIdle(): boolean {
    return !this.#isRunning && this.#queue.length === 0 && this.#preparing.size === 0;
  }

  /** True if entries of this peer are queued or being written. */
  hasWorkFor(peer: Peer): boolean {
    if (this.#preparing.has(peer)) return true;
    return [...this.#inFlight, ...this.#queue].some((work) => work.peer === peer);
  }

  /**
   * Returns the metadata that belongs to the rows that are visible now. It is ahead of `peer.region` while the engine
   * has made a batch visible, but delays its acknowledgement for a sync or a slowdown.
   * @throws the errors of `storedRegionOf`
   */
  visibleRegionOf(peer: Peer): RegionMeta {
    const isWritten = this.#inFlight.some((work) => work.peer === peer || [...work.sources.values()].includes(peer));
    return isWritten ? storedRegionOf(this.#host.db, peer.regionId) : peer.region;
  }

  /** Starts to apply the queued entries, unless all of them may wait. */
  kick(): void {
    if (this.#waitingBytes > WAITING_BYTES_MAX) this.flush();
  }

  /** Starts to apply the queued entries, unless the applier is running already. */
  flush(): void {
    this.#waitingBytes = 0;
    this.#lastWaiting.clear();
    if (this.#isRunning || !this.#canApply) return;
    this.#isRunning = true;
    void this.#run();
  }

  /**
   * Like `flush`, for a peer that is about to be replaced or destroyed. At an unreadable piece, its entries are left
   * unapplied.
   */
  drain(peer: Peer): void {
    this.#draining.add(peer);
    this.flush();
  }

  /**
   * Returns the key of the large value whose unreadable piece keeps the peer from applying its next entry, if there is
   * one.
   */
  pieceWaitOf(peer: Peer): Uint8Array | undefined {
    return this.#pieceWaits.get(peer);
  }

  /**
   * Lets the peer record values with an unreadable piece as lost, if a leader could read them for this Raft snapshot.
   */
  skipUnreadable(peer: Peer, snapshot: RegionMeta): void {
    this.#proofs.set(peer, snapshot);
  }

  /** Drops the queue. A batch that is being written still completes. */
  stop(): void {
    this.#isStopped = true;
    this.#queue = [];
  }

  get #canApply(): boolean {
    return !this.#isStopped && this.#queue.some(({ peer }) => !this.#preparing.has(peer));
  }

  async #run(): Promise<void> {
    try {
      if (this.#host.simulation?.buggify('slow apply') === true) await this.#host.clock.sleep(STALL_MS);
      while (this.#canApply) await this.#applySome();
    } catch (error) {
      this.#isStopped = true;
      this.#host.onFailure(error);
    } finally {
      this.#isRunning = false;
    }
  }

  /**
   * Moves queued entries into the batch. The entries of a peer stay in the queue from its first ingest that is not
   * prepared yet.
   */
  #fill(batch: Batch): AppliedWork[] {
    const works: AppliedWork[] = [];
    const left: Work[] = [];
    const waiting = new Set(this.#preparing);
    let bytes = 0;
    for (const queued of this.#queue) {
      const { peer, message } = queued;
      // Nothing may be written for a replica after its `gone` metadata, which an earlier entry of this same batch may
      // have set.
      const before = batch.regions.get(peer) ?? peer.region;
      if (before.state === 'gone' || this.#abandoned.has(peer)) continue;
      if (bytes > BATCH_BYTES || waiting.has(peer)) {
        left.push(queued);
        continue;
      }
      const all = message.entries.filter(({ index }) => index > before.applied);
      const prepared = this.#prepared.get(peer);
      this.#prepared.delete(peer);
      const stop = all.findIndex((entry, i) => isIngest(entry) && (i > 0 || prepared === undefined));
      if (stop >= 0) {
        waiting.add(peer);
        left.push(queued);
      }
      if (stop === 0) {
        if (!batch.regions.has(peer)) void this.#prepare(peer, all[0] as Entry);
        continue;
      }
      const entries = stop < 0 ? all : all.slice(0, stop);
      for (const operation of prepared ?? []) {
        batch.operations.push(operation);
        bytes += operation.value.length;
      }
      const work = addToBatch({ peer, message, entries, isWhole: stop < 0 }, before, batch);
      for (const { data } of entries) bytes += data.length;
      batch.regions.set(peer, work.region);
      works.push(work);
    }
    if (!this.#isStopped) this.#queue = left;
    return works;
  }

  /**
   * Prepares the ingest entry that follows the applied index of a peer, and then resumes the applier. Never rejects.
   */
  async #prepare(peer: Peer, { data, index }: Entry): Promise<void> {
    this.#preparing.add(peer);
    try {
      const entry = decodeRegionEntry(data, `entry ${index} of region ${peer.regionId}`);
      const ingest = entry.epochVersion === peer.region.epochVersion ? entry.ingest : undefined;
      const operations = await this.#operationsOf(peer, ingest, entry.version);
      if (operations === undefined) this.#abandoned.add(peer);
      else this.#prepared.set(peer, operations);
    } catch (error) {
      this.#isStopped = true;
      this.#host.onFailure(error);
    }
    this.#preparing.delete(peer);
    this.flush();
  }

  /** Repeats the preparation while a piece is unreadable. Returns undefined if the peer starts to drain meanwhile. */
  async #operationsOf(
    peer: Peer,
    ingest: Ingest | undefined,
    version: number,
  ): Promise<readonly BatchOperation[] | undefined> {
    if (ingest === undefined) return [];
    const poller = new Poller(this.#host.clock, { delayMs: RETRY_MS });
    for (;;) {
      const proof = this.#proofs.get(peer);
      const mayLose = proof !== undefined && hasValueOf(proof, peer.region, ingest.first);
      try {
        const prepare = (): Promise<readonly BatchOperation[]> => prepareIngest(this.#host, ingest, version, mayLose);
        const operations = await this.#retry(prepare);
        this.#pieceWaits.delete(peer);
        return operations;
      } catch (error) {
        if (!(error instanceof UnreadablePieceError)) throw error;
        this.#pieceWaits.set(peer, ingest.first);
        this.#host.onUnreadable(peer, error.cause);
      }
      if (this.#draining.has(peer)) return undefined;
      await poller.sleep();
      if (this.#isStopped) throw new ClosedError('apply an entry');
    }
  }

  async #applySome(): Promise<void> {
    const operations: BatchOperation[] = [];
    const regions = new Map<Peer, RegionMeta>();
    const works = this.#fill({ regions, operations, host: this.#host });
    if (works.length === 0 && this.#queue.length > 0) return;
    this.#inFlight = works;
    for (const region of regions.values()) {
      operations.push(systemPut(regionKey(region.regionId), encodeRegionMeta(region)));
    }
    // A new region starts here only if the replica that the split names still waits for it. That replica may have been
    // forgotten or removed in the meantime, and must then stay as it is.
    const created = works.flatMap((work) => work.created.map((region) => ({ region, parent: work.peer })));
    const local = created.filter(({ region }) => this.#host.waitingPeer(region.regionId) === region.peerId);
    for (const { region } of local) {
      operations.push(systemPut(regionKey(region.regionId), encodeRegionMeta(region)));
    }
    operations.push(systemPut(LOG_KEY, encodeLogRow(this.#host.position())));
    const isEpochChanged = works.some(
      ({ peer, region }) =>
        region.confVersion !== peer.region.confVersion || region.epochVersion !== peer.region.epochVersion,
    );
    if (isEpochChanged) hitFailpoints(this.#host.failpoints, 'before', works);
    await this.#commit(operations, isEpochChanged ? 'disk' : 'os');
    if (isEpochChanged) hitFailpoints(this.#host.failpoints, 'after', works);
    for (const { peer, message, region, entries, decoded, sources, isWhole } of works) {
      if (region.confVersion !== peer.region.confVersion) {
        logPeers(this.#host.log, peer.region, region);
      }
      peer.onApplied(entries, region, decoded, sources, regions.get(peer) === region);
      for (const source of sources.values()) this.#host.onMerged(source);
      if (isWhole || region.state === 'gone') this.#host.onApplied(peer, message);
    }
    for (const { region, parent } of local) this.#host.onSplit(region, parent);
    this.#inFlight = [];
  }

  #commit(operations: readonly BatchOperation[], durability: Durability): Promise<void> {
    return this.#retry(() => this.#host.db.db.commit(operations, durability));
  }

  /** Repeats a write until it succeeds, or fails for good. */
  async #retry<T>(write: () => Promise<T>): Promise<T> {
    const { clock, log } = this.#host;
    for (;;) {
      try {
        const result = await write();
        this.#errors.delete(write);
        return result;
      } catch (error) {
        if (!isTransient(error) || this.#isStopped) {
          // The applier can outlive this error, as when a piece is unreadable, so an earlier error must not keep the
          // store stalled.
          this.#errors.delete(write);
          throw error;
        }
        if (this.stuckBy === undefined) {
          log.write('warn', 'cannot apply committed entries, retrying', { message: error.message });
        }
        this.#errors.set(write, error);
        // eslint-disable-next-line no-restricted-syntax -- every applied batch runs this loop, and most never need a Poller
        await clock.sleep(RETRY_MS);
      }
    }
  }
}

const isIngest = ({ type, data }: Entry): boolean => type === ENTRY_NORMAL && hasIngest(data);

/** Hits the failpoints of the splits and merge steps in a batch. */
function hitFailpoints(
  failpoints: Failpoints | undefined,
  when: 'before' | 'after',
  works: readonly AppliedWork[],
): void {
  if (failpoints === undefined) return;
  for (const { split, merge } of works.flatMap(({ decoded }) => decoded)) {
    if (split !== undefined) failpoints.hit(`${when}-split`);
    if (merge !== undefined) failpoints.hit(`${when}-merge-${merge.kind}`);
  }
}

/** Logs a configuration change. The voters and learners are listed by store id. */
function logPeers(log: Log, previous: RegionMeta, region: RegionMeta): void {
  const storesOf = ({ stores, confState }: RegionMeta, role: 'voters' | 'learners'): string =>
    confState[role].map((id) => stores.get(id)).join(', ');
  log.write('info', 'region membership changed', {
    region: region.regionId,
    voters: storesOf(region, 'voters'),
    learners: storesOf(region, 'learners'),
    votersBefore: storesOf(previous, 'voters'),
    memberVersion: region.confVersion,
  });
}

/**
 * Adds the writes of the entries of `work` to the batch, and computes the new metadata.
 * @throws RaftError if the replica must stop
 */
function addToBatch(
  work: Pick<AppliedWork, 'peer' | 'message' | 'entries' | 'isWhole'>,
  before: RegionMeta,
  batch: Batch,
): AppliedWork {
  const { peer, message, entries, isWhole } = work;
  let { applied, appliedTerm, maxVersion, nowMs, safePoint, keepFrom, refused } = before;
  let { keepsHistory } = before;
  let changed = before;
  const decoded: RegionEntry[] = [];
  const created: RegionMeta[] = [];
  const sources = new Map<number, Peer>();
  for (const entry of entries) {
    assert(entry.index === applied + 1, 'applier: entry indexes are consecutive');
    applied = entry.index;
    appliedTerm = entry.term;
    // This check comes first, because the entry that leaves a joint configuration has no data.
    const confChange = decodeEntryChange(entry);
    if (confChange !== undefined) {
      changed = applyConfChange(changed, confChange, peer.node.applyConfChange(confChange));
      continue;
    }
    // An empty entry is the first one of a leader, or a configuration change that the core rejected while another was
    // pending.
    if (entry.data.length === 0) continue;
    const change = decodeRegionEntry(entry.data, `entry ${entry.index} of region ${peer.regionId}`);
    nowMs = Math.max(nowMs, change.timeMs);
    if (change.epochVersion !== changed.epochVersion) continue;
    if (checksInvariants(batch.host) && changed.state === 'live' && changed.dependsOn !== undefined) {
      const hasRows = change.operations.length > 0 || change.ingest !== undefined;
      assert(!hasRows, 'applier: a prepared merge source takes no writes');
    }
    decoded.push(change);
    refused = change.refused ?? refused;
    if (change.split !== undefined || change.merge !== undefined) {
      const current = { ...changed, maxVersion, nowMs, safePoint, refused, keepsHistory };
      changed = applyRangeChange(current, change, entry.index, { created, sources, batch });
      ({ maxVersion, nowMs, safePoint, refused } = changed);
    }
    for (const operation of change.operations) {
      if (!isStorable(operation)) continue;
      batch.operations.push(operation);
      maxVersion = Math.max(maxVersion, operation.version);
    }
    maxVersion = Math.max(maxVersion, change.closed ?? 0, change.ingest === undefined ? 0 : change.version);
    if (change.safePoint > safePoint) keepsHistory = false;
    safePoint = Math.max(safePoint, change.safePoint);
    keepFrom = Math.max(keepFrom, change.keepFrom);
  }
  const applyState = { applied, appliedTerm, maxVersion, nowMs, safePoint, keepFrom, refused };
  const region = { ...changed, ...applyState, keepsHistory };
  return { peer, message, region, entries, isWhole, decoded, created, sources };
}

/**
 * Leaders of earlier releases did not check the primary key of a transaction, so their logs may hold a commit record
 * with an oversized key or a foreign family. No row depends on such a record. Every replica skips it, because applying
 * it would stop the store at each start.
 */
export function isStorable({ family, key }: BatchOperation): boolean {
  return key.length <= KEY_BYTES_MAX && REGION_FAMILIES.includes(family);
}

/** Returns the metadata after a split or a merge step. */
function applyRangeChange(
  current: RegionMeta,
  { split, merge }: RegionEntry,
  index: number,
  { created, sources, batch }: { created: RegionMeta[]; sources: Map<number, Peer>; batch: Batch },
): RegionMeta {
  if (split !== undefined) {
    const halves = applySplit(current, split);
    if (halves !== undefined) created.push(halves.created);
    return halves?.parent ?? current;
  }
  if (merge === undefined) return current;
  const next = applyMergeStep(current, merge, index);
  if (merge.kind !== 'commit' || next.merged === current.merged) return next;
  const { regionId, dependsOn: dependency } = merge.source;
  const source = batch.host.peerOf(regionId);
  const region = source && (batch.regions.get(source) ?? source.region);
  // Every store reported the source as ready before the commit was proposed, so this store has lost the source since.
  // Without its data the target is incomplete. The replica is destroyed like a removed one, and its leader replaces it
  // (repair/lost-replicas.ts).
  if (source === undefined || region?.state !== 'live' || region.dependsOn?.index !== dependency?.index) {
    batch.host.log.write('error', 'replica has lost data', {
      region: current.regionId,
      message: `it must take over region ${regionId}, of which this store has no prepared replica`,
    });
    return { ...current, state: 'gone' };
  }
  batch.regions.set(source, { ...region, state: 'gone' });
  sources.set(regionId, source);
  return next;
}
