/** Checks the clients' records of one epoch together with all versions in the nodes' workdirs. */

import { createNodeEnv } from '../../../src/env/node-env.js';
import type { Value } from '../../../src/tools/sim/check/register.js';
import { TransactionHistory } from '../../../src/tools/sim/check/transaction-history.js';
import type { WrittenRow } from '../../../src/tools/sim/nodes/workdir.js';
import { AMOUNT } from '../../../src/tools/sim/workloads/bank.js';
import { check } from '../chaos/run.js';
import { checkMoney } from './money.js';
import { plant } from './plant.js';
import { readWorkdir } from './read-workdir.js';
import { readRecords, type SavedTransaction } from './records.js';
import { ACCOUNTS, regionOf } from './rows.js';

export interface Epoch {
  /** The folder in which the clients record their transactions. */
  readonly directory: string;
  readonly beganMs: number;
  readonly isSerializable: boolean;
  /** If true, one anomaly is planted in the clients' records. */
  readonly isPlanted: boolean;
}

/**
 * Returns the counts of the epoch's events, or undefined if the epoch took so long that the disks no longer have all
 * its versions.
 */
export async function checkHistory(workdirs: readonly string[], epoch: Epoch) {
  const { written, locked, keptFromMs } = await readDisks(workdirs);
  if (keptFromMs > epoch.beganMs) return undefined;
  let known = readRecords(epoch.directory);
  if (epoch.isPlanted) known = plant(known, written);
  new TransactionHistory(known).check(written, epoch.isSerializable);
  const writers = new Set(written.map(({ value }) => writerOf(value)));
  const count = (is: (one: SavedTransaction) => boolean): number => known.filter(is).length;
  const isThere = ({ id }: SavedTransaction): boolean => writers.has(id);
  const died = known.filter(({ isOver }) => !isOver);
  return {
    /** The recorded transactions that were acknowledged. */
    transactions: count(({ end }) => end === 'done'),
    /** The committed transactions that wrote rows in several regions. */
    across_regions: count((one) => isThere(one) && isAcross(one)),
    conflicts: count(isConflict),
    refused: count((one) => one.end === 'none' && !isConflict(one)),
    unknown: count(({ isOver, end }) => isOver && end === 'open'),
    /** The number of versions at which the stored balances add up to the total. */
    balances: checkMoney(written, ACCOUNTS, ACCOUNTS.length * AMOUNT),
    /** The recorded transactions whose client died between the start of the commit and its response. */
    killed_in_commit: died.length,
    /** Those whose locks are still visible on the disks. Others may have had locks too. */
    of_these_locked: died.filter(({ id }) => locked.has(id)).length,
    of_these_committed: died.filter(isThere).length,
    of_these_rolled_back: died.filter((one) => !isThere(one)).length,
  };
}

const writerOf = (value: Value): number => Number.parseInt(value ?? '0', 10);

const isConflict = ({ reason = '' }: SavedTransaction): boolean => ['write', 'read', 'range'].includes(reason);

function isAcross({ ops }: SavedTransaction): boolean {
  const regions = ops.flatMap((op) => (op.type === 'write' ? [regionOf(op.key)] : []));
  return new Set(regions).size > 1;
}

interface Disks {
  /** All stored versions. */
  readonly written: readonly WrittenRow[];
  /** The transactions whose locks are still visible. */
  readonly locked: ReadonlySet<number>;
  readonly keptFromMs: number;
}

/** Reads the workdirs. Replicas with the same applied index must be equal. @throws Violation */
async function readDisks(workdirs: readonly string[]): Promise<Disks> {
  const env = createNodeEnv({ logLevel: 'error' });
  const written: WrittenRow[] = [];
  const locked = new Set<number>();
  let keptFromMs = 0;
  const seen = new Map<string, string>();
  for (const workdir of workdirs) {
    const { replicas, locks, keptFromMs: fromMs } = await readWorkdir(env, workdir);
    keptFromMs = Math.max(keptFromMs, fromMs);
    for (const value of locks) locked.add(writerOf(value));
    for (const replica of replicas) {
      for (const row of replica.written) written.push(row);
      const position = `index ${replica.applied} of region ${replica.regionId}`;
      const other = seen.get(position);
      if (other === undefined) seen.set(position, replica.content);
      else check(other === replica.content, () => `${workdir} differs from another at ${position}`);
    }
  }
  return { written, locked, keptFromMs };
}
