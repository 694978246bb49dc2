/**
 * MVCC reads of a region from the engine. A snapshot consists of a version, and of a time that decides which rows have
 * expired. This file knows nothing of Raft: the caller ensures that the replica has applied enough of the log.
 */

import { LOCKS_FAMILIES, ROW_FAMILY_NAMES } from '../../../base/arguments/families.js';
import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { NokvError } from '../../../base/errors.js';
import type { RowRange } from '../../../base/key-range.js';
import { SEQ_MAX } from '../../../base/limits.js';
import type { SimulationHooks } from '../../../base/simulation.js';
import { ROUND_RANGES_MAX } from '../../../engine/async/async-read.js';
import { READ_DEFERRED } from '../../../engine/async/read-gate.js';
import { FAMILY_DEFAULT, FAMILY_ELEMENTS, locksOf } from '../../../engine/key.js';
import type { FamilyName } from '../../../engine/options.js';
import { rangeIn } from '../../../engine/read/changes-since.js';
import type { DbIterator } from '../../../engine/read/db-iterator.js';
import { keysPutSince } from '../../../engine/read/newer-entries.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { Result } from '../../rpc/messages/calls.js';
import {
  CLEAR_BYTES_MAX,
  CLEAR_ROWS_MAX,
  type FoundRow,
  type FoundValue,
  type GetCall,
  type ReadSnapshot,
  type ScanCall,
  type Unchanged,
} from '../../rpc/messages/kv.js';
import type { RegionMeta } from '../region/metadata.js';
import type { TrafficMeter } from '../status/traffic-meter.js';
import { CLOCK_LAG_MS_MAX } from '../time/region-clock.js';

/** @throws NokvError NOKV_INVALID for a column family that clients may not access */
export function familyNameOf(family: number): FamilyName {
  const name = ROW_FAMILY_NAMES.get(family);
  if (name === undefined) throw new NokvError('NOKV_INVALID', 'Cannot read: no such column family');
  return name;
}

/**
 * The two times by which a read judges expiry. A row that expires between them has expired for the leader, but a new
 * leader with a slower clock could still return it. Such a read waits until an entry has replicated the later time.
 */
export interface ReadTimes {
  /** The replicated time in the region's metadata, in wall milliseconds. */
  readonly regionMs: number;
  /** The region time by the leader's clock. */
  readonly leaderMs: number;
}

/** A read of no keys. It succeeds only after a quorum has confirmed the leader. */
export const NO_ROWS: GetCall = {
  kind: 'get',
  family: FAMILY_DEFAULT,
  keys: [],
  bytesMax: 0,
  at: undefined,
};

/**
 * The read met a row that has expired only by the leader's clock. It has to be repeated after an entry has replicated
 * that time.
 */
export const TIME_UNKNOWN = Symbol('time unknown');

export class RegionReader {
  readonly #db: ClusterDb;
  readonly #regionId: number;
  readonly #clearRowsMax: number;
  readonly #traffic: TrafficMeter | undefined;

  /** The reader counts the rows that it reads in `traffic`. */
  constructor(db: ClusterDb, regionId: number, traffic?: TrafficMeter, simulation?: SimulationHooks) {
    this.#clearRowsMax = simulation?.knob('clearRowsMax', CLEAR_ROWS_MAX) ?? CLEAR_ROWS_MAX;
    this.#db = db;
    this.#regionId = regionId;
    this.#traffic = traffic;
  }

  /**
   * Reads keys. `newest` is the version of the region's last applied write. `isAhead` is true if the engine may already
   * hold later writes, which must then be hidden, because they are not part of the snapshot that the response names.
   */
  get(call: GetCall, times: ReadTimes, newest: number, isAhead: boolean): Result | typeof TIME_UNKNOWN {
    familyNameOf(call.family);
    const at = call.at ?? this.#newestSnapshot(times, newest);
    const versionMax = isAhead || call.at !== undefined ? at.version : SEQ_MAX;
    const judged = call.at === undefined ? times : timesAt(call.at, times);
    const values: (FoundValue | undefined)[] = [];
    let bytes = 0;
    let deferred = 0;
    for (const key of call.keys) {
      if (values.length > 0 && bytes > call.bytesMax) break;
      try {
        const value = this.value(call.family, key, judged, versionMax);
        if (value === TIME_UNKNOWN) return TIME_UNKNOWN;
        const withVersion = call.withVersions === true && value !== undefined;
        values.push(withVersion ? { version: this.foundVersion, ...value } : value);
        bytes += value?.value.length ?? 0;
      } catch (error) {
        // The lookups go on, so that the bytes of many keys are fetched together. A later error may concern a key
        // beyond the page.
        if (error !== READ_DEFERRED && deferred === 0) throw error;
        if (++deferred === ROUND_RANGES_MAX) break;
      }
    }
    if (deferred > 0) throw READ_DEFERRED;
    this.#traffic?.addReads(values.length, bytes);
    this.#traffic?.keys.record(call.keys[0], call.family === FAMILY_ELEMENTS);
    return { kind: 'get', values, at, nowMs: Math.max(times.leaderMs, at.timeMs) };
  }

  /**
   * Returns the snapshot for a read of the newest state. Its time is the leader's clock, because the last entry of an
   * idle region is old and rows have expired since. A region without any write uses version 1, at which it has no rows.
   */
  #newestSnapshot({ regionMs, leaderMs }: ReadTimes, newest: number): ReadSnapshot {
    const [version, timeMs] = [Math.max(1, newest), Math.max(1, regionMs, leaderMs)];
    return { version, timeMs, regionId: this.#regionId };
  }

  /** True if one of the keys was locked at `version` and has been written since. */
  hasCommitAfterLock(family: number, keys: readonly Uint8Array[], version: number): boolean {
    familyNameOf(family);
    const { reader } = this.#db;
    return keys.some(
      (key) =>
        reader.get(locksOf(family), key, 1, version) !== undefined && reader.newestVersion(family, key) > version,
    );
  }

  /**
   * The keys of a range that were locked at `version`. Locks are versioned rows, so their history is kept like that of
   * any other.
   */
  keysLockedAt({ family, start, end }: RowRange, version: number): Uint8Array[] {
    const iterator = this.#db.db.iterator({
      columnFamily: LOCKS_FAMILIES.get(family),
      ...(start === undefined ? {} : { gte: start }),
      ...(end === undefined ? {} : { lt: end }),
      version,
    });
    try {
      const keys: Uint8Array[] = [];
      for (let isThere = iterator.first(); isThere; isThere = iterator.next()) {
        keys.push(iterator.key);
      }
      return keys;
    } finally {
      iterator.close();
    }
  }

  /** True if no applied write invalidates the read for a commit at the wall time `atMs`. */
  isUnchanged(read: Unchanged, atMs: number): boolean {
    const { family, rows, since, listedAtMs } = read;
    if ('key' in rows) return this.#db.reader.newestVersion(family, rows.key) <= since;
    if (listedAtMs === undefined) return !this.#db.hasNewerRow(family, rows.start, rows.end, since);
    const range = rangeIn(family, rows.start, rows.end);
    const keys = keysPutSince(this.#db.reader.state, range, since, atMs);
    return keys?.every((key) => this.#isListed(read, key)) === true;
  }

  /**
   * True if the read is a set of keys that a write of `key` leaves valid for a commit at the wall time `atMs`.
   * `putExpiresAt` is undefined for a delete. A put that has expired by then has removed the key too, and other clients
   * may have seen that.
   */
  isUpdate(read: Unchanged, key: Uint8Array, putExpiresAt: number | undefined, atMs: number): boolean {
    return putExpiresAt !== undefined && !hasExpired(putExpiresAt, atMs) && this.#isListed(read, key);
  }

  #isListed({ family, since, listedAtMs }: Unchanged, key: Uint8Array): boolean {
    return listedAtMs !== undefined && this.#db.reader.has(family, key, listedAtMs, since);
  }

  /** Returns the keys of the applied rows in a range, or undefined if there are more than one write may clear. */
  keysIn({ family, start, end }: RowRange, { nowMs, maxVersion }: RegionMeta): readonly Uint8Array[] | undefined {
    const range = { kind: 'scan', family, start, end, isReverse: false, isKeysOnly: true } as const;
    const limits = { rowsMax: this.#clearRowsMax, bytesMax: CLEAR_BYTES_MAX, at: undefined };
    // Rows that have only just expired are deleted with the others, because they may not have expired yet by PD's time.
    const times = { regionMs: nowMs - CLOCK_LAG_MS_MAX, leaderMs: 0 };
    const found = this.scan({ ...range, ...limits }, times, maxVersion);
    if (found === TIME_UNKNOWN || found.kind !== 'scan' || !found.isEnd) return undefined;
    return found.rows.map(({ key }) => key);
  }

  /**
   * Returns the newest value of a key up to `versionMax`. The value may be in pooled memory, so the caller must not
   * keep it for long.
   */
  value(
    family: number,
    key: Uint8Array,
    { regionMs, leaderMs }: ReadTimes,
    versionMax = SEQ_MAX,
  ): FoundValue | undefined | typeof TIME_UNKNOWN {
    const { reader } = this.#db;
    const value = reader.getPooled(family, key, Math.max(1, regionMs), versionMax);
    if (value === undefined) return undefined;
    const { expiresAt } = reader;
    return hasExpired(expiresAt, leaderMs) ? TIME_UNKNOWN : { value, expiresAt };
  }

  /** The version of the row that `value` has just returned. */
  get foundVersion(): number {
    return this.#db.reader.version;
  }

  /** Reads one page of a scan. `newest` is the version of the region's last applied write. */
  scan(call: ScanCall, times: ReadTimes, newest: number): Result | typeof TIME_UNKNOWN {
    const at = call.at ?? this.#newestSnapshot(times, newest);
    const judged = call.at === undefined ? times : timesAt(call.at, times);
    const snapshot = this.#db.snapshotAt(Math.max(1, judged.regionMs));
    try {
      const rows: FoundRow[] = [];
      const isEnd = this.#readRows(call, at, snapshot, judged.leaderMs, rows);
      const bytes = rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
      this.#traffic?.addReads(rows.length, bytes);
      this.#traffic?.keys.record(rows[0]?.key, call.family === FAMILY_ELEMENTS);
      if (isEnd === TIME_UNKNOWN) return TIME_UNKNOWN;
      return { kind: 'scan', rows, isEnd, at, nowMs: Math.max(times.leaderMs, at.timeMs) };
    } finally {
      snapshot.close();
    }
  }

  #readRows(
    call: ScanCall,
    at: ReadSnapshot,
    snapshot: ReturnType<ClusterDb['snapshotAt']>,
    leaderMs: number,
    rows: FoundRow[],
  ): boolean | typeof TIME_UNKNOWN {
    const iterator = this.#db.db.iterator({
      columnFamily: familyNameOf(call.family),
      ...(call.start === undefined ? {} : { gte: call.start }),
      ...(call.end === undefined ? {} : { lt: call.end }),
      version: at.version,
      snapshot,
    });
    let bytes = 0;
    let deferred = 0;
    try {
      let isThere = call.isReverse ? iterator.last() : iterator.first();
      while (isThere && rows.length < call.rowsMax && bytes <= call.bytesMax) {
        const { expiresAt } = iterator;
        if (hasExpired(expiresAt, leaderMs)) return TIME_UNKNOWN;
        const { key } = iterator;
        const value = call.isKeysOnly ? EMPTY_BYTES : valueUnlessDeferred(iterator);
        // The scan goes on after a deferred value, so that the values of a page are fetched together.
        if (value === undefined && ++deferred === ROUND_RANGES_MAX) break;
        rows.push({ key, value: value ?? EMPTY_BYTES, expiresAt });
        bytes += key.length + (value?.length ?? iterator.valueBytes);
        isThere = call.isReverse ? iterator.prev() : iterator.next();
      }
      if (deferred > 0) throw READ_DEFERRED;
      return !isThere;
    } finally {
      iterator.close();
    }
  }
}

/**
 * Returns the times for a read at a given snapshot. If the snapshot is later than the replicated time, expiry in
 * between is still unknown.
 */
const timesAt = ({ timeMs }: ReadSnapshot, { regionMs }: ReadTimes): ReadTimes => {
  return { regionMs: Math.min(regionMs, timeMs), leaderMs: timeMs };
};

function valueUnlessDeferred(iterator: DbIterator): Uint8Array | undefined {
  try {
    return iterator.value;
  } catch (error) {
    if (error === READ_DEFERRED) return undefined;
    throw error;
  }
}

function hasExpired(expiresAt: number, nowMs: number): boolean {
  return expiresAt !== 0 && expiresAt <= nowMs;
}
