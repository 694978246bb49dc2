/** Opens the RowStore on which the data commands operate: the database in a workdir, or a cluster. */
import { NokvError } from '../../base/errors.js';
import { RateLimiter } from '../../base/time/rate-limiter.js';
import { NodeClock } from '../../env/node-clock.js';
import { openDb } from '../../engine/db.js';
import { createNodeEnv } from '../../env/node-env.js';
import { DbRows } from './db-rows.js';
import type { RowStore } from './row-store.js';
import type { ClusterFlags } from '../../client/connect-to.js';
import { openWorkdir, type OwnOptions } from '../../api/open-workdir.js';

/** The flags that select a workdir or a cluster. */
export interface RowPlace extends ClusterFlags {
  readonly workdir: string | undefined;
  /** For a cluster: reads the state at this wall time, in milliseconds. */
  readonly 'as-of'?: number | undefined;
  readonly collection?: readonly string[] | undefined;
}

/** Opens the store read-only, which also works while another process has it open. @throws the errors of `open` and `connect` */
export async function openRowsToRead(place: RowPlace, open = openDb): Promise<RowStore> {
  if (place.cluster !== undefined) return openCluster(place);
  const workdir = workdirOf(place);
  if (place['as-of'] !== undefined) {
    throw new NokvError(
      'NOKV_INVALID',
      'Cannot read the past of a workdir: only a cluster keeps it',
    );
  }
  return new DbRows(await open(createNodeEnv(), workdir, { readOnly: true }));
}

/** Like `openRowsToRead`, but the `handle` of the store can run the index layer. */
export async function openRowsWithIndexes(place: RowPlace): Promise<RowStore> {
  return openRowsToRead(place, await libraryOpener());
}

/** A collection may be defined, and then its writes need the library's database class. Other writes do not load that class. */
export async function openerFor({ collection }: RowPlace): Promise<typeof openDb> {
  return collection === undefined ? openDb : libraryOpener();
}

async function libraryOpener(): Promise<typeof openDb> {
  return (await import('../../api/open-for-command.js')).openForCommand;
}

/**
 * Opens the store for writing. `optionsFile` and `own` are passed to `openWorkdir`. @throws the errors of `openWorkdir` and
 * `connect`
 */
export async function openRowsToWrite(
  place: RowPlace,
  optionsFile: string | undefined,
  own: OwnOptions = {},
): Promise<RowStore> {
  if (place.cluster === undefined) {
    const open = await openerFor(place);
    return new DbRows(await openWorkdir(workdirOf(place), optionsFile, { open, ...own }));
  }
  if (optionsFile !== undefined || own.amongFiles === true || own.createIfMissing === true) {
    throw new NokvError('NOKV_INVALID', 'Cannot open a cluster with options of a workdir', {
      hint: 'Leave out --options, --create and --among-files, or give --workdir instead of --cluster',
    });
  }
  return openCluster(place);
}

/** Imports the client lazily, so that commands on a workdir do not load it. */
async function openCluster(place: RowPlace): Promise<RowStore> {
  const [{ connectWithVersion }, { ClusterRows }, { RegionStreams }] = await Promise.all([
    import('../../client/connect-to.js'),
    import('./cluster-rows.js'),
    import('./region-streams.js'),
  ]);
  const run = createNodeEnv().random.u32() + 1;
  const asOf = place['as-of'];
  const { client, version, calls } = await connectWithVersion(place);
  const streams = new RegionStreams(calls, new NodeClock());
  return new ClusterRows(client, run, asOf === undefined ? {} : { asOf }, version, streams);
}

/** Returns the limiter for `--rate-limit`. */
export function rateLimiterOf(bytesPerSecond: number | undefined): RateLimiter {
  return new RateLimiter(new NodeClock(), bytesPerSecond);
}

/** Returns the workdir for a command that needs the database's files. @throws NokvError NOKV_INVALID if there is none */
export function workdirOf({ workdir }: Pick<RowPlace, 'workdir'>): string {
  if (workdir !== undefined) return workdir;
  throw new NokvError('NOKV_INVALID', 'Cannot do this with a cluster: it needs a workdir', {
    hint: 'Give --workdir DIR',
  });
}
