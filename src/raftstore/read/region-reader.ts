/**
 * Reads of a region on the engine, as of one moment: a version, and the time that decides what has expired. Pure of raft: who calls
 * knows that the region is applied far enough.
 */
import { NokvError } from '../../base/errors.js';
import type { SimulationHooks } from '../../base/simulation.js';
import { SEQ_MAX } from '../../base/limits.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import {
  FAMILY_DEFAULT,
  FAMILY_LOCK,
  FAMILY_NOTES,
  FAMILY_WRITE,
  locksOf,
} from '../../engine/key.js';
import type { FamilyName } from '../../engine/options.js';
import { LOCKS_FAMILIES, NOTES_FAMILY } from '../../engine/requests.js';
import {
  CLEAR_BYTES_MAX,
  CLEAR_ROWS_MAX,
  type FoundRow,
  type FoundValue,
  type GetCall,
  type ReadMoment,
  type Result,
  type RowRange,
  type ScanCall,
  type Unchanged,
} from '../../rpc/messages/calls.js';
import type { RegionRow } from '../region/metadata.js';
import type { TrafficMeter } from '../status/traffic-meter.js';

const FAMILY_NAMES: Readonly<Record<number, FamilyName>> = {
  [FAMILY_DEFAULT]: 'default',
  [FAMILY_LOCK]: 'lock',
  [FAMILY_WRITE]: 'write',
  [FAMILY_NOTES]: NOTES_FAMILY,
};

/** @throws NokvError NOKV_INVALID for a family that is none of users */
export function familyNameOf(family: number): FamilyName {
  const name = FAMILY_NAMES[family];
  if (name === undefined) throw new NokvError('NOKV_INVALID', 'Cannot read: no such column family');
  return name;
}

/** What lies between the time that all replicas know and the leader's: an expiry in there is not common knowledge yet. */
export interface ReadTimes {
  /** Of the region row. */
  readonly regionMs: number;
  /** The leader's. */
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

/** Some row has expired for the leader and for nobody else: an entry has to say so before it may be told. */
export const TIME_UNKNOWN = Symbol('time unknown');

export class RegionReader {
  readonly #db: ClusterDb;
  readonly #regionId: number;
  readonly #clearRowsMax: number;
  readonly #traffic: TrafficMeter | undefined;

  /** `traffic`: rows that are read are counted there. */
  constructor(
    db: ClusterDb,
    regionId: number,
    traffic?: TrafficMeter,
    simulation?: SimulationHooks,
  ) {
    this.#clearRowsMax = simulation?.knob('clearRowsMax', CLEAR_ROWS_MAX) ?? CLEAR_ROWS_MAX;
    this.#db = db;
    this.#regionId = regionId;
    this.#traffic = traffic;
  }

  /**
   * `newest`: the version of the last write that the region has applied. `isAhead`: the engine may have later ones already, which are not
   * of the moment that the answer names.
   */
  get(
    call: GetCall,
    times: ReadTimes,
    newest: number,
    isAhead: boolean,
  ): Result | typeof TIME_UNKNOWN {
    familyNameOf(call.family);
    const at = call.at ?? this.#momentOf(times, newest);
    const versionMax = isAhead || call.at !== undefined ? at.version : SEQ_MAX;
    const judged = call.at === undefined ? times : timesAt(call.at, times);
    const values: (FoundValue | undefined)[] = [];
    let bytes = 0;
    for (const key of call.keys) {
      if (values.length > 0 && bytes > call.bytesMax) break;
      const value = this.value(call.family, key, judged, versionMax);
      if (value === TIME_UNKNOWN) return TIME_UNKNOWN;
      values.push(value);
      bytes += value?.value.length ?? 0;
    }
    this.#traffic?.addReads(values.length, bytes);
    this.#traffic?.keys.note(call.keys[0]);
    return { kind: 'get', values, at, nowMs: Math.max(times.leaderMs, at.timeMs) };
  }

  /**
   * The snapshot of a read of the newest state. Its time is the leader's clock: the last entry of an idle region is old, and rows have
   * expired since. A region without a write has no version yet, and no row of any.
   */
  #momentOf({ regionMs, leaderMs }: ReadTimes, newest: number): ReadMoment {
    const [version, timeMs] = [Math.max(1, newest), Math.max(1, regionMs, leaderMs)];
    return { version, timeMs, regionId: this.#regionId };
  }

  /** True if one of the keys was locked at `version` and has been written since. */
  hasCommitAfterLock(family: number, keys: readonly Uint8Array[], version: number): boolean {
    familyNameOf(family);
    const { reader } = this.#db;
    return keys.some(
      (key) =>
        reader.get(locksOf(family), key, 1, version) !== undefined &&
        reader.newestVersion(family, key) > version,
    );
  }

  /** The keys of a range that were locked at `version`. Locks are versioned rows, so their history is kept like that of any other. */
  keysLockedAt({ family, start, end }: RowRange, version: number): Uint8Array[] {
    const iterator = this.#db.db.iterator({
      columnFamily: LOCKS_FAMILIES.get(family) as FamilyName,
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

  isUnchanged({ family, rows, since }: Unchanged): boolean {
    if ('key' in rows) return this.#db.reader.newestVersion(family, rows.key) <= since;
    return !this.#db.hasNewerRow(family, rows.start, rows.end, since);
  }

  /** Keys of the rows of a range, as the region has applied them; undefined: they are too many. */
  keysIn(
    { family, start, end }: RowRange,
    { nowMs, maxVersion }: RegionRow,
  ): readonly Uint8Array[] | undefined {
    const range = { kind: 'scan', family, start, end, isReverse: false, isKeysOnly: true } as const;
    const limits = { rowsMax: this.#clearRowsMax, bytesMax: CLEAR_BYTES_MAX, at: undefined };
    // Nobody is told: what only the leader knows to have expired is deleted with the others.
    const times = { regionMs: nowMs, leaderMs: 0 };
    const found = this.scan({ ...range, ...limits }, times, maxVersion);
    if (found === TIME_UNKNOWN || found.kind !== 'scan' || !found.isEnd) return undefined;
    return found.rows.map(({ key }) => key);
  }

  /** The newest value of up to `versionMax`. */
  value(
    family: number,
    key: Uint8Array,
    { regionMs, leaderMs }: ReadTimes,
    versionMax = SEQ_MAX,
  ): FoundValue | undefined | typeof TIME_UNKNOWN {
    const { reader } = this.#db;
    const value = reader.get(family, key, Math.max(1, regionMs), versionMax);
    if (value === undefined) return undefined;
    const { expiresAt } = reader;
    return hasExpired(expiresAt, leaderMs) ? TIME_UNKNOWN : { value, expiresAt };
  }

  /** `newest`: the version of the last write. */
  scan(call: ScanCall, times: ReadTimes, newest: number): Result | typeof TIME_UNKNOWN {
    const at = call.at ?? this.#momentOf(times, newest);
    const judged = call.at === undefined ? times : timesAt(call.at, times);
    const snapshot = this.#db.snapshotAt(Math.max(1, judged.regionMs));
    try {
      const rows: FoundRow[] = [];
      const isEnd = this.#readRows(call, at, snapshot, judged.leaderMs, rows);
      if (isEnd === TIME_UNKNOWN) return TIME_UNKNOWN;
      return { kind: 'scan', rows, isEnd, at, nowMs: Math.max(times.leaderMs, at.timeMs) };
    } finally {
      snapshot.close();
    }
  }

  #readRows(
    call: ScanCall,
    at: ReadMoment,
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
    try {
      let isThere = call.isReverse ? iterator.last() : iterator.first();
      while (isThere) {
        if (rows.length >= call.rowsMax || bytes > call.bytesMax) return false;
        const { expiresAt } = iterator;
        if (hasExpired(expiresAt, leaderMs)) return TIME_UNKNOWN;
        const { key } = iterator;
        const value = call.isKeysOnly ? NOTHING : iterator.value;
        rows.push({ key, value, expiresAt });
        bytes += key.length + value.length;
        isThere = call.isReverse ? iterator.prev() : iterator.next();
      }
      return true;
    } finally {
      this.#traffic?.addReads(rows.length, bytes);
      this.#traffic?.keys.note(rows[0]?.key);
      iterator.close();
    }
  }
}

/** At a moment that all replicas know, what has expired by then is gone; of a later one, an entry has to tell them first. */
const timesAt = ({ timeMs }: ReadMoment, { regionMs }: ReadTimes): ReadTimes => {
  return { regionMs: Math.min(regionMs, timeMs), leaderMs: timeMs };
};

const NOTHING = new Uint8Array(0);

function hasExpired(expiresAt: number, nowMs: number): boolean {
  return expiresAt !== 0 && expiresAt <= nowMs;
}
