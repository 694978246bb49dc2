/**
 * Keeps clients from filling a store's disk. A store cannot refuse to apply a committed entry, so the leader has to
 * refuse the write before it proposes it. That leaves a reserve for deletes, elections, compaction and restarts.
 *
 * The *room* of a disk is its free space less the memtables that are still to be flushed. As the room shrinks:
 *
 * 1. The Raft log is kept shorter, and memtables are flushed early, which frees their WAL segments.
 * 2. Below two reserves, the store is full. It hands its leaderships over (handover.ts). A region refuses all writes
 *    except deletes unless its leader and a majority of its voters have space.
 * 3. Below one reserve, the store takes no more entries for the regions that have a majority without it. A Raft
 *    snapshot may only borrow from the reserve. That is how such a replica gets its space back after deletes
 *    (repair/starved-replicas.ts).
 */

import { NokvError } from '../../../base/errors.js';
import { GIB, KIB, MIB } from '../../../base/limits.js';
import { FAMILY_OWNERS } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { DiskUse } from '../../../engine/write/disk-room.js';
import type { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import type { Call } from '../../rpc/messages/calls.js';
import { isBulkCall } from '../../rpc/messages/ingest.js';
import type { RowOperation } from '../../rpc/messages/kv.js';
import { PD_REGION } from '../../rpc/pd-region.js';
import type { Transport } from '../../rpc/services.js';
import { type RegionMeta, voterStores } from '../region/metadata.js';
import type { StoreSizes } from '../status/store-sizes.js';
import type { Fitness } from './fitness.js';
import type { LogBudget } from './log-budget.js';

/**
 * The reserve is that of the engine, and at least this much, or as much as RESERVE_SEGMENTS of a log with small
 * segments.
 */
const RESERVE_MIN = 4 * MIB;
const RESERVE_SEGMENTS = 8;
/** More spare space than this is reported as Infinity, and needs no accounting. */
const PLENTY = GIB;
/** Spare space is rounded down to this unit, so that small changes cause no reports. */
const SPARE_UNIT = 16 * KIB;
/** A written byte is on the disk three times for a while: in the Raft log, in the WAL and in a table. */
const COPIES = 3;
/**
 * The leaders on several stores draw on the same spare space between two reports, so each store takes only a share of
 * it.
 */
const WRITER_SHARE = 1 / 3;
/** The engine refuses every write below this room. */
const BRIM_BYTES = 64 * KIB;
/** A replica that its region needs for a majority may keep a snapshot that leaves only this share of the reserve. */
const LAST_RESERVE_SHARE = 1 / 4;
/** Long enough for the store to hand its leaderships over. */
const TOO_SMALL_TICKS = 50;
/**
 * A write counts as a delete if it puts at most this much for each row that it deletes, as the Redis gateway does for
 * its records.
 */
const PUT_BYTES_PER_DELETE = 256;
const RELEASE_PREFIXES = ['o', 't'].map((section) => Buffer.from(`\xff\xff\xffredis${section}`, 'latin1'));

export interface DiskSpaceHost {
  readonly storeId: number;
  readonly db: ClusterDb;
  readonly log: RaftLogStore;
  readonly logShare: LogBudget;
  readonly fitness: Fitness;
  readonly transport: Pick<Transport, 'isConnected'>;
  readonly sizes: StoreSizes;
}

export class DiskSpace {
  readonly #host: DiskSpaceHost;
  /** The bytes that the disk can take before the store is full. It is 0 while the store is full. */
  spareBytes = Infinity;
  /** Describes the disk for an operator. It is up to date while `spareBytes` is finite. */
  description = '';
  /** True if the disk has so little room that the next write will probably fail. */
  isBrimful = false;
  #isExhausted = false;
  /** The size of the writes admitted lately, which the measurements may not show yet. It halves at every tick. */
  #recentBytes = 0;
  #isFlushing = false;
  /**
   * The ticks for which the store still counts as full, because it had no room for a write that its followers could
   * take.
   */
  #tooSmallTicks = 0;

  constructor(host: DiskSpaceHost) {
    this.#host = host;
  }

  get isFull(): boolean {
    return this.spareBytes === 0;
  }

  /** Measures the disk, and frees what the store can do without. */
  tick(): void {
    const { db, log, logShare } = this.#host;
    this.#recentBytes /= 2;
    const { freeBytes, unflushedBytes, reserveBytes: reserve } = this.#measure();
    const spare = freeBytes - unflushedBytes - 2 * reserve;
    // A full store needs a margin to count as free again. Otherwise every truncation of its log would move leaders.
    if (this.#tooSmallTicks > 0) this.#tooSmallTicks--;
    const isFull = this.#tooSmallTicks > 0 || spare < (this.isFull ? reserve / 4 : SPARE_UNIT);
    this.spareBytes = isFull ? 0 : spare > PLENTY ? Infinity : SPARE_UNIT * Math.floor(spare / SPARE_UNIT);
    this.isBrimful = freeBytes - unflushedBytes < BRIM_BYTES;
    // A replica that falls behind is compared with its leader by size, and only tables give good estimates.
    if (spare < -reserve && !this.#isExhausted && !this.isBrimful) this.#flush();
    this.#isExhausted = spare < -reserve;
    if (spare <= PLENTY) {
      this.description = `${db.db.workdir} has ${mib(freeBytes)} free, and the store keeps ${mib(2 * reserve + unflushedBytes)} in reserve`;
    }
    const logBytesMax = Math.max(reserve / 4, (spare + logShare.bytes) / 4);
    logShare.limitTo(logBytesMax);
    log.limitSegmentsTo(logBytesMax / 4);
    if (unflushedBytes > Math.max(spare, reserve / 4)) this.#flush();
  }

  /**
   * Measures the space that work which can wait may take now. It leaves a margin, so that such work does not make the
   * store full.
   */
  bytesForOptionalWork(): number {
    const { freeBytes, unflushedBytes, reserveBytes } = this.#measure();
    return freeBytes - unflushedBytes - (2 + 1 / 4) * reserveBytes;
  }

  #measure(): DiskUse {
    const { db, log } = this.#host;
    const use = db.diskUse();
    const reserveMin = Math.min(RESERVE_MIN, RESERVE_SEGMENTS * log.segmentBytes);
    return { ...use, reserveBytes: Math.max(use.reserveBytes, reserveMin) };
  }

  #flush(): void {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    // The engine logs a failed flush, and retries it by itself.
    const end = (): void => void (this.#isFlushing = false);
    const flush = async (): Promise<void> => this.#host.db.db.flush();
    flush().then(end, end);
  }

  /**
   * Admits a write of `bytes` to a region that this store leads. PD is exempt, because its rows do not grow.
   * @throws NokvError NOKV_NO_SPACE, which is retryable if another store could take the write; NOKV_BUSY if writes come
   * too fast
   */
  admit(region: RegionMeta, call: Call, bytes: number): void {
    const isScarce = this.spareBytes !== Infinity || this.#host.fitness.isSpaceScarce;
    if (isScarce && region.regionId !== PD_REGION && !isDelete(call)) this.#mustHaveRoom(region, COPIES * bytes);
    this.#recentBytes += bytes;
  }

  #mustHaveRoom(region: RegionMeta, cost: number): void {
    const voters = this.#votersBySpace(region);
    const quorumSpare = voters[Math.min(voters.length, quorumOf(region)) - 1]?.spare ?? Infinity;
    const spare = Math.min(this.spareBytes, quorumSpare);
    if (cost >= spare) {
      const full = voters.filter((voter) => cost >= voter.spare).map(({ storeId }) => storeId);
      const fitsElsewhere = cost < quorumSpare;
      if (fitsElsewhere) this.#tooSmallTicks = TOO_SMALL_TICKS;
      throw this.#noSpace(
        full.sort((a, b) => a - b),
        fitsElsewhere,
      );
    }
    if (COPIES * this.#recentBytes > WRITER_SHARE * spare) {
      throw new NokvError('NOKV_BUSY', 'Cannot write this fast: the disks of the region are almost full', {
        retryable: true,
      });
    }
  }

  #noSpace(stores: readonly number[], retryable: boolean): NokvError {
    const disks = stores.length === 1 ? 'the disk of store' : 'the disks of stores';
    const own = stores.includes(this.#host.storeId) ? ` (on store ${this.#host.storeId}, ${this.description})` : '';
    return new NokvError('NOKV_NO_SPACE', `Cannot write: no space left on ${disks} ${stores.join(', ')}${own}`, {
      retryable,
      hint:
        'Reads and deletes still work. Delete rows, free or add disk space, or add stores. ' +
        '"nokv space --cluster" names the command that would free most',
      details: { stores: stores.join(',') },
    });
  }

  /**
   * False if this store should ignore new entries of the region to protect its reserve. The leader sends them again.
   */
  takesEntries(region: RegionMeta): boolean {
    if (!this.#isExhausted || region.regionId === PD_REGION) return true;
    return !this.#hasMajorityWithout(region, this.#host.storeId);
  }

  /**
   * Frees the value-log segments of the rows that a snapshot has replaced. Otherwise they would wait for the next
   * compaction.
   */
  onSnapshotInstalled(): void {
    const { db } = this.#host.db;
    if (this.spareBytes === Infinity || !db.options.valueLogGc) return;
    // After a failure, background collection still frees the sealed segments.
    db.collectValueLog().catch(() => undefined);
  }

  /** The approximate size of this store's replica. */
  bytesOf(region: RegionMeta): number {
    return this.#host.sizes.bytesOf(region);
  }

  /**
   * True if the disk has room for `moreBytes` of a Raft snapshot, of which `storedBytes` are on the disk already. The
   * snapshot may use the reserve as far as its installation gives the space back, by deleting the replica that `region`
   * describes.
   */
  takesSnapshot(region: RegionMeta, storedBytes: number, moreBytes: number): boolean {
    if (this.spareBytes === Infinity || region.regionId === PD_REGION) return true;
    // The last tick's measurement is too old, because a transfer can write more than the reserve between two ticks.
    const { freeBytes, unflushedBytes, reserveBytes } = this.#measure();
    const room = freeBytes - unflushedBytes - moreBytes;
    if (room < BRIM_BYTES) return false;
    const replaced = this.bytesOf(region);
    const kept = this.#isNeeded(region, this.#host.storeId) ? LAST_RESERVE_SHARE : 1;
    return storedBytes + moreBytes <= replaced || room + replaced >= kept * reserveBytes;
  }

  /**
   * False if a snapshot of a region that this store leads could fill the disk of the other store. The transfer would
   * probably fail, and would hold up the snapshots for healthy stores. The other store asks for the snapshot if it has
   * room after all.
   */
  maySendSnapshot(region: RegionMeta, storeId: number): boolean {
    const spare = this.#host.fitness.spareBytesOf(storeId) ?? Infinity;
    if (spare === Infinity || region.regionId === PD_REGION) return true;
    return this.bytesOf(region) < spare || this.#isNeeded(region, storeId);
  }

  #isNeeded(region: RegionMeta, storeId: number): boolean {
    return voterStores(region).includes(storeId) && !this.#hasMajorityWithout(region, storeId);
  }

  /** Without a majority that has space, the leader admits only deletes, and it needs the full stores for them. */
  #hasMajorityWithout(region: RegionMeta, storeId: number): boolean {
    const others = this.#votersBySpace(region).filter((voter) => voter.storeId !== storeId);
    return others.filter(({ spare }) => spare > 0).length >= quorumOf(region);
  }

  /**
   * The voters that this store reaches, and itself, with the most spare space first. A store that has not reported has
   * plenty.
   */
  #votersBySpace(region: RegionMeta): { readonly storeId: number; readonly spare: number }[] {
    const { storeId: own, fitness, transport } = this.#host;
    return voterStores(region)
      .filter((storeId) => storeId === own || transport.isConnected(storeId))
      .map((storeId) => ({
        storeId,
        spare: storeId === own ? this.spareBytes : (fitness.spareBytesOf(storeId) ?? Infinity),
      }))
      .sort((a, b) => (a.spare === b.spare ? 0 : b.spare - a.spare));
  }
}

const quorumOf = (region: RegionMeta): number => (voterStores(region).length >> 1) + 1;

const mib = (bytes: number): string => `${(bytes / MIB).toFixed(1)} MiB`;

/**
 * True for a request that does not add to the data: a delete, a mere check of conditions, or the end of a transaction.
 */
function isDelete(call: Call): boolean {
  if (call.kind !== 'write' && call.kind !== 'prewrite') return !isBulkCall(call);
  let allowance = PUT_BYTES_PER_DELETE * (call.clears?.length ?? 0);
  for (const operation of call.operations) {
    if (operation.type !== 'put') allowance += PUT_BYTES_PER_DELETE;
    else if (!isReleaseRecord(operation)) allowance -= operation.key.length + operation.value.length + 1;
  }
  return allowance >= 0;
}

/**
 * True for an empty parent row or due row, with which the Redis gateway releases the elements of a deleted collection
 * (redis/keyspace/parent-rows.ts). These rows may lie in another region than the key, which then sees no delete beside
 * them.
 */
function isReleaseRecord({ family, key, value }: Extract<RowOperation, { type: 'put' }>): boolean {
  if (value.length > 0) return false;
  if (family === FAMILY_OWNERS) return true;
  return RELEASE_PREFIXES.some((prefix) => prefix.equals(key.subarray(0, prefix.length)));
}
