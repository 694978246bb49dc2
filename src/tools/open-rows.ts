/** Opens what the commands of rows read and write: the database of a workdir, or a cluster. */
import { NokvError } from '../base/errors.js';
import { openDb } from '../engine/db.js';
import { createNodeEnv } from '../env/node-env.js';
import { DbRows } from './transfer/db-rows.js';
import type { RowStore } from '../api/row-store.js';
import type { ClusterPlace } from '../client/connect-to.js';
import { openWorkdir, type OwnOptions } from '../api/open-workdir.js';

/** Where rows are, as the flags of a command say it. */
export interface RowPlace extends ClusterPlace {
  readonly workdir: string | undefined;
  /** Of a cluster: what there was at this wall time, milliseconds. */
  readonly 'as-of'?: number | undefined;
}

/** To read only, also beside a running process. @throws what `open` and `connect` throw */
export async function openRowsToRead(place: RowPlace): Promise<RowStore> {
  if (place.cluster !== undefined) return openCluster(place);
  const workdir = workdirOf(place);
  if (place['as-of'] !== undefined) {
    throw new NokvError(
      'NOKV_INVALID',
      'Cannot read the past of a workdir: only a cluster keeps it',
    );
  }
  return new DbRows(await openDb(createNodeEnv(), workdir, { readOnly: true }));
}

/** `optionsFile` and `own` as in openWorkdir. @throws what that throws */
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
      hint: 'Leave out --options, --create and --among-files, or give --workdir in the place of --cluster',
    });
  }
  return openCluster(place);
}

/** The client is loaded when it is asked for. */
async function openCluster(place: RowPlace): Promise<RowStore> {
  const [{ connectTo }, { ClusterRows }] = await Promise.all([
    import('../client/connect-to.js'),
    import('./cluster-rows.js'),
  ]);
  const run = createNodeEnv().random.u32() + 1;
  const asOf = place['as-of'];
  return new ClusterRows(await connectTo(place), run, asOf === undefined ? {} : { asOf });
}

/** For what only files can give. @throws NokvError NOKV_INVALID */
export function workdirOf({ workdir }: Pick<RowPlace, 'workdir'>): string {
  if (workdir !== undefined) return workdir;
  throw new NokvError('NOKV_INVALID', 'Cannot do this with a cluster: it needs a workdir', {
    hint: 'Give --workdir DIR',
  });
}
