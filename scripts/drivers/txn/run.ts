/** Runs epochs one after another, until the requested number of transactions is reached. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { Prng } from '../../../src/base/prng.js';
import { formatDuration } from '../../../src/base/text/units.js';
import { type EpochHost, type Happened, NOTHING, runEpoch } from './epoch.js';

export interface RunSettings extends Pick<
  EpochHost,
  'processes' | 'clients' | 'port' | 'killEvery' | 'killLeaderEvery' | 'isPlanted'
> {
  readonly transactions: number;
  /** The maximum number of transactions per epoch. */
  readonly epoch: number;
  readonly seed: number;
  /** Receives progress messages. */
  readonly note: (line: string) => void;
}

export interface RunReport extends Happened {
  readonly seed: number;
  readonly epochs: number;
  readonly seconds: number;
  /** The problem that was found, or '' if there is none. */
  readonly problem: string;
  /** The directory that is kept if there is a problem. */
  readonly kept?: string;
}

const NOTE_MS = 10_000;
/** The run fails after this many consecutive epochs that are too slow to be checked. */
const SLOW_MAX = 3;

export async function runTransactions(settings: RunSettings): Promise<RunReport> {
  const { transactions, epoch, seed } = settings;
  const startMs = performance.now();
  // Exiting runs the exit handlers, which stop the child processes.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
  const home = mkdtempSync(join(tmpdir(), 'nokv-txn-'));
  const program = await buildClient(home);
  const random = new Prng(seed);
  const all: Happened = { ...NOTHING };
  const onProgress = progressOf(settings, all, startMs);
  let epochs = 0;
  let problem = '';
  let slow = 0;
  while (all.transactions < transactions && problem === '') {
    const own = join(home, `epoch-${++epochs}`);
    mkdirSync(own);
    const count = Math.min(epoch, transactions - all.transactions);
    // The isolation levels alternate.
    const turn = {
      home: own,
      program,
      random,
      transactions: count,
      isSerializable: epochs % 2 === 0,
    };
    try {
      const happened = await runEpoch({ ...settings, ...turn, onProgress });
      for (const name of Object.keys(happened) as (keyof Happened)[]) all[name] += happened[name];
      settings.note(`cluster ${epochs}: ${textOf(happened)}`);
      slow = happened.unjudged_epochs === 0 ? 0 : slow + 1;
      if (slow === SLOW_MAX) problem = 'the machine is too busy: no epoch ends within ten minutes';
      rmSync(own, { recursive: true, force: true });
    } catch (error) {
      problem = error instanceof Error ? (error.stack ?? error.message) : String(error);
    }
  }
  const seconds = Math.round((performance.now() - startMs) / 1000);
  if (problem === '') rmSync(home, { recursive: true, force: true });
  return { seed, epochs, seconds, ...all, problem, ...(problem !== '' && { kept: home }) };
}

const textOf = (happened: Happened): string =>
  Object.entries(happened)
    .filter(([, count]) => count > 0)
    .map(([name, count]) => `${count} ${name.replaceAll('_', ' ')}`)
    .join(', ');

/** Bundles the client into one file, because client processes are restarted all the time. */
async function buildClient(home: string): Promise<string> {
  const outfile = join(home, 'client.mjs');
  await build({
    entryPoints: [fileURLToPath(new URL('client.ts', import.meta.url))],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20.19',
    sourcemap: 'inline',
    logLevel: 'warning',
  });
  return outfile;
}

function progressOf(
  { transactions, note }: RunSettings,
  all: Happened,
  startMs: number,
): EpochHost['onProgress'] {
  let nextMs = startMs + NOTE_MS;
  return (more) => {
    const nowMs = performance.now();
    if (nowMs < nextMs) return;
    nextMs = nowMs + NOTE_MS;
    const done = all.transactions + more;
    const left = ((nowMs - startMs) / Math.max(1, done)) * Math.max(0, transactions - done);
    const perSecond = Math.round((1000 * done) / (nowMs - startMs));
    note(`${done} of ${transactions} transactions, ${perSecond}/s, ${formatDuration(left)} left`);
  };
}
