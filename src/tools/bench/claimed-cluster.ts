/**
 * Manages the rows of benchmarks in a cluster. A row is a benchmark's only if its key is that of a record (keys.ts),
 * and its value carries the number of that record (values.ts). Such rows are deleted before each load, and no other row
 * is ever deleted or overwritten.
 *
 * The key "user" marks a cluster on which a benchmark has run. The mark outlives the benchmark, so it proves nothing
 * about other rows.
 */

import { NokvError } from '../../base/errors.js';
import type { ClusterClient } from '../../library/client/cluster-client.js';
import { RecordFinder } from './keys.js';
import { isValueOf, STAMP_BYTES } from './values.js';

const PREFIX = 'user';
const MARK = 'nokv bench ycsb';
/** The range of the keys that begin with the prefix and a digit. */
const NUMBERED = { gte: `${PREFIX}0`, lt: `${PREFIX}:` };

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

/**
 * Checks that a benchmark can run without harm to other rows, and marks the cluster. With `isSharing`, the cluster may
 * have other keys that begin with "user".
 * @throws (rejects) NokvError NOKV_INVALID, before anything is changed, if it has rows that stand in the way
 */
export async function claimCluster(client: ClusterClient, isSharing: boolean): Promise<void> {
  const mark = await client.get(PREFIX);
  if (mark !== undefined && textOf(mark) !== MARK) throw keyIsTaken(PREFIX);
  if (mark === undefined && !isSharing) {
    const first = await client.scan({ prefix: PREFIX, keysOnly: true, limit: 1 }).next();
    if (first !== undefined) {
      throw hasOtherRows('To measure it beside these rows, name it with --cluster and give --overwrite');
    }
  }
  await forEachPage(client, mark !== undefined, () => Promise.resolve());
  await client.put(PREFIX, MARK);
}

/**
 * Deletes all rows of benchmarks but the mark, in a cluster that has been claimed. @throws (rejects) as `claimCluster`
 */
export function emptyCluster(client: ClusterClient): Promise<void> {
  return forEachPage(client, true, (keys) => client.batch(keys.map((key) => ({ type: 'del', key }))));
}

/**
 * Passes the keys of the benchmarks' rows to `use`. @throws (rejects) NokvError NOKV_INVALID if another row has the key
 * of a record
 */
async function forEachPage(
  client: ClusterClient,
  isMarked: boolean,
  use: (keys: readonly string[]) => Promise<unknown>,
): Promise<void> {
  const finder = new RecordFinder();
  const scan = client.scan(NUMBERED);
  try {
    for (let page = await scan.page(); page.length > 0; page = await scan.page()) {
      const keys: string[] = [];
      for (const row of page) {
        const key = textOf(row.key);
        const record = finder.recordOf(key);
        if (record === undefined) continue;
        // A short value has no room for the number, so the mark has to stand in for it.
        const isOurs = row.value.length < STAMP_BYTES ? isMarked : isValueOf(row.value, record);
        if (!isOurs) throw keyIsTaken(key);
        keys.push(key);
      }
      if (keys.length > 0) await use(keys);
    }
  } finally {
    scan.close();
  }
}

function keyIsTaken(key: string): NokvError {
  return hasOtherRows(`The benchmark needs the key "${key}" for itself`);
}

function hasOtherRows(advice: string): NokvError {
  return new NokvError('NOKV_INVALID', 'Cannot measure: the cluster has rows that no benchmark wrote', {
    hint: `Measure another cluster, or unset NOKV_CLUSTER to measure a workdir. ${advice}`,
  });
}
