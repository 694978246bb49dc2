/**
 * Runs epochs until the requested number of transactions is reached. An epoch is the life of one cluster, some ten
 * thousand transactions long. At its end, every row is read once so that no lock remains, and then its history is
 * checked.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { formatDuration } from '../../../src/base/text/units.js';
import { type ClusterClient, connect } from '../../../src/library/client/index.js';
import { findLocks } from '../../../src/tools/sim/admin.js';
import { Counts } from '../../../src/tools/sim/counts.js';
import { Bank } from '../../../src/tools/sim/workloads/bank.js';
import { Transactor } from '../../../src/tools/sim/workloads/transactor.js';
import { QUIET_ENV } from '../../lib/cluster.js';
import { NODE_TARGET } from '../../lib/node-version.mjs';
import { check, type Run } from '../chaos/run.js';
import { Testbed } from '../chaos/testbed.js';
import { Clients, type ClientsSettings } from './clients.js';
import { checkHistory } from './history.js';
import { Records } from './records.js';
import { ACCOUNTS, CUTS, ROWS } from './rows.js';

interface Settings extends Pick<ClientsSettings, 'processes' | 'clients' | 'killEvery'> {
  readonly transactions: number;
  /** The maximum number of transactions per epoch. */
  readonly epoch: number;
  /** The number of transactions between two kills of a leader, or 0 for no kills. */
  readonly killLeaderEvery: number;
  readonly plant: boolean;
}

/** Disks keep all versions for ten minutes, and the checks after an epoch need part of that time. */
const EPOCH_MS_MAX = 360_000;
/** The run fails after this many consecutive epochs that are too slow to be checked. */
const SLOW_MAX = 3;
/** The longest time for which a killed leader stays down. */
const AWAY_MS_MAX = 2000;
const PROGRESS_MS = 10_000;

export async function test(run: Run, settings: Settings): Promise<void> {
  const program = await buildClient(run.home);
  for (let [epoch, done, slow] = [1, 0, 0]; done < settings.transactions; epoch++) {
    // The isolation levels alternate.
    const turn = { program, isSerializable: epoch % 2 === 0, done };
    const counts = await Testbed.use(run, { splitKeys: CUTS }, (bed) => runEpoch(bed, { ...settings, ...turn }));
    run.progress(`cluster ${epoch}: ${JSON.stringify(counts ?? 'too slow to be checked')}`);
    const added = { epochs: 1, unjudged_epochs: counts === undefined ? 1 : 0, ...counts };
    for (const [name, count] of Object.entries(added)) run.report[name] = Number(run.report[name] ?? 0) + count;
    done += counts?.transactions ?? 0;
    slow = counts === undefined ? slow + 1 : 0;
    check(slow < SLOW_MAX, () => 'void: the machine is too busy: no epoch ends within ten minutes');
  }
}

/** `done` is the number of transactions of the earlier epochs. */
type EpochSettings = Settings & { program: string; isSerializable: boolean; done: number };

async function runEpoch(bed: Testbed, settings: EpochSettings) {
  const { run, cluster } = bed;
  const { addresses } = cluster;
  const [directory, beganMs] = [mkdtempSync(join(run.home, 'clients-')), Date.now()];
  // The simulator's workloads recognise only the errors of the client in src.
  const db = await connect(addresses);
  const oneAttempt = { sleep: (ms: number) => run.pause(ms), isOver: () => true };
  await run.until('the bank is open', () => new Bank(db, true, ACCOUNTS).open(oneAttempt));
  const clients = new Clients(run, { ...settings, directory, addresses });
  const leadersKilled = await killLeadersUntilDone(bed, clients, settings);
  await clients.stop();
  await resolveAllLocks(bed, db, new Records(directory, clients.lives + 1));
  await db.close();
  await cluster.stop();
  const epoch = { ...settings, directory, beganMs, isPlanted: settings.plant };
  const counts = await checkHistory(cluster.workdirs, epoch);
  rmSync(directory, { recursive: true });
  return counts && { ...counts, ...clients.counts, leaders_killed: leadersKilled };
}

/** Returns the number of kills when the epoch has enough transactions, or has run out of time. */
async function killLeadersUntilDone(bed: Testbed, clients: Clients, settings: EpochSettings) {
  const { run } = bed;
  const { transactions, epoch, done, killLeaderEvery } = settings;
  const [goal, endMs] = [Math.min(epoch, transactions - done), performance.now() + EPOCH_MS_MAX];
  const progress = setInterval(() => {
    const all = done + clients.transactions;
    const perMs = Math.max(1, all) / performance.now();
    const left = formatDuration(Math.max(0, transactions - all) / perMs);
    run.progress(`${all} of ${transactions} transactions, ${Math.round(1000 * perMs)}/s, ${left} left`);
  }, PROGRESS_MS);
  let kills = 0;
  let nextKill = killLeaderEvery > 0 ? killLeaderEvery * run.random.fraction() : Infinity;
  while (clients.transactions < goal && performance.now() < endMs) {
    await run.pause(100);
    if (clients.transactions < nextKill) continue;
    nextKill = clients.transactions + killLeaderEvery;
    kills++;
    await bed.killLeader(bed.cluster.stores, AWAY_MS_MAX);
    await bed.untilReady();
  }
  clearInterval(progress);
  return kills;
}

/** Reads every row, which must resolve all locks of dead clients. */
async function resolveAllLocks({ run, cluster }: Testbed, db: ClusterClient, records: Records) {
  const transactor = new Transactor(db, {
    client: 'the last one',
    pauseMs: 0,
    isSerializable: false,
    transactions: records,
    rows: ROWS,
    counts: new Counts(),
    random: run.random,
    sleep: (ms) => run.pause(ms),
    isOver: () => false,
    onCommit: () => undefined,
    onEnd: (txn, error) => records.save(txn, true, error),
  });
  await run.until('every row is read', () => transactor.check());
  await run.until('every account is read', () => new Bank(db, true, ACCOUNTS).check());
  records.close();
  let locks = '';
  await run.until(
    () => `these locks are gone: ${locks}`,
    async () => (locks = await findLocks(QUIET_ENV, cluster.addresses)) === '',
  );
}

/** Bundles the client into one file, because client processes are restarted all the time. */
async function buildClient(home: string): Promise<string> {
  const outfile = join(home, 'client.mjs');
  await build({
    entryPoints: [fileURLToPath(new URL('client.ts', import.meta.url))],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: NODE_TARGET,
    sourcemap: 'inline',
    sourcesContent: false,
    logLevel: 'warning',
  });
  return outfile;
}
