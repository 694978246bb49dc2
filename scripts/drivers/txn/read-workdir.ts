/** Reads the replicas and locks in the workdir of a real store, with the simulator's readers. */

import type { Env } from '../../../src/base/env.js';
import { wallMsOf } from '../../../src/base/time/timestamp.js';
import { storedFloor } from '../../../src/cluster/raftstore/txn/safe-point-floor.js';
import { openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { decodeLock } from '../../../src/engine/store-rows/transaction-rows.js';
import type { Value } from '../../../src/tools/sim/check/register.js';
import { liveRegions, LOCKS, type Replica, replicasOf } from '../../../src/tools/sim/nodes/workdir.js';
import { decodeValue } from '../../../src/tools/sim/workloads/values.js';

/** The contents of a stopped store's directory. */
export interface ReadWorkdir {
  readonly replicas: readonly Replica[];
  /** The pending values of all lock records that compaction has not dropped, including locks that were resolved. */
  readonly locks: readonly Value[];
  /** The GC safe point in wall milliseconds. Before it, only the last version of each row may remain. */
  readonly keptFromMs: number;
}

/** Reads the directory of a stopped store. @throws the errors of `openClusterDb` */
export async function readWorkdir(env: Env, workdir: string): Promise<ReadWorkdir> {
  const opened = await openClusterDb(env, workdir, { readOnly: true });
  try {
    const locks: Value[] = [];
    for (const { family, value } of opened.db.storedEntries()) {
      if (!LOCKS.includes(family) || value === undefined) continue;
      locks.push(decodeValue(decodeLock(value, workdir).value));
    }
    const live = liveRegions(opened, workdir);
    const keptFromMs = wallMsOf(Math.max(storedFloor(opened), ...live.map((row) => row.safePoint)));
    return { replicas: replicasOf(opened, live), locks, keptFromMs };
  } finally {
    await opened.db.close();
  }
}
