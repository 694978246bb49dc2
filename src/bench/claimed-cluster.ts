/**
 * Manages the benchmark rows in a cluster. Their keys are "user" and 19 digits, and the key "user" itself marks them as a benchmark's.
 * They are deleted before each load. The mark outlives the benchmark, so it says nothing about a key such as "user:42", which stays.
 */
import type { ClusterClient } from '../client/cluster-client.js';
import { NokvError } from '../base/errors.js';

const PREFIX = 'user';
const RECORD_KEY = /^user\d{19}$/;
const MARK = 'nokv bench ycsb';
const DELETED_AT_ONCE = 10_000;

/** @throws NokvError NOKV_INVALID when there are such rows and no benchmark made them */
export async function claimCluster(
  connect: () => Promise<ClusterClient>,
  isOverwriting: boolean,
): Promise<void> {
  const client = await connect();
  try {
    const first = await client.scan({ prefix: PREFIX, limit: 1 }).next();
    const isOurs = first === undefined || Buffer.from(first.value).toString('latin1') === MARK;
    if (!isOurs && !isOverwriting) {
      throw new NokvError(
        'NOKV_INVALID',
        'Cannot measure: the cluster has rows that no benchmark wrote',
        {
          hint: `Measure another cluster, or give --overwrite: it deletes all keys that begin with "${PREFIX}"`,
        },
      );
    }
    if (isOverwriting) await deleteRows(client, () => true);
    await client.put(PREFIX, MARK);
  } finally {
    await client.close();
  }
}

/** Deletes all rows of benchmarks but the mark. */
export function emptyCluster(client: ClusterClient): Promise<void> {
  return deleteRows(client, (key) => RECORD_KEY.test(Buffer.from(key).toString('latin1')));
}

async function deleteRows(
  client: ClusterClient,
  isDue: (key: Uint8Array) => boolean,
): Promise<void> {
  const scan = client.scan({ prefix: PREFIX, gt: PREFIX, keysOnly: true });
  for (;;) {
    const rows = await scan.take(DELETED_AT_ONCE);
    if (rows.length === 0) return;
    const due = rows.filter(({ key }) => isDue(key));
    if (due.length > 0) await client.batch(due.map(({ key }) => ({ type: 'del', key })));
  }
}
