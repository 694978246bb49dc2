/**
 * One process of members.mjs. It answers each command of the driver with its status, and a failed check or call ends
 * it.
 */

import assert from 'node:assert/strict';
import { openSync, writeSync } from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import type * as Library from '../../../src/index.js';
import {
  checkResult,
  checkRows,
  claimAddress,
  definePeople,
  type People,
  ROUND_CALLS,
  startCall,
  withIndexes,
} from '../../../src/tools/sim/scenarios/members/defined-rounds.js';
import {
  ACCOUNTS,
  type Command,
  type Journal,
  type Kind,
  OPENING_BALANCE,
  OPTIONS,
  type Plan,
  type Status,
  transferOf,
} from './workload.js';

const JOURNAL_CHARS = 400;
const FILLER_ROWS = 1000;
/** The increments that a life starts without waiting. Their results show whether they have kept their order. */
const BURST = 4;
const CLAIMS_PER_LIFE = 2 ** 32;

const plan = JSON.parse(process.argv[2]!) as Plan;
const { life } = plan;
const { open } = createRequire(import.meta.url)(plan.library) as typeof Library;
const journal: Journal = {
  started: { transfers: 0, count: 0, share: 0, defined: 0 },
  acknowledged: { transfers: 0, count: 0, share: 0, defined: 0 },
  watch: plan.watch,
};
const journalFile = openSync(plan.journalPath, 'w');
const save = (): void => void writeSync(journalFile, JSON.stringify(journal).padEnd(JOURNAL_CHARS), 0);

let db: Library.Db<string, unknown>;
let people: People;
let watching: Promise<void>;
let loops: Promise<void>[] = [];
let isResting = true;
let pauseMs = 0;

async function join(): Promise<void> {
  db = await open(plan.workdir, { ...OPTIONS, ...(plan.durability && { durability: plan.durability }) });
  people = await withIndexes(await definePeople(db));
  const { token } = journal.watch;
  const watch = db.watch({ prefix: 'total', ...(token !== undefined && { after: token }) });
  journal.watch.token = watch.token;
  save();
  watching = (async () => {
    for await (const change of watch) {
      const value = change.type === 'put' ? change.value : change.type;
      assert.equal(value, journal.watch.value + 1, 'the watch has skipped or repeated a change');
      journal.watch.value++;
      journal.watch.token = change.token;
      save();
    }
  })();
}

async function leave(): Promise<void> {
  await db.close();
  await watching;
}

async function journalled(kind: Kind, write: (number: number) => Promise<void>): Promise<void> {
  const number = ++journal.started[kind];
  save();
  await write(number);
  journal.acknowledged[kind] = Math.max(journal.acknowledged[kind], number);
  save();
}

const transfer = (): Promise<void> =>
  journalled('transfers', (number) =>
    db.transaction((txn) => {
      const { from, to, amount } = transferOf(plan.seed, life, number);
      const add = (key: string, delta: number): void => {
        txn.put(key, ((txn.get(key) as number | undefined) ?? 0) + delta);
      };
      add(`account:${from}`, -amount);
      add(`account:${to}`, amount);
      add(`transfers:${life}`, 1);
      assert.equal(txn.get(`transfers:${life}`), number, 'a transfer was lost or repeated');
    }),
  );

const increment = (): Promise<void> =>
  journalled('count', async (number) => {
    const startedMs = performance.now();
    const sum = await db.add(`count:${life}`, 1);
    pauseMs = Math.max(pauseMs, performance.now() - startedMs);
    assert.equal(sum, number, 'an increment was lost, repeated or reordered');
  });

async function burst(): Promise<void> {
  const increments: Promise<void>[] = [];
  for (let i = 0; i < BURST; i++) {
    increments.push(increment());
    // The writes of one tick would share a request.
    if (i % 2 === 1) await new Promise(setImmediate);
  }
  await Promise.all(increments);
}

const addToTotal = (): Promise<void> =>
  journalled('share', async (number) => {
    await db.batch([
      { type: 'add', key: 'total', value: 1 },
      { type: 'add', key: `share:${life}`, value: 1 },
      {
        type: 'put',
        key: `filler:${(life * 97 + number) % FILLER_ROWS}`,
        value: `${number} `.repeat(400),
      },
    ]);
  });

async function writeRound(): Promise<void> {
  const writer = String(life);
  const round = journal.started.defined / ROUND_CALLS;
  const calls = [claimAddress(people, life * CLAIMS_PER_LIFE + round)];
  for (let i = 0; i < ROUND_CALLS; i++) {
    // The calls of one tick share a request, so each round divides them differently.
    if ((round + i) % 4 === 0) await new Promise(setImmediate);
    calls.push(
      journalled('defined', async (number) => checkResult(writer, number, await startCall(people, writer, number))),
    );
  }
  // The checkpoint follows the calls, so their rows must be there although only the checkpoint has been awaited.
  await db.put(`checkpoint:${life}`, journal.started.defined);
  checkRows(people, writer, journal.started.defined);
  await Promise.all(calls);
}

function audit(): void {
  const snapshot = db.snapshot();
  const sumOf = (prefix: string): number =>
    [...db.scan({ prefix, snapshot })].reduce((sum, { value }) => sum + (value as number), 0);
  assert.equal(sumOf('account:'), ACCOUNTS * OPENING_BALANCE, 'a snapshot has the wrong money');
  assert.equal(sumOf('share:'), sumOf('total'), 'a snapshot has a part of a batch');
  snapshot.close();
}

/** Repeats a step, and does not make up for lost time. */
async function loop(perSecond: number, step: () => Promise<void> | void): Promise<void> {
  while (!isResting) await Promise.all([step(), sleep(1000 / perSecond)]);
}

function run(): void {
  isResting = false;
  const third = plan.rate / 3;
  loops = [
    loop(third, transfer),
    loop(third / BURST, burst),
    loop(third, addToTotal),
    loop(plan.rate / 2 / ROUND_CALLS, writeRound),
    loop(4, audit),
  ];
}

async function rest(): Promise<void> {
  isResting = true;
  await Promise.all(loops);
}

async function obey(command: Command): Promise<Status> {
  const { name } = command;
  if (name === 'rest' || name === 'reopen') await rest();
  if (name === 'close' || name === 'reopen') await leave();
  if (name === 'reopen') await join();
  if (name === 'run' || name === 'reopen') run();
  const value = name === 'read' ? ((db.get(command.key) as number | undefined) ?? 0) : 0;
  const status = {
    pauseMs,
    count: journal.acknowledged.count,
    watched: journal.watch.value,
    value,
  };
  if (name === 'report') pauseMs = 0;
  return status;
}

save();
await join();
process.on('message', (command: Command) => {
  void obey(command).then((status) => process.send!(status));
});
process.on('disconnect', () => process.exit());
process.send!('ready');
