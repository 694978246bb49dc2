/**
 * Checks one stretch of the change log with the code of an ordinary restore. It restores the second backup, digests its
 * rows and deletes it. It then restores the first backup, applies the log, and compares the digests. Two copies exist
 * at once only if the digests differ.
 */

import type { Clock, Env } from '../../base/env.js';
import { hasCode, IoError } from '../../base/errors.js';
import { runOffThread } from '../../base/files/sync-steps.js';
import type { ObjectStore } from '../../base/object-store.js';
import { formatBytes } from '../../base/text/units.js';
import { withWallTime } from '../../base/time/wall-time.js';
import type { Db } from '../../engine/db.js';
import { freeBytes } from '../../engine/files/free-bytes.js';
import type { OpenOptions } from '../../engine/options.js';
import type { FullBackup } from '../log/bases.js';
import { CLOCK_STEP_MAX_MS } from '../log/change-source.js';
import type { RestorePlan } from '../log/plan.js';
import { openBorrowing } from '../restore/database-sink.js';
import { removeDirectorySteps } from '../restore/restore-directory.js';
import type { RestoreMeter } from '../restore/restore-meter.js';
import { isEqual } from '../restore/restore-parts.js';
import { chooseSource } from '../restore/restore-source.js';
import { build } from '../restore/restore-workdir.js';
import { type CompareContext, differenceOf, totalsOf, usersFault, usersOf, withUsers } from './compare-rows.js';
import type { ReplayDifference, ReplayedStretch } from './replay-report.js';
import type { BackupPair } from './stretches.js';

export interface ReplaySite {
  readonly env: Env;
  readonly store: ObjectStore;
  /** A private directory that the caller has locked. */
  readonly directory: string;
  readonly meter: RestoreMeter;
  readonly engine: OpenOptions;
}

const NO_DIFFERENCE: ReplayDifference = { missing: 0, surplus: 0, changed: 0, keys: [] };

/**
 * Estimates the disk space of the larger copy. A log that overwrites the same rows adds no more than the second backup
 * holds.
 */
export function roomFor({ from, to, log }: BackupPair): number {
  return Math.max(to.bytes, from.bytes + Math.min(log.logBytes, to.bytes));
}

/** @throws IoError NOKV_NO_SPACE */
export function mustHaveRoom(env: Env, directory: string, bytes: number): void {
  const free = freeBytes(env, directory);
  if (free >= bytes) return;
  const hint =
    `The replay needs about ${formatBytes(bytes)}, and ${formatBytes(free)} are free. ` +
    'Name another directory with --temp-dir, or with the option tempDirectory';
  throw new IoError({ op: 'replay the log in', path: directory, errno: 'ENOSPC', bytes }, { hint });
}

/** @throws (rejects) the errors of a restore into a workdir */
export async function replayPair(outer: ReplaySite, pair: BackupPair): Promise<ReplayedStretch> {
  const { from, to, log } = pair;
  // The source may have dropped expired rows just before its clock took a small step back.
  const clock = stoppedAt(outer.env.clock, to.createdMs + CLOCK_STEP_MAX_MS);
  const site = { ...outer, env: { ...outer.env, clock } };
  const onTurn = (): void => {
    site.meter.signal?.throwIfAborted();
    site.meter.add(0);
  };
  const context = { clock, onTurn };
  const expected = await withRestored(site, to, undefined, async (db) => ({
    users: usersOf(db),
    ...(await totalsOf(db, context)),
  }));
  const times = { fromMs: from.createdMs, toMs: to.createdMs };
  const stretch = { fromId: from.id, toId: to.id, ...times, rows: expected.rows };
  return withRestored(site, from, log, async (replayed) => {
    const hasRows = isEqual(await totalsOf(replayed, context), expected);
    const fault = log.reportsUsers ? usersFault(usersOf(replayed), expected.users) : undefined;
    if (hasRows && fault === undefined) return { ...stretch, isEqual: true };
    const rows = hasRows ? NO_DIFFERENCE : await findDifference(site, pair, replayed, context);
    const difference = rows && fault !== undefined ? withUsers(rows, fault) : rows;
    return { ...stretch, isEqual: false, ...(difference && { difference }) };
  });
}

/** Returns undefined if the second copy does not fit, because a lack of space must not hide that the digests differ. */
async function findDifference(
  site: ReplaySite,
  { to }: BackupPair,
  replayed: Db,
  context: CompareContext,
): Promise<ReplayDifference | undefined> {
  try {
    mustHaveRoom(site.env, site.directory, to.bytes);
    return await withRestored(site, to, undefined, (db) => differenceOf(replayed, db, context));
  } catch (error) {
    if (hasCode(error, 'NOKV_NO_SPACE')) return undefined;
    throw error;
  }
}

async function withRestored<T>(
  { env, store, directory, meter, engine }: ReplaySite,
  { id }: FullBackup,
  log: RestorePlan | undefined,
  read: (db: Db) => Promise<T>,
): Promise<T> {
  const workdir = env.fs.join(directory, String(id));
  let db: Db | undefined;
  try {
    const source = await chooseSource(store, { id, signal: meter.signal });
    // The change history would keep a second copy of the applied log on the disk.
    await build(env, { ...source, log }, workdir, meter, { ...engine, changeHistoryBytes: 0 });
    db = await openBorrowing(env, workdir, { ...engine, readOnly: true });
    return await read(db);
  } finally {
    await db?.close();
    await runOffThread(removeDirectorySteps(env.fs, workdir));
  }
}

/**
 * With this clock, no row expires between the two restores, and the rows that have expired since the backup are still
 * compared.
 */
function stoppedAt(clock: Clock, atMs: number): Clock {
  return withWallTime(clock, () => atMs);
}
