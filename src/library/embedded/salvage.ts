/**
 * Salvages the readable rows of a corrupt workdir, as a stream or into a new database. The corrupt workdir is never
 * modified.
 */

import { joinAncestors, notedDatabase, type Origin, OriginNote } from '../../backup/history/origin.js';
import { BUILD_DIRECTORY, publishBuildSteps, restoreIntoDirectory } from '../../backup/restore/restore-directory.js';
import { familyOf, nameOfFamily, SYSTEM_FAMILY } from '../../base/arguments/families.js';
import type { BatchInput } from '../../base/arguments/types.js';
import { CATALOG_KEY } from '../../base/auth/catalog-codec.js';
import type { Clock, Env } from '../../base/env.js';
import { IoError, NokvError } from '../../base/errors.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { runOffThread } from '../../base/files/sync-steps.js';
import type { UserRange } from '../../base/key-range.js';
import { MIB } from '../../base/limits.js';
import { corruptionHint } from '../../cluster/raftstore/repair/corruption-hint.js';
import { withBadSectors } from '../../engine/corruption/bad-sectors.js';
import type { Finding } from '../../engine/corruption/findings.js';
import type { Db } from '../../engine/db.js';
import { readMode, STANDALONE, wrongMode } from '../../engine/files/mode-file.js';
import { limitOfWorkdir } from '../../engine/files/workdir-access.js';
import { mustHoldFiles } from '../../engine/inspect/check-workdir.js';
import { type Inspection, openInspection } from '../../engine/inspect/open-inspection.js';
import { newerManifest } from '../../engine/inspect/salvage-sources.js';
import { type LossListener, Salvage, type SalvagedRow } from '../../engine/inspect/salvage.js';
import { DATA_FAMILIES } from '../../engine/key.js';
import type { FamilyName } from '../../engine/options.js';
import { asRedisRow, coversEmptyKey, REDIS_EMPTY_KEY } from '../../engine/read/empty-key.js';
import type { StoredRow } from '../../engine/read/row.js';
import { rangeOf, type RowRange } from '../../engine/requests.js';
import { openScratchDb } from '../../engine/scratch-db.js';
import { unlockCorruptWorkdir } from '../../engine/unlock-workdir.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { MarkedIndexes } from '../indexes/tools/tools.js';
import { userRangeOf } from './ingest/encoded-range.js';

/** What could not be read, and what that means for the rest. */
export interface SalvageReport {
  /** Number of rows that may be stale, because a newer value or a delete may have been lost. */
  readonly doubtful_rows: number;
  /** Rows whose value cannot be read. */
  readonly lost_values: number;
  readonly findings: readonly Finding[];
}

export interface SalvagedRows {
  readonly pages: AsyncIterable<readonly StoredRow[]>;
  /** Reads another range. */
  readonly scan: (range: RowRange) => AsyncIterable<readonly StoredRow[]>;
  /** Returns the report, which is complete once all pages have been read. */
  report(): SalvageReport;
  close(): void;
}

export interface RepairReport extends SalvageReport {
  readonly workdir: string;
  readonly out: string;
  readonly rows: number;
}

export interface SalvageOptions {
  /** Keeps rows that may be stale. */
  readonly keepDoubtful: boolean;
  readonly signal: AbortSignal;
}

export interface RepairOptions extends SalvageOptions {
  readonly onProgress: (rows: number) => void;
  /**
   * Called for each defined collection whose indexes the new database has marked for a rebuild, or whose definition is
   * lost.
   */
  readonly onMarked?: (marked: MarkedIndexes) => void;
}

const PAGE_ROWS = 256;
const PAGE_BYTES = MIB;

/** Reads the rows of a range in ascending order. @throws NokvError NOKV_NOT_FOUND, NOKV_FORMAT, ModeError */
export function salvageRows(
  workdir: string,
  range: RowRange,
  { keepDoubtful, signal }: SalvageOptions,
  onLoss?: LossListener,
): SalvagedRows {
  const { salvage, clock, close } = openSalvage(workdir, keepDoubtful, onLoss);
  return {
    pages: pagesOf(exportedRows(salvage, range), clock, signal, range.limit),
    scan: (other) => pagesOf(salvage.readInSlices(rangeOf(familyOf(other), other)), clock, signal),
    report: () => reportOf(salvage),
    close,
  };
}

function* exportedRows(salvage: Salvage, range: RowRange): Generator<SalvagedRow | undefined> {
  if (coversEmptyKey(range)) yield* systemRow(salvage, REDIS_EMPTY_KEY).map(asRedisRow);
  yield* salvage.readInSlices(rangeOf(familyOf(range), range));
}

/** Returns a list with one row of the system family, or an empty list. */
function systemRow(salvage: Salvage, key: Uint8Array): SalvagedRow[] {
  const family = familyOf({ columnFamily: SYSTEM_FAMILY });
  return [...salvage.read(rangeOf(family, { gte: key, lte: key }))];
}

/**
 * Writes the readable rows into a new database at `out`.
 *
 * The directory is filled as in a restore. It stays locked until a failure has been cleaned up, and becomes a database
 * only at the end.
 * @throws the errors of `salvageRows`; NokvError NOKV_INVALID if `out` exists and is not empty
 */
export async function repairWorkdir(workdir: string, out: string, options: RepairOptions): Promise<RepairReport> {
  const env = createNodeEnv();
  const lost: UserRange[] = [];
  const onLoss: LossListener = (lower, upper) => void lost.push(...userRangeOf(lower, upper));
  const { salvage, origin, close } = openSalvage(workdir, options.keepDoubtful, onLoss);
  let marked: readonly MarkedIndexes[] = [];
  try {
    mustBeEmpty(env, out);
    await restoreIntoDirectory(env, out, limitOfWorkdir(env.fs, workdir), async (directory) => {
      const build = env.fs.join(directory, BUILD_DIRECTORY);
      const db = await openScratchDb(env, build, { errorIfExists: true, durability: 'os' });
      try {
        await writeRows(salvage, db, options);
        marked = await markLosses(db, salvage, lost);
        await db.flush();
      } finally {
        await db.close();
      }
      await new OriginNote(db.parts.env.fs, db.workdir, db.parts.tree.manifest.identity).write(origin);
      await runOffThread(publishBuildSteps(env.fs, directory));
    }).catch((error: unknown) => {
      removeIfEmpty(env, out);
      throw error;
    });
    for (const one of marked) options.onMarked?.(one);
    return { workdir, out, rows: salvage.rows, ...reportOf(salvage) };
  } finally {
    close();
  }
}

async function writeRows(salvage: Salvage, db: Db, { signal, onProgress }: RepairOptions): Promise<void> {
  const write = (page: readonly SalvagedRow[], columnFamily: FamilyName): Promise<void> =>
    db.batch(page.map((row) => putOf(row, columnFamily)));
  for (const family of DATA_FAMILIES) {
    const rows = salvage.readInSlices(rangeOf(family, {}));
    for await (const page of pagesOf(rows, db.parts.env.clock, signal)) {
      await write(page, nameOfFamily(family));
      onProgress(salvage.rows);
    }
  }
  for (const row of systemRow(salvage, REDIS_EMPTY_KEY)) await write([row], SYSTEM_FAMILY);
  // Without its users, the gateway of the repaired workdir would give all rights to the default user.
  for (const row of systemRow(salvage, CATALOG_KEY)) await write([row], SYSTEM_FAMILY);
}

/**
 * Marks the indexes in the ranges that have lost rows. A finding without a range, such as a corrupt manifest, may
 * concern any key.
 */
async function markLosses(db: Db, { findings }: Salvage, lost: readonly UserRange[]): Promise<MarkedIndexes[]> {
  const isUnbounded = findings.some(
    ({ kind, key_range }) => key_range === undefined && ['damage', 'missing', 'format'].includes(kind),
  );
  const ranges = isUnbounded ? [{ start: undefined, end: undefined }] : lost;
  if (ranges.length === 0) return [];
  const { bytePlaceOf } = await import('./byte-place.js');
  const { markAfterChanges } = await import('../indexes/tools/tools.js');
  return markAfterChanges(bytePlaceOf(db), ranges);
}

interface OpenSalvage {
  readonly salvage: Salvage;
  readonly clock: Clock;
  /** The origin of a database that is built from these rows. */
  readonly origin: Origin;
  readonly close: () => void;
}

function openSalvage(workdir: string, keepDoubtful: boolean, onLoss?: LossListener): OpenSalvage {
  const env = unlockCorruptWorkdir(createNodeEnv({ keepAccessTimes: true }), workdir);
  const readable = { ...env, fs: withBadSectors(env.fs) };
  const inspection = openInspection(readable, workdir, { withoutCurrent: true });
  try {
    mustHoldFiles(inspection, 'read');
    inspection.findings.attempt(() => mustBeStandalone(readable, workdir));
    mustKnowFormat(inspection);
    const salvage = new Salvage(inspection, keepDoubtful, onLoss);
    const close = (): void => {
      salvage.close();
      inspection.close();
    };
    const origin = descendantOf(env, workdir, inspection.manifest.header?.identity);
    return { salvage, clock: env.clock, origin, close };
  } catch (error) {
    inspection.close();
    throw error;
  }
}

/** If the manifest is lost, the identity in the note of the workdir serves instead. */
function descendantOf({ fs }: Env, workdir: string, identity: string | undefined): Origin {
  const database = identity ?? notedDatabase(fs, workdir);
  if (database === undefined) return { ancestors: [] };
  const noted = new OriginNote(fs, workdir, database).read();
  return { ancestors: joinAncestors(noted?.ancestors, [database]) };
}

/**
 * A cluster store is not a complete database, so it cannot be salvaged. It is rebuilt from the other replicas instead.
 */
function mustBeStandalone({ fs }: Env, workdir: string): void {
  const found = readMode(fs, workdir);
  if (found.mode === STANDALONE) return;
  const error = wrongMode(workdir, found, [STANDALONE]);
  throw Object.assign(error, { hint: corruptionHint(fs, workdir) ?? error.hint });
}

/**
 * A workdir of a newer release may well be intact. This build would find no rows in it, and pass an empty database off
 * as its copy.
 */
function mustKnowFormat(inspection: Inspection): void {
  const newer = newerManifest(inspection);
  if (newer !== undefined) throw new NokvError('NOKV_FORMAT', newer.what, { details: { file: newer.file } });
}

function mustBeEmpty({ fs }: Env, out: string): void {
  const stat = fs.stat(out);
  if (stat === undefined || (stat.isDirectory && fs.list(out).every(isStrayName))) return;
  throw new NokvError('NOKV_INVALID', `Cannot repair into ${out}: it is not empty`, {
    hint: 'Name a directory that does not exist',
    details: { path: out },
  });
}

function removeIfEmpty({ fs }: Env, out: string): void {
  try {
    fs.removeDirectory(out);
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
  }
}

function reportOf({ doubtfulRows, lostValues, findings }: Salvage): SalvageReport {
  return { doubtful_rows: doubtfulRows, lost_values: lostValues, findings };
}

/**
 * Collects rows into pages, none of which is empty. The reads are synchronous, so the event loop gets a turn after each
 * page and each slice, without which the process could not receive a signal.
 */
async function* pagesOf(
  rows: Iterable<SalvagedRow | undefined>,
  clock: Clock,
  signal: AbortSignal,
  limit = Infinity,
): AsyncGenerator<readonly SalvagedRow[], void, void> {
  let page: SalvagedRow[] = [];
  let bytes = 0;
  let left = limit;
  signal.throwIfAborted();
  if (left === 0) return;
  for (const row of rows) {
    if (row !== undefined) {
      page.push(row);
      bytes += row.key.length + row.value.length;
      if (--left === 0) break;
      if (page.length < PAGE_ROWS && bytes < PAGE_BYTES) continue;
      yield page;
      page = [];
      bytes = 0;
    }
    await clock.nextTurn();
    signal.throwIfAborted();
  }
  if (page.length > 0) yield page;
}

function putOf({ key, value, expiresAt, version }: SalvagedRow, columnFamily: FamilyName): BatchInput {
  return {
    type: 'put',
    key,
    value,
    columnFamily,
    ...(expiresAt > 0 ? { expiresAt } : {}),
    ...(version === undefined ? {} : { version }),
  };
}
