/**
 * One cluster from its begin to its end, some ten thousand transactions later. Then everything is read once, no lock is left, and what clients
 * wrote down is judged together with all versions that the directories of the nodes have.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Prng } from '../../../src/base/prng.js';
import { type ClusterClient, connect } from '../../../src/client/index.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { AMOUNT, checkBank, openBank } from '../../../src/sim/workloads/bank.js';
import type { Value } from '../../../src/sim/check/register.js';
import { TransactionHistory } from '../../../src/sim/check/transaction-history.js';
import { Counts } from '../../../src/sim/counts.js';
import { nokvBank } from '../../../src/sim/nokv/bank.js';
import { findLocks } from '../../../src/sim/nokv/operator.js';
import { readWorkdir } from '../../../src/sim/nokv/rows.js';
import { nokvTransactions } from '../../../src/sim/nokv/transactions.js';
import type { WrittenRow } from '../../../src/sim/program.js';
import { Transactor } from '../../../src/sim/workloads/transactor.js';
import { Violation } from '../../../src/sim/violation.js';
import { Clients } from './clients.js';
import { Cluster } from '../../lib/cluster.js';
import { checkMoney } from './money.js';
import { plant } from './plant.js';
import { Records, readRecords, type SavedTransaction } from './records.js';
import { ACCOUNTS, CUTS, regionOf, ROWS } from './rows.js';

export interface EpochHost {
  /** An empty folder, which it leaves as it is in the end. */
  readonly home: string;
  /** The built client.ts. */
  readonly program: string;
  readonly port: number | undefined;
  readonly random: Prng;
  readonly isSerializable: boolean;
  readonly processes: number;
  readonly clients: number;
  /** Transactions between two processes of clients that are killed, and between two leaders; 0: none is. */
  readonly killEvery: number;
  readonly killLeaderEvery: number;
  /** Transactions after which it ends. */
  readonly transactions: number;
  /** One wrong thing is put into what clients wrote down. */
  readonly isPlanted: boolean;
  /** Told now and then: how many transactions were done so far. */
  readonly onProgress: (transactions: number) => void;
}

/** What happened. */
export const NOTHING = {
  /** Recorded ones that were acknowledged. */
  transactions: 0,
  /** Those that wrote rows of several regions, and are there. */
  across_regions: 0,
  conflicts: 0,
  /** Others that came to nothing, and those of which clients do not know. */
  refused: 0,
  unknown: 0,
  transfers: 0,
  looks_at_accounts: 0,
  /** Versions at which the disks have all money. */
  balances: 0,
  clients_killed: 0,
  /** Recorded transactions whose client died between the begin of the commit and its answer. */
  killed_in_commit: 0,
  /** Their locks can still be seen on the disks: others may have had some, too. */
  of_these_locked: 0,
  of_these_committed: 0,
  of_these_rolled_back: 0,
  leaders_killed: 0,
  /** They took so long that the disks have not all of their versions any more. */
  unjudged_epochs: 0,
};
export type Happened = Record<keyof typeof NOTHING, number>;

/** Disks keep all versions for ten minutes, and there is more to do. */
const EPOCH_MS_MAX = 360_000;
/** Then everything can be read, on a machine that is very busy. */
const QUIET_MS_MAX = 300_000;
const NEWS_MS = 100;
/** For as long a leader that was killed is away, at most. */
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
      return openBank(nokvBank(client, true), { sleep: pause, isOver, accounts: ACCOUNTS });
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

/** @throws Violation when it does not go well in time */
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

/** Whoever comes upon a lock of a client that has died ends its transaction; then none is left. `life`: who reads. @throws Violation */
async function readEverything(addresses: readonly string[], file: string, life: number) {
  const records = new Records(file, life);
  await withClient(addresses, 'everything is read', async (client, isOver) => {
    const transactor = new Transactor(nokvTransactions(client), {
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
    while (!(await checkBank(nokvBank(client, true), ACCOUNTS))) if (isOver()) return false;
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
  /** All versions that there are. */
  readonly written: readonly WrittenRow[];
  /** Transactions whose locks are still to be seen. */
  readonly locked: ReadonlySet<number>;
  readonly keptFromMs: number;
}

/** Replicas that are equally far must be equal. @throws Violation */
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
