/**
 * `crash.mjs --workload bank` repeatedly kills the bank (bank-writer.mjs) at random times, on the same workdir. After
 * each kill it checks that the total is unchanged, that the receipts explain every balance (so every transfer is
 * atomic), and that no acknowledged transfer is missing.
 *
 * Every other check runs on a copy, so that the next writer has to recover the crashed workdir itself. When there are
 * many receipts, the checker folds them into the opening balances in one transaction.
 */

import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeEnv, openWithEnv } from '../../../dist/index.js';
import {
  accountKey,
  ACCOUNTS,
  balanceOf,
  judgeBalances,
  openingKey,
  readReceipt,
  RECEIPTS,
  RECEIPTS_END,
} from './bank-program.mjs';
import { copyWorkdir } from './copy-workdir.mjs';
import { rollOptions } from './options.mjs';
import { randomFrom } from './program.mjs';

/**
 * A writer is killed at most LIFE_MS after it has opened the bank. An early kill comes at most OPENING_MS after its
 * start.
 */
const LIFE_MS = 300;
const OPENING_MS = 120;
/** One writer in this many is killed early, before the bank is open. */
const EARLY_ONE_IN = 8;
const RECEIPTS_MAX = 2000;

/** Runs one writer. Resolves with { acknowledged, conflicts, errors } once it is dead. */
function live(writer, given, random) {
  const child = spawn(process.execPath, [writer, JSON.stringify(given)], {
    stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
  });
  const life = { acknowledged: [], conflicts: 0, errors: [] };
  const kill = () => child.kill('SIGKILL');
  let timer = random.below(EARLY_ONE_IN) === 0 ? setTimeout(kill, random.below(OPENING_MS)) : undefined;
  const afterMs = random.below(LIFE_MS);
  const onLine = (line) => {
    const text = line.slice(2);
    if (line[0] === 'A') life.acknowledged.push(RECEIPTS + text);
    else if (line[0] === 'K') life.conflicts = Number(text);
    else if (line[0] === 'O') timer ??= setTimeout(kill, afterMs);
    else life.errors.push(text);
  };
  return new Promise((resolve) => {
    let rest = '';
    child.stdio[3].setEncoding('utf8').on('data', (chunk) => {
      const lines = (rest + chunk).split('\n');
      rest = lines.pop();
      for (const line of lines) onLine(line);
    });
    child.stderr.setEncoding('utf8').on('data', (text) => life.errors.push(text));
    child.on('close', (code, signal) => {
      clearTimeout(timer);
      if (signal !== 'SIGKILL') life.errors.push(`the bank ended by itself: ${code}, ${signal}`);
      resolve(life);
    });
  });
}

/** Returns the stored transfers by receipt. @throws if a receipt does not match its key */
function readReceipts(db, seed) {
  const receipts = new Map();
  for (const { key, value } of db.scan({ prefix: RECEIPTS })) {
    const name = Buffer.from(key).toString();
    const transfer = readReceipt(name, Buffer.from(value).toString(), seed);
    if (transfer === undefined) throw new Error(`${name} is not the receipt that was written`);
    receipts.set(name, transfer);
  }
  return receipts;
}

/** Checks the stored data against the acknowledged transfers, and returns the receipts. @throws if they disagree */
function checkBooks(db, seed, promised) {
  const balances = [];
  const explained = [];
  for (let account = 0; account < ACCOUNTS; account++) {
    const [value, opening] = db.getMany([accountKey(account), openingKey(account)]);
    if ((value === undefined) !== (db.get(accountKey(0)) === undefined) || !value !== !opening) {
      throw new Error(`the opening of the bank is torn at account ${account}`);
    }
    if (value === undefined) continue;
    balances.push(balanceOf(value));
    explained.push(balanceOf(opening));
  }
  const receipts = readReceipts(db, seed);
  const lost = promised.filter((name) => !receipts.has(name));
  if (lost.length > 0) throw new Error(`${lost.length} acknowledged transfers are gone: ${lost[0]}`);
  if (balances.length === 0) {
    if (receipts.size > 0) throw new Error('there are receipts without a bank');
    return receipts;
  }
  const wrong = judgeBalances(balances);
  if (wrong !== undefined) throw new Error(wrong);
  for (const { from, to, amount } of receipts.values()) {
    explained[from] -= amount;
    explained[to] += amount;
  }
  for (let account = 0; account < ACCOUNTS; account++) {
    if (balances[account] === explained[account]) continue;
    const found = `${balances[account]}, its receipts come to ${explained[account]}`;
    throw new Error(`account ${account} holds ${found}`);
  }
  return receipts;
}

/** Makes the current balances the opening balances, and deletes the receipts. */
async function closeBooks(db) {
  await db.transaction((txn) => {
    for (let account = 0; account < ACCOUNTS; account++) txn.put(openingKey(account), txn.get(accountKey(account)));
    txn.deleteRange(RECEIPTS, RECEIPTS_END);
  });
}

/** Resolves with the summary. `settings`: { cycles, seed, durability, workdir, writer }. */
export async function runBank({ cycles, seed, durability, workdir: given, writer }) {
  const base = given ?? mkdtempSync(join(tmpdir(), 'nokv-bank-'));
  mkdirSync(base, { recursive: true });
  const workdir = join(base, 'bank');
  const machine = createNodeEnv({ log: { write: () => undefined } });
  const { executor } = machine;
  const lane = { run: (name, job) => executor.run(name, job), close: async () => undefined };
  const env = { ...machine, executor: lane };
  const totals = { kills: 0, acknowledged: 0, beyond: 0, conflicts: 0 };
  /** The receipts that must exist. */
  let promised = [];
  let where = '';
  let violation = null;
  try {
    for (let i = 1; i <= cycles; i++) {
      const random = randomFrom(seed, i);
      const options = rollOptions(random, durability, 0);
      where = `cycle ${i}, options ${JSON.stringify(options)}`;
      const life = await live(writer, { workdir, seed, generation: i, options }, random);
      if (life.errors.length > 0) throw new Error(`the bank reports: ${life.errors.join(' | ')}`);
      totals.kills++;
      totals.acknowledged += life.acknowledged.length;
      totals.conflicts += life.conflicts;
      promised.push(...life.acknowledged);
      const isCopy = existsSync(workdir) && random.below(2) === 0;
      const checked = isCopy ? `${workdir}.copy` : workdir;
      if (isCopy) copyWorkdir(workdir, checked);
      where += isCopy ? ', copy' : ', in place';
      const db = await openWithEnv(env, checked, rollOptions(random, durability, 0));
      const receipts = checkBooks(db, seed, promised);
      const heardOf = new Set(promised);
      for (const name of receipts.keys()) {
        if (name.startsWith(`${RECEIPTS}${i}.`) && !heardOf.has(name)) totals.beyond++;
      }
      const isFull = !isCopy && receipts.size > RECEIPTS_MAX;
      if (isFull) await closeBooks(db);
      if (isFull) checkBooks(db, seed, (promised = []));
      await db.close();
      if (isCopy) rmSync(checked, { recursive: true, force: true });
    }
  } catch (error) {
    violation = String(error?.stack ?? error);
  }
  await executor.close();
  const ok = violation === null;
  if (ok) rmSync(given === undefined ? base : workdir, { recursive: true, force: true });
  return { ok, workload: 'bank', seed, durability, ...totals, violation, where, workdir };
}

export function printBank(result) {
  const { kills, acknowledged, beyond, conflicts, seed, durability } = result;
  console.log(`bank: ${kills} kills, durability ${durability}, seed ${seed}`);
  console.log(`transfers acknowledged ${acknowledged}, found beyond ${beyond}, commits refused ${conflicts} and more`);
  if (result.ok) return;
  console.log(`VIOLATION: ${result.violation}`);
  console.log(`at ${result.where}`);
  console.log(`kept: ${result.workdir} (and what lies beside it)`);
}
