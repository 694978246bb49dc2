/**
 * A process of clients that share one connection. Most run recorded transactions, and some transfer money. It exits on
 * the message "stop", or when its parent exits. On the message "die", it kills itself soon after the next commit has
 * begun: before the first prewrite, between prewrite and commit, or during the cleanup.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { NokvError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import { connect, type ClusterClient } from '../../../src/library/client/index.js';
import { Counts } from '../../../src/tools/sim/counts.js';
import { Bank } from '../../../src/tools/sim/workloads/bank.js';
import { Transactor } from '../../../src/tools/sim/workloads/transactor.js';
import { Records } from './records.js';
import { ACCOUNTS, ROWS } from './rows.js';

export interface ClientTask {
  /** The number of the process, starting at 1. */
  readonly life: number;
  readonly seed: number;
  readonly addresses: readonly string[];
  /** The folder in which the process records its transactions. */
  readonly directory: string;
  readonly isSerializable: boolean;
  readonly clients: number;
}

/** A progress report, with the counts since the previous one. */
export interface ClientNews {
  readonly transactions: number;
  readonly transfers: number;
  readonly looks: number;
  /** A violation that the process has found. */
  readonly problem?: string;
}

const NEWS_MS = 200;
const CALL_MS = 10_000;
/** For each client that transfers money, this many run recorded transactions. */
const TO_A_BANKER = 16;
/** The maximum delays between the start of a commit and the kill. One of them is drawn. */
const DEATH_MS = [0, 2, 5, 10, 30, 100];

const task = JSON.parse(process.argv[2] ?? '') as ClientTask;
const random = new Prng(task.seed);
const counts = new Counts();
const records = new Records(task.directory, task.life);
let looks = 0;
let isOver = false;
let mustDie = false;
let isDone = false;

process.once('disconnect', () => process.exit(isDone ? 0 : 1));
// The parent has already exited.
if (!process.connected) process.exit(1);
process.on('message', (word) => {
  if (word === 'die') mustDie = true;
  else isOver = true;
});

function tell(problem?: string): Promise<void> {
  const { transactions, transfers } = counts;
  const news = { transactions, transfers, looks, ...(problem === undefined ? {} : { problem }) };
  [counts.transactions, counts.transfers, looks] = [0, 0, 0];
  return new Promise((done) => process.send?.(news satisfies ClientNews, () => done()));
}

function onCommit(): void {
  if (!mustDie) return;
  mustDie = false;
  const ms = random.below((DEATH_MS[random.below(DEATH_MS.length)] as number) + 1);
  const die = (): void => void process.kill(process.pid, 'SIGKILL');
  if (ms === 0) setImmediate(die);
  else setTimeout(die, ms);
}

async function reach(): Promise<ClusterClient | undefined> {
  while (!isOver) {
    try {
      return await connect(task.addresses, { timeoutMs: CALL_MS });
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      await pause(100);
    }
  }
  return undefined;
}

async function run(client: ClusterClient): Promise<void> {
  const common = { counts, sleep: pause, isOver: () => isOver };
  const transactors = Array.from({ length: task.clients }, (_, i) => {
    const host = {
      ...common,
      client: `c${task.life}.${i}`,
      pauseMs: 0,
      isSerializable: task.isSerializable,
      transactions: records,
      rows: ROWS,
      random: new Prng(random.u32()),
      onCommit: (txn: Parameters<Records['save']>[0]) => {
        records.save(txn, false);
        onCommit();
      },
      onEnd: (txn: Parameters<Records['save']>[0], error?: NokvError) => {
        records.save(txn, true, error);
      },
    };
    return new Transactor(client, host).run();
  });
  const bank = new Bank(client, true, ACCOUNTS);
  const bankers = Array.from({ length: Math.ceil(task.clients / TO_A_BANKER) }, () => {
    const own = new Prng(random.u32());
    return bank.run({ ...common, random: own, onCommit, onAudit: () => looks++ });
  });
  await Promise.all([...transactors, ...bankers]);
  await client.close();
}

const timer = setInterval(() => void tell(), NEWS_MS);
try {
  const client = await reach();
  if (client !== undefined) await run(client);
  await tell();
} catch (error) {
  await tell(error instanceof Error ? (error.stack ?? error.message) : String(error));
}
clearInterval(timer);
records.close();
isDone = true;
process.disconnect?.();
