/**
 * Commits a command, transaction or script that flushes more keys than one write can delete. It takes three steps:
 *
 *   1. check   A write without changes checks the watched keys and the reads. A failure here has no effect.
 *   2. sweep   The steps of the client's `clear` delete the keys, except those that were watched or read.
 *   3. commit  The original write checks those keys again, deletes what is left, and applies the other changes
 *              atomically.
 *
 * The sweep cannot be undone. So once it has begun, the command closure never runs again, and every failure has the
 * outcome `unknown`.
 */

import { NokvError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import { CLEAR_BYTES_MAX, CLEAR_ROWS_MAX, type Unchanged, type WriteCall } from '../../../cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { type ClusterCalls, resultOf } from '../../../library/client/cluster-calls.js';
import { isTooMuchToClear } from '../../../library/client/range-deletes.js';
import { clearRange } from '../../../library/client/ranges.js';
import { watchName } from '../../backend.js';
import { tooLargeForCluster } from '../../keyspace/write-limit.js';
import { partlyDone } from '../../partly-done.js';
import { databaseOf, hasDatabase } from '../../rows/row-keys.js';
import { bytesOf } from './batch-write.js';
import { deleteOf, sharedKeysOf, withSharedDeletes } from './shared-range.js';

/**
 * The commit deletes the spared keys. The other half of its limit is left for keys that other clients write during the
 * sweep.
 */
const SPARED_ROWS_MAX = CLEAR_ROWS_MAX / 2;
const SPARED_BYTES_MAX = CLEAR_BYTES_MAX / 2;
/** The sweep is repeated if other clients have written more new keys than the commit can delete. */
const SWEEPS_MAX = 10;

const TOO_MANY_SPARED = tooLargeForCluster(
  `a flush of over ${CLEAR_ROWS_MAX} keys may watch or read up to ${SPARED_ROWS_MAX} of them, with ${SPARED_BYTES_MAX / MIB} MiB of names`,
  'send FLUSHDB or FLUSHALL as a command of its own',
);
const SWEPT =
  'The flush may have deleted some or all keys. Check them, and the other changes of the transaction, before you send it again';

/** Adds the deletes of the keys that a flush's ranges leave out. Returns undefined if they do not fit one write. */
export async function wholeFlush(
  calls: ClusterCalls,
  call: WriteCall,
  cleared: number,
): Promise<WriteCall | undefined> {
  if (!hasDatabase(cleared, 0)) return call;
  const operations = await withSharedDeletes(calls, call.operations, { rows: CLEAR_ROWS_MAX, bytes: CLEAR_BYTES_MAX });
  return operations && { ...call, operations };
}

/**
 * Carries out `call`, which clears too many rows. `cleared` is a bit mask of the
 * flushed databases. Returns -1 on success. Otherwise nothing was changed, and the result is the index of a condition
 * that did not hold.
 * @throws (rejects) NokvError, with the outcome `unknown` once the sweep has begun; AbortedError before it
 */
export async function flushInSteps(
  calls: ClusterCalls,
  { unchanged = [], clears = [], operations }: WriteCall,
  cleared: number,
): Promise<number> {
  const spared = sparedKeys(unchanged, cleared);
  const unmet = unchanged.length === 0 ? -1 : await write(calls, { unchanged, operations: [] });
  if (unmet >= 0) return unmet;
  // A read of a whole flushed database, such as DBSIZE, cannot be checked again: the sweep itself changes its result.
  const checkable = unchanged.filter(
    ({ rows }) => 'key' in rows || rows.start === undefined || !hasDatabase(cleared, databaseOf(rows.start)),
  );
  for (let sweeps = 1; ; sweeps++) {
    try {
      for (const range of clears) await clearRange(calls, range, false, (key) => spared.has(watchName(key)));
      if (hasDatabase(cleared, 0)) await sweepShared(calls, spared);
      const whole = await wholeFlush(calls, { kind: 'write', conditions: [], operations }, cleared);
      if (whole === undefined) throw new NokvError('NOKV_BUSY', 'Cannot commit: other clients write too many new keys');
      // The commit gets a new startTs, because the refused write may have left a rollback record under the old one.
      if ((await write(calls, { unchanged: checkable, clears, operations: whole.operations })) < 0) return -1;
      throw new NokvError(
        'NOKV_CONFLICT',
        'Cannot commit: a key that was watched or read has changed during the flush',
      );
    } catch (error) {
      if (!isTooMuchToClear(error) || sweeps === SWEEPS_MAX) throw partlyDone(error, SWEPT);
    }
  }
}

async function sweepShared(calls: ClusterCalls, spared: ReadonlySet<string>): Promise<void> {
  for await (const keys of sharedKeysOf(calls)) {
    const operations = keys.filter((key) => !spared.has(watchName(key))).map(deleteOf);
    if (operations.length > 0) await write(calls, { operations });
  }
}

/**
 * Returns the names of the watched and read keys in the flushed databases. @throws AbortedError if there are too many
 */
function sparedKeys(unchanged: readonly Unchanged[], cleared: number): ReadonlySet<string> {
  const names = new Set<string>();
  for (const { family, rows } of unchanged) {
    if (family !== FAMILY_DEFAULT || !('key' in rows)) continue;
    if (hasDatabase(cleared, databaseOf(rows.key))) names.add(watchName(rows.key));
  }
  let bytes = 0;
  for (const name of names) bytes += name.length;
  if (names.size > SPARED_ROWS_MAX || bytes > SPARED_BYTES_MAX) throw TOO_MANY_SPARED;
  return names;
}

async function write(
  calls: ClusterCalls,
  parts: Pick<WriteCall, 'unchanged' | 'clears' | 'operations'>,
): Promise<number> {
  const call = { kind: 'write', conditions: [], ...parts } as const;
  return resultOf('write', await calls.run('write', call, bytesOf(call))).unmet;
}
