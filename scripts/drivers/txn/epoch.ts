/**
 * An epoch is the life of one cluster, some ten thousand transactions long. At its end, every row is read once so that no lock remains. The
 * clients' records are then checked together with all versions in the nodes' workdirs.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Prng } from '../../../src/base/prng.js';
import { type ClusterClient, connect } from '../../../src/client/index.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { AMOUNT, Bank } from '../../../src/sim/workloads/bank.js';
import type { Value } from '../../../src/sim/check/register.js';
import { TransactionHistory } from '../../../src/sim/check/transaction-history.js';
import { Counts } from '../../../src/sim/counts.js';
import { findLocks } from '../../../src/sim/admin.js';
import { readWorkdir, type WrittenRow } from '../../../src/sim/nodes/workdir.js';
import { Transactor } from '../../../src/sim/workloads/transactor.js';
import { Violation } from '../../../src/sim/violation.js';
import { Clients } from './clients.js';
import { Cluster } from '../../lib/cluster.js';
import { checkMoney } from './money.js';
import { plant } from './plant.js';
import { Records, readRecords, type SavedTransaction } from './records.js';
import { ACCOUNTS, CUTS, regionOf, ROWS } from './rows.js';

export interface EpochHost {
  /** An empty directory, which the epoch does not clean up. */
  readonly home: string;
  /** The built client.ts. */
  readonly program: string;
  readonly port: number | undefined;
  readonly random: Prng;
  readonly isSerializable: boolean;
  readonly processes: number;
  readonly clients: number;
  /** The number of transactions between two kills of a client process, and of a leader. 0 means no kills. */
  readonly killEvery: number;
  readonly killLeaderEvery: number;
  /** The number of transactions after which the epoch ends. */
  readonly transactions: number;
  /** If true, one anomaly is planted in the clients' records. */
  readonly isPlanted: boolean;
  /** Called periodically with the number of transactions so far. */
  readonly onProgress: (transactions: number) => void;
}

/** The initial counts of an epoch's events. */
export const NOTHING = {
  /** The recorded transactions that were acknowledged. */
  transactions: 0,
  /** The committed transactions that wrote rows in several regions. */
  across_regions: 0,
  conflicts: 0,
  /** The transactions that failed for other reasons, and those with an unknown outcome. */
  refused: 0,
  unknown: 0,
  transfers: 0,
  looks_at_accounts: 0,
  /** The number of versions at which the stored balances add up to the total. */
  balances: 0,
  clients_killed: 0,
  /** The recorded transactions whose client died between the start of the commit and its response. */
  killed_in_commit: 0,
  /** Those whose locks are still visible on the disks. Others may have had locks too. */
  of_these_locked: 0,
  of_these_committed: 0,
  of_these_rolled_back: 0,
  leaders_killed: 0,
  /** The epochs that took so long that the disks no longer have all their versions. */
  unjudged_epochs: 0,
};
export type Happened = Record<keyof typeof NOTHING, number>;

/** Disks keep all versions for ten minutes, and the checks after an epoch need part of that time. */
const EPOCH_MS_MAX = 360_000;
/** The time within which everything must be readable, even on a very busy machine. */
const QUIET_MS_MAX = 300_000;
const NEWS_MS = 100;
/** The longest time for which a killed leader stays down. */
const AWAY_MS_MAX = 2000;
const pause = (ms: number): Promise<void> => new Promise((done) => setTimeout(done, ms));

/** @throws Violation */
export async function runEpoch(host: EpochHost): Promise<Happened> {
  const { home, port, random, killLeaderEvery, transactions, onProgress } = host;
  const directory = join(home, 'clients');
  mkdirSync(directory);
  const beganMs = Date.now();
  const cluster = await Cluster.start(home, { port, splitKeys: CUTS });
  const { addresses } = cluster;
  const clients = new Clients({ ...host, directory, addresses });
  const mustBeWell = (): void => {
    const problem = cluster.problem ?? clients.problem;
    if (problem !== undefined) throw new Violation('progress', problem);
  };
  try {
    mustBeWell();
    await withClient(addresses, 'the bank opens', async (client, isOver) => {
      return new Bank(client, true, ACCOUNTS).open({ sleep: pause, isOver });
    });
    clients.start();
    let nextKill = killLeaderEvery > 0 ? killLeaderEvery * random.fraction() : Infinity;
    const endMs = performance.now() + EPOCH_MS_MAX;
    while (clients.transactions < transactions && performance.now() < endMs) {
      await pause(NEWS_MS);
      mustBeWell();
      onProgress(clients.transactions);
      if (clients.transactions < nextKill) continue;
      nextKill = clients.transactions + killLeaderEvery;
      cluster.killLeader(random.below(AWAY_MS_MAX));
    }
    await cluster.untilKilled();
    await clients.stop();
    mustBeWell();
    const last = join(directory, 'last.jsonl');
    await readEverything(addresses, last, clients.files.length + 1);
    await cluster.stop();
    mustBeWell();
    const files = [...clients.files, last];
    const { kills: clients_killed, transfers, looks: looks_at_accounts } = clients;
    const counted = { clients_killed, transfers, looks_at_accounts, leaders_killed: cluster.kills };
    const judged = await judge(cluster.workdirs, files, beganMs, host);
    return judged.unjudged_epochs > 0 ? judged : { ...judged, ...counted };
  } finally {
    clients.kill();
    cluster.kill();
  }
}

/** Runs a task with a client. @throws Violation if the task does not succeed in time */
async function withClient(
  addresses: readonly string[],
  what: string,
  work: (client: ClusterClient, isOver: () => boolean) => Promise<boolean>,
): Promise<void> {
  const endMs = performance.now() + QUIET_MS_MAX;
  const client = await connect(addresses);
  try {
    const isDone = await work(client, () => performance.now() > endMs);
    if (!isDone) throw new Violation('progress', `${what}: not within ${QUIET_MS_MAX / 1000} s`);
  } finally {
    await client.close();
  }
}

/** Reads every row, which resolves all locks of dead clients. `life` is the number of the reading process. @throws Violation */
async function readEverything(addresses: readonly string[], file: string, life: number) {
  const records = new Records(file, life);
  await withClient(addresses, 'everything is read', async (client, isOver) => {
    const transactor = new Transactor(client, {
      client: 'the last one',
      pauseMs: 0,
      isSerializable: false,
      transactions: records,
      rows: ROWS,
      counts: new Counts(),
      random: new Prng(1),
      sleep: pause,
      isOver,
      onCommit: () => undefined,
      onEnd: (txn, error) => {
        records.save(txn, true, error);
      },
    });
    while (!(await transactor.check())) if (isOver()) return false;
    while (!(await new Bank(client, true, ACCOUNTS).check())) if (isOver()) return false;
    return true;
  });
  records.close();
  const env = { ...createNodeEnv(), log: { write: () => undefined } };
  const endMs = performance.now() + QUIET_MS_MAX;
  for (;;) {
    const locks = await findLocks(env, addresses);
    if (locks === '') return;
    if (performance.now() > endMs) throw new Violation('progress', `locks stay: ${locks}`);
    await pause(200);
  }
}

/** @throws Violation */
async function judge(
  workdirs: readonly string[],
  files: readonly string[],
  beganMs: number,
  { isSerializable, isPlanted }: EpochHost,
): Promise<Happened> {
  const { written, locked, keptFromMs } = await readDisks(workdirs);
  if (keptFromMs > beganMs) return { ...NOTHING, unjudged_epochs: 1 };
  let known = files.flatMap(readRecords);
  if (isPlanted) known = plant(known, written);
  new TransactionHistory(known).check(written, isSerializable);
  const balances = checkMoney(written, ACCOUNTS, ACCOUNTS.length * AMOUNT);
  const writers = new Set(written.map(({ value }) => writerOf(value)));
  const count = (is: (one: SavedTransaction) => boolean): number => known.filter(is).length;
  const isThere = ({ id }: SavedTransaction): boolean => writers.has(id);
  const died = known.filter(({ isOver }) => !isOver);
  return {
    ...NOTHING,
    transactions: count(({ end }) => end === 'done'),
    across_regions: count((one) => isThere(one) && isAcross(one)),
    conflicts: count(isConflict),
    refused: count((one) => one.end === 'none' && !isConflict(one)),
    unknown: count(({ isOver, end }) => isOver && end === 'open'),
    balances,
    killed_in_commit: died.length,
    of_these_locked: died.filter(({ id }) => locked.has(id)).length,
    of_these_committed: died.filter(isThere).length,
    of_these_rolled_back: died.filter((one) => !isThere(one)).length,
  };
}

const writerOf = (value: Value): number => Number.parseInt(value ?? '0', 10);

const isConflict = ({ reason = '' }: SavedTransaction): boolean =>
  ['write', 'read', 'range'].includes(reason);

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
      const moment = `index ${replica.applied} of region ${replica.regionId}`;
      const other = seen.get(moment);
      if (other === undefined) seen.set(moment, replica.content);
      else if (other !== replica.content) {
        throw new Violation('replicas-equal', `${workdir} differs from another one at ${moment}`);
      }
    }
  }
  return { written, locked, keptFromMs };
}
