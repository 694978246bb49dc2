/**
 * Answers the first questions about a workdir: its rows, size, format and mode, and whether a process has it open. It
 * only reads.
 */

import { familyOf } from '../../../base/arguments/families.js';
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import { FORMAT_VERSION } from '../../../base/record-log/format-version.js';
import { decodeLogHeader, LOG_HEADER_BYTES, MAGIC_WAL } from '../../../base/record-log/record-log.js';
import { COLLECTIONS_MARK, splitCollectionKey } from '../../../base/rows/collection-key.js';
import { type Db, openDb } from '../../../engine/db.js';
import { estimateRange } from '../../../engine/estimate/range-estimate.js';
import { LOCK_NAME, walName } from '../../../engine/files/file-names.js';
import { type Mode, readMode, STANDALONE } from '../../../engine/files/mode-file.js';
import { sumOfStoredBytes } from '../../../engine/files/workdir-files.js';
import { type Inspection, openInspection } from '../../../engine/inspect/open-inspection.js';
import { type KeyIds, keyIdsOf } from '../../../engine/inspect/workdir-stats.js';
import { rangeOf } from '../../../engine/requests.js';
import { sightLock } from '../../../env/lock/lock-sighting.js';
import { createNodeEnv } from '../../../env/node-env.js';
import type { WorkdirSurvey } from '../survey.js';

export interface RowCount {
  /** The rows outside collections, which `nokv count` counts too. */
  readonly count: number;
  /** The stored keys of all collections, with index entries. Undefined if there is no collection. */
  readonly collectionKeys?: number;
  readonly isExact: boolean;
}

export interface WorkdirOverview extends Pick<WorkdirSurvey, 'state' | 'holder' | 'totalBytes'> {
  /**
   * The rows of the default column family. 'corrupt' if a corrupt file prevents the count. Undefined if they cannot be
   * read for another reason, and for a cluster node, whose files also hold old versions and transaction records.
   */
  readonly rows: RowCount | 'corrupt' | undefined;
  /** Undefined if the header of the manifest cannot be read. */
  readonly format: number | undefined;
  /** The highest format among the readable segments of the WAL, or 0. It may be above that of the workdir. */
  readonly walFormat: number;
  /** The newest format that this release writes. */
  readonly newestFormat: number;
  /** Undefined if the mode file cannot be read. */
  readonly mode: Mode | undefined;
  /** Undefined for a plain workdir. */
  readonly encryption?: KeyIds | undefined;
}

/**
 * Rows are counted only within both limits, which keeps the count below a few tenths of a second. Otherwise they are
 * estimated.
 */
export const COUNTED_ENTRIES_MAX = 100_000;
const COUNTED_TABLE_BYTES_MAX = 32 * MIB;

/** The search for a collection gives up after this many other keys that begin like those of collections. */
const STRAY_KEYS_MAX = 1000;

const LOCKED_STATES = {
  alive: 'running',
  dead: 'crashed',
  unknown: 'locked',
  copied: 'copied',
} as const;

/** @throws NokvError NOKV_NOT_FOUND, ChangedError, IoError */
export async function readOverview(workdir: string): Promise<WorkdirOverview> {
  const env = createNodeEnv({ keepAccessTimes: true });
  const inspection = openInspection(env, workdir, { tables: false, logs: false, valueLog: false });
  try {
    let mode: Mode | undefined;
    inspection.findings.attempt(() => (mode = readMode(env.fs, workdir)));
    return {
      ...usageOf(inspection),
      totalBytes: sumOfStoredBytes(inspection.files),
      format: inspection.manifest.header?.formatVersion,
      walFormat: walFormatOf(inspection),
      newestFormat: FORMAT_VERSION,
      mode,
      encryption: keyIdsOf(inspection),
      rows: mode?.mode === STANDALONE ? await rowsOf(env, workdir) : undefined,
    };
  } finally {
    inspection.close();
  }
}

function walFormatOf({ fs, workdir, version }: Inspection): number {
  const formats = [...version.wals.keys()].map((fileNumber) => {
    try {
      const file = fs.open(fs.join(workdir, walName(fileNumber)), 'read');
      try {
        const bytes = new Uint8Array(LOG_HEADER_BYTES);
        return decodeLogHeader(bytes, file.read(bytes, 0, bytes.length, 0), MAGIC_WAL, file.path).formatVersion;
      } finally {
        file.close();
      }
    } catch (error) {
      // A flush may have removed the segment. The findings of `nokv stats` report a corrupt one.
      if (error instanceof NokvError) return 0;
      throw error;
    }
  });
  return Math.max(0, ...formats);
}

/** Returns the process that the LOCK file names, and whether it runs or how it has ended. */
export function usageOf(inspection: Inspection): Pick<WorkdirSurvey, 'state' | 'holder'> {
  const { env, workdir, manifest, version } = inspection;
  const lock = sightLock(env.fs.join(workdir, LOCK_NAME), env.host);
  if (lock !== undefined) return { state: LOCKED_STATES[lock.state], holder: lock.holder };
  if (manifest.findings.some(({ kind }) => kind !== 'tail')) return { state: 'unreadable', holder: '' };
  // A restore writes a manifest without a close. Every open for writing begins a WAL segment, so no such open has
  // followed.
  const isUnopened = version.wals.size === 0 && !inspection.files.some(({ kind }) => kind === 'wal');
  return { state: version.isCleanClose || isUnopened ? 'stopped' : 'crashed', holder: '' };
}

/** Does not fail if the database cannot be read, because the other figures of a corrupt workdir are still useful. */
async function rowsOf(env: Env, workdir: string): Promise<WorkdirOverview['rows']> {
  try {
    const db = await openDb(env, workdir, { readOnly: true });
    try {
      return countOrEstimate(db);
    } finally {
      await db.close();
    }
  } catch (error) {
    if (error instanceof NokvError) return error.code === 'NOKV_CORRUPTION' ? 'corrupt' : undefined;
    throw error;
  }
}

function countOrEstimate(db: Db): RowCount {
  const { entries, lsm } = db.stats();
  const tableBytes = lsm.levels.reduce((sum, level) => sum + level.size_bytes, 0);
  const state = db.parts.state();
  const isExact = state === undefined || (entries <= COUNTED_ENTRIES_MAX && tableBytes <= COUNTED_TABLE_BYTES_MAX);
  const keysIn = (range: { gte?: Uint8Array; lt?: Uint8Array }): number => {
    if (!isExact) return estimateRange(state, rangeOf(familyOf({}), range)).rows;
    let count = 0;
    for (const _ of db.scan({ ...range, keysOnly: true })) count++;
    return count;
  };
  if (!hasCollections(db)) return { count: keysIn({}), isExact };
  return { count: keysIn({ lt: COLLECTIONS_MARK }), collectionKeys: keysIn({ gte: COLLECTIONS_MARK }), isExact };
}

function hasCollections(db: Db): boolean {
  for (const { key } of db.scan({ gte: COLLECTIONS_MARK, keysOnly: true, limit: STRAY_KEYS_MAX })) {
    if (splitCollectionKey(key) !== undefined) return true;
  }
  return false;
}
