/** Opens the RowStore on which the data commands operate: the database in a workdir, or a cluster. */

import { NokvError } from '../../base/errors.js';
import { RateLimiter } from '../../base/time/rate-limiter.js';
import { openDb } from '../../engine/db.js';
import { NodeClock } from '../../env/node-clock.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { ClusterFlags } from '../../library/client/connect-to.js';
import { mustHaveRoom, openWorkdir, type OwnOptions } from '../../library/embedded/open-workdir.js';
import { DbRows } from './db-rows.js';
import { scanWithPauses } from './pausing-scan.js';
import type { RowStore } from './row-store.js';

/** The flags that select a workdir or a cluster. */
export interface RowPlace extends ClusterFlags {
  readonly workdir: string | undefined;
  /** For a cluster: reads the state at this wall time, in milliseconds. */
  readonly 'as-of'?: number | undefined;
}

/**
 * Opens the store read-only, which also works while another process has it open. `signal` ends a scan of a workdir
 * while it skips dead entries. @throws the errors of `open` and `connect`
 */
export async function openRowsToRead(place: RowPlace, signal?: AbortSignal): Promise<RowStore> {
  if (place.cluster !== undefined) return openCluster(place);
  const workdir = workdirOf(place);
  if (place['as-of'] !== undefined) {
    throw new NokvError('NOKV_INVALID', 'Cannot read the past of a workdir: only a cluster keeps it');
  }
  const db = await openDb(createNodeEnv(), workdir, { readOnly: true });
  const rows: RowStore = new DbRows(db);
  rows.scan = (range) => scanWithPauses(db, range, signal);
  return rows;
}

/**
 * Opens the store for writing. `optionsFile` and `own` are passed to `openWorkdir`. @throws the errors of `openWorkdir`
 * and `connect`
 */
export async function openRowsToWrite(
  place: RowPlace,
  optionsFile: string | undefined,
  own: OwnOptions = {},
): Promise<RowStore> {
  if (place.cluster === undefined) {
    return new DbRows(await openWorkdir(workdirOf(place), optionsFile, own));
  }
  if (optionsFile !== undefined || own.amongFiles === true || own.createIfMissing === true) {
    throw new NokvError('NOKV_INVALID', 'Cannot open a cluster with options of a workdir', {
      hint: 'Leave out --options, --create and --among-files, or give --workdir instead of --cluster',
    });
  }
  return openCluster(place);
}

/**
 * Opens an empty database without files, which stands in for the one that `openRowsToWrite` would create.
 * @throws (rejects) the errors of `mustHaveRoom`
 */
export async function openRowsInMemory(place: RowPlace, amongFiles: boolean): Promise<RowStore> {
  if (!amongFiles) mustHaveRoom(createNodeEnv().fs, workdirOf(place));
  const { inMemory } = await import('../../library/embedded/memory-env.js');
  return new DbRows(await openDb(inMemory(createNodeEnv(), ':memory:'), ':memory:', {}));
}

/** Imports the client lazily, so that commands on a workdir do not load it. */
async function openCluster(place: RowPlace): Promise<RowStore> {
  const [{ connectWithCalls }, { ClusterRows }, { RegionStreams }] = await Promise.all([
    import('../../library/client/connect-to.js'),
    import('./cluster-rows.js'),
    import('./region-streams.js'),
  ]);
  const run = createNodeEnv().random.u32() + 1;
  const asOf = place['as-of'];
  const { client, calls } = await connectWithCalls(place);
  const streams = new RegionStreams(calls, new NodeClock());
  return new ClusterRows(client, run, asOf === undefined ? {} : { asOf }, streams);
}

/** Returns the limiter for `--rate-limit`. */
export function rateLimiterOf(bytesPerSecond: number | undefined): RateLimiter {
  return new RateLimiter(new NodeClock(), bytesPerSecond);
}

/**
 * Returns the workdir for a command that needs the database's files. @throws NokvError NOKV_INVALID if there is none
 */
export function workdirOf({ workdir }: Pick<RowPlace, 'workdir'>): string {
  if (workdir !== undefined) return workdir;
  throw new NokvError('NOKV_INVALID', 'Cannot do this with a cluster: it needs a workdir', {
    hint: 'Give --workdir DIR',
  });
}
