/**
 * Applies committed entries to the engine: one batch for all regions at a time, with the region rows that say how far it went and with
 * the place up to which the raft log is synced. The engine keeps a prefix of its batches, so rows and data never disagree; what a crash
 * takes is applied again.
 *
 * A batch that fails is repeated, unchanged, before any other: cut down to what fits it would leave a gap that nobody sees.
 */
import { assert } from '../base/assert.js';
import type { Clock, Log } from '../base/env.js';
import { NokvError, RaftError } from '../base/errors.js';
import { KEY_BYTES_MAX, MIB } from '../base/limits.js';
import type { BatchOperation } from '../engine/batch.js';
import type { ClusterDb } from '../engine/region/cluster-db.js';
import { KIND_DELETE, KIND_PUT } from '../engine/entry.js';
import { FAMILY_SYSTEM, REGION_FAMILIES } from '../engine/key.js';
import type { Durability } from '../engine/options.js';
import type { LogPosition } from '../log/record-log.js';
import { decodeEntryChange, type Entry, type Message } from '../raft/core/index.js';
import { changedRow } from './region/conf-change.js';
import { steppedRow } from './region/merge.js';
import { decodeRegionEntry, type RegionEntry } from './region/entry.js';
import { encodeRegionRow, type RegionRow } from './region/metadata.js';
import { splitRow } from './region/split.js';
import { encodeLogRow, LOG_KEY, regionKey } from './region/store-rows.js';
import type { Peer } from './peer.js';

export interface ApplierHost {
  readonly clock: Clock;
  readonly log: Log;
  readonly db: ClusterDb;
  /** How far the raft log is durable. */
  position(): LogPosition;
  /** The entries are visible: their acknowledgement goes to the core. */
  onApplied(peer: Peer, message: Message): void;
  /** The replica of a region that waits here for its beginning; 0: there is none. */
  waitingPeer(regionId: number): number;
  /** A region was split off, and its row says so. `from`: the replica that had its rows. */
  onSplit(row: RegionRow, from: Peer): void;
  peerOf(regionId: number): Peer | undefined;
  /** Another region has taken in that of this replica, and its row says so. */
  onMerged(peer: Peer): void;
  /** The engine takes nothing more until it is opened again. */
  onFailure(error: unknown): void;
}

interface Work {
  readonly peer: Peer;
  readonly message: Message;
}

interface AppliedWork extends Work {
  readonly row: RegionRow;
  readonly entries: readonly Entry[];
  /** Of entries with an effect. */
  readonly decoded: readonly RegionEntry[];
  /** Regions that were split off. */
  readonly born: readonly RegionRow[];
  /** Replicas of regions that were taken in, by their regions. */
  readonly taken: ReadonlyMap<number, Peer>;
}

/** What a batch makes of the replicas that it is about. */
interface Batch {
  readonly rows: Map<Peer, RegionRow>;
  readonly operations: BatchOperation[];
  peerOf(regionId: number): Peer | undefined;
}

/** Data of one batch: others wait behind it. */
const BATCH_BYTES = 8 * MIB;
const RETRY_MS = 100;

export class Applier {
  readonly #host: ApplierHost;
  #queue: Work[];
  /** Of the batch under way. */
  #underWay: readonly Work[];
  #isRunning: boolean;
  #isStopped: boolean;
  /** Since when a batch fails, by the monotonic clock; undefined: none does. */
  stuckSinceMs: number | undefined;
  /** What it waits for then. */
  stuckBy: string;

  constructor(host: ApplierHost) {
    this.#host = host;
    this.#queue = [];
    this.#underWay = [];
    this.#isRunning = false;
    this.#isStopped = false;
    this.stuckSinceMs = undefined;
    this.stuckBy = '';
  }

  add(peer: Peer, message: Message): void {
    this.#queue.push({ peer, message });
  }

  get isIdle(): boolean {
    return !this.#isRunning && this.#queue.length === 0;
  }

  /** Is something of this replica on its way? */
  holds(peer: Peer): boolean {
    return [...this.#underWay, ...this.#queue].some((work) => work.peer === peer);
  }

  /** Goes on with what is there, when nothing is under way. */
  kick(): void {
    if (this.#isRunning || this.#isStopped || this.#queue.length === 0) return;
    this.#isRunning = true;
    void this.#run();
  }

  /** Nothing new is begun. */
  stop(): void {
    this.#isStopped = true;
    this.#queue = [];
  }

  async #run(): Promise<void> {
    try {
      while (this.#queue.length > 0 && !this.#isStopped) await this.#applySome();
    } catch (error) {
      this.#isStopped = true;
      this.#host.onFailure(error);
    } finally {
      this.#isRunning = false;
    }
  }

  async #applySome(): Promise<void> {
    const operations: BatchOperation[] = [];
    const rows = new Map<Peer, RegionRow>();
    const batch: Batch = { rows, operations, peerOf: (regionId) => this.#host.peerOf(regionId) };
    const works: AppliedWork[] = [];
    let bytes = 0;
    let count = 0;
    // Of a replica that was removed nothing may come behind the row that says so.
    this.#queue = this.#queue.filter(({ peer }) => peer.row.state !== 'gone');
    for (const { peer, message } of this.#queue) {
      if (bytes > BATCH_BYTES) break;
      count++;
      // Also when that comes with this batch.
      const before = rows.get(peer) ?? peer.row;
      if (before.state === 'gone') continue;
      const work = build(peer, message, before, batch);
      for (const { data } of message.entries) bytes += data.length;
      rows.set(peer, work.row);
      works.push(work);
    }
    this.#underWay = this.#queue.splice(0, count);
    for (const row of rows.values()) {
      operations.push(systemPut(regionKey(row.regionId), encodeRegionRow(row)));
    }
    // One that the store has lost, or was removed from meanwhile, stays as it is.
    const born = works.flatMap((work) => work.born.map((row) => ({ row, from: work.peer })));
    const own = born.filter(({ row }) => this.#host.waitingPeer(row.regionId) === row.peerId);
    for (const { row } of own) {
      operations.push(systemPut(regionKey(row.regionId), encodeRegionRow(row)));
    }
    operations.push(systemPut(LOG_KEY, encodeLogRow(this.#host.position())));
    const isChanged = works.some(
      ({ peer, row }) =>
        row.memberVersion !== peer.row.memberVersion || row.rangeVersion !== peer.row.rangeVersion,
    );
    await this.#commit(operations, isChanged ? 'disk' : 'os');
    for (const { peer, message, row, entries, decoded, taken } of works) {
      if (row.memberVersion !== peer.row.memberVersion) logMembers(this.#host.log, peer.row, row);
      peer.applied(entries, row, decoded, taken, rows.get(peer) === row);
      for (const source of taken.values()) this.#host.onMerged(source);
      this.#host.onApplied(peer, message);
    }
    for (const { row, from } of own) this.#host.onSplit(row, from);
    this.#underWay = [];
  }

  async #commit(operations: readonly BatchOperation[], durability: Durability): Promise<void> {
    const { clock, db, log } = this.#host;
    for (;;) {
      try {
        await db.db.commit(operations, durability);
        this.stuckSinceMs = undefined;
        return;
      } catch (error) {
        const isOver = !(error instanceof NokvError) || !error.retryable;
        if (isOver || this.#isStopped) throw error;
        if (this.stuckSinceMs === undefined) {
          this.stuckSinceMs = clock.monotonicMs();
          this.stuckBy = error.message;
          log.write('warn', 'entries wait to be applied', { message: error.message });
        }
        await clock.sleep(RETRY_MS);
      }
    }
  }
}

/** Logs the members by the ids of their stores. */
function logMembers(log: Log, previous: RegionRow, row: RegionRow): void {
  const storesOf = ({ stores, members }: RegionRow, role: 'voters' | 'learners'): string =>
    members[role].map((id) => stores.get(id)).join(', ');
  log.write('info', 'region has other members', {
    region: row.regionId,
    voters: storesOf(row, 'voters'),
    learners: storesOf(row, 'learners'),
    votersBefore: storesOf(previous, 'voters'),
    memberVersion: row.memberVersion,
  });
}

/** Adds the changes of the entries to the batch. @throws RaftError when the replica must not go on */
function build(peer: Peer, message: Message, before: RegionRow, batch: Batch): AppliedWork {
  let { applied, appliedTerm, maxVersion, nowMs, safePoint, keepFrom, refused } = before;
  let { keepsHistory } = before;
  let changed = before;
  const decoded: RegionEntry[] = [];
  const born: RegionRow[] = [];
  const taken = new Map<number, Peer>();
  const entries = message.entries.filter(({ index }) => index > applied);
  for (const entry of entries) {
    assert(entry.index === applied + 1, 'applier: entries follow each other');
    applied = entry.index;
    appliedTerm = entry.term;
    // Also without data: the end of a joint configuration.
    const memberChange = decodeEntryChange(entry);
    if (memberChange !== undefined) {
      changed = changedRow(changed, memberChange, peer.node.applyConfChange(memberChange));
      continue;
    }
    // A leader's first one, or a change of members that came too early.
    if (entry.data.length === 0) continue;
    const change = decodeRegionEntry(entry.data, `entry ${entry.index} of region ${peer.regionId}`);
    nowMs = Math.max(nowMs, change.timeMs);
    if (change.rangeVersion !== changed.rangeVersion) continue;
    decoded.push(change);
    refused = change.refused ?? refused;
    if (change.split !== undefined || change.merge !== undefined) {
      const now = { ...changed, maxVersion, nowMs, safePoint, refused, keepsHistory };
      changed = changeRange(now, change, entry.index, { born, taken, batch });
      ({ maxVersion, nowMs, safePoint, refused } = changed);
    }
    for (const operation of change.operations) {
      if (!isStorable(operation)) continue;
      batch.operations.push(operation);
      maxVersion = Math.max(maxVersion, operation.version);
    }
    maxVersion = Math.max(maxVersion, change.closed ?? 0);
    if (change.safePoint > safePoint) keepsHistory = false;
    safePoint = Math.max(safePoint, change.safePoint);
    keepFrom = Math.max(keepFrom, change.keepFrom);
  }
  const told = { applied, appliedTerm, maxVersion, nowMs, safePoint, keepFrom, refused };
  const row = { ...changed, ...told, keepsHistory };
  return { peer, message, row, entries, decoded, born, taken };
}

/**
 * Leaders of earlier releases did not check the primary key of a transaction, so their logs may hold a commit record with an oversized
 * key or a foreign family. No row depends on such a record. Every replica skips it, because applying it would stop the store at each start.
 */
function isStorable({ family, key }: BatchOperation): boolean {
  return key.length <= KEY_BYTES_MAX && REGION_FAMILIES.includes(family);
}

/** Returns the row behind a split, or a step of a merge. @throws RaftError when the rows of a region that is taken in are not here */
function changeRange(
  now: RegionRow,
  { split, merge }: RegionEntry,
  index: number,
  { born, taken, batch }: { born: RegionRow[]; taken: Map<number, Peer>; batch: Batch },
): RegionRow {
  if (split !== undefined) {
    const halves = splitRow(now, split);
    if (halves !== undefined) born.push(halves.born);
    return halves?.kept ?? now;
  }
  if (merge === undefined) return now;
  const next = steppedRow(now, merge, index);
  if (merge.kind !== 'take' || next.merged === now.merged) return next;
  const { regionId, tie } = merge.source;
  const source = batch.peerOf(regionId);
  const row = source && (batch.rows.get(source) ?? source.row);
  // Every replica has said that it was there: what is missing here would be lost.
  if (source === undefined || row?.state !== 'live' || row.tie?.index !== tie?.index) {
    const message = `region ${now.regionId} takes in region ${regionId}, whose rows are not here`;
    throw new RaftError('failed', message);
  }
  batch.rows.set(source, { ...row, state: 'gone' });
  taken.set(regionId, source);
  return next;
}

export function systemDelete(key: Uint8Array): BatchOperation {
  const value = new Uint8Array(0);
  return { kind: KIND_DELETE, family: FAMILY_SYSTEM, key, value, expiresAt: 0, version: 0 };
}

export function systemPut(key: Uint8Array, value: Uint8Array): BatchOperation {
  return { kind: KIND_PUT, family: FAMILY_SYSTEM, key, value, expiresAt: 0, version: 0 };
}
