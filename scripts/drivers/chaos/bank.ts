/**
 * The bank. Workers transfer money between accounts in several regions, and each transfer writes a receipt. Every
 * snapshot of the accounts must show the same total, and the receipts must explain every balance.
 */

import { Ledger } from './ledger.js';
import type { Client, Db, Load, Outcome, Workload } from './load.js';
import { check, checkEqual, padded, type Random, range } from './run.js';

const ACCOUNT_PREFIX = 'bank/account/';
export const RECEIPT_PREFIX = 'bank/receipt/';
export const OPENING_BALANCE = 1000;
export const accountsOf = (count: number): string[] => range(count).map((i) => `${ACCOUNT_PREFIX}${padded(i)}`);
/** The accounts of `startBank`. They are few, so that transfers conflict. */
export const ACCOUNTS = accountsOf(16);
export const BANK_CUT = ACCOUNTS[ACCOUNTS.length / 2]!;
const TELLERS = 6;

export interface Transfer {
  readonly id: number;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

/** What one snapshot shows: the ids of the receipts, and the balances in the order of the accounts. */
export interface Books {
  readonly ids: readonly number[];
  readonly balances: readonly number[];
}

/** A state of the past has all transfers that were acknowledged before `fromMs`, and none that began after `toMs`. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

const PRESENT: Period = { fromMs: Infinity, toMs: Infinity };

/** Chooses transfers, records how they ended, and checks the books against that record. */
export class Bank {
  readonly #accounts: readonly string[];
  readonly #ledger = new Ledger('bank');
  readonly #transfers: (Transfer & { begunMs: number; acknowledgedMs: number })[] = [];

  constructor(accounts: readonly string[]) {
    this.#accounts = accounts;
  }

  get acknowledged(): number {
    return this.#transfers.filter(({ acknowledgedMs }) => acknowledgedMs < Infinity).length;
  }

  /** Makes one random transfer, which `commit` must write atomically together with its receipt. */
  async transfer(random: Random, commit: (one: Transfer) => Promise<Outcome>): Promise<Outcome> {
    const [from, to] = random.shuffled(this.#accounts) as [string, string];
    const [id, amount] = [this.#ledger.begin(), random.between(1, 50)];
    const transfer = { id, from, to, amount, begunMs: Date.now(), acknowledgedMs: Infinity };
    this.#transfers.push(transfer);
    const outcome = await commit(transfer);
    this.#ledger.end(id, outcome);
    if (outcome === 'acknowledged') transfer.acknowledgedMs = Date.now();
    return outcome;
  }

  /** Writes the opening balances into rows, and starts workers that transfer money between those rows. */
  async startTellers(load: Load, db: Db, tellers: number): Promise<void> {
    const value = String(OPENING_BALANCE);
    await load.run.retry('opening the bank', () =>
      db.batch(this.#accounts.map((key) => ({ type: 'put', key, value }))),
    );
    for (const i of range(tellers)) {
      load.spawn((random) => this.transfer(random, (one) => transferInRows(load, load.client(i), one, random)));
    }
  }

  /** Checks the books. Returns when the first transfer that they lack was acknowledged. */
  verify({ ids, balances }: Books, what: string, { fromMs, toMs } = PRESENT): number {
    const required = this.#transfers.filter(({ acknowledgedMs }) => acknowledgedMs < fromMs);
    const requiredIds = required.map(({ id }) => id);
    this.#ledger.verify(ids, requiredIds, what);
    const expected = new Map(this.#accounts.map((account) => [account, OPENING_BALANCE]));
    for (const { id, from, to, amount, begunMs } of ids.map((one) => this.#transfers[one]!)) {
      check(begunMs <= toMs, () => `${what} has transfer ${id}, which began at ${begunMs}`);
      expected.set(from, expected.get(from)! - amount).set(to, expected.get(to)! + amount);
    }
    checkEqual(balances, [...expected.values()], `${what}: the balances by the receipts`);
    const present = new Set(ids);
    const missing = this.#transfers.filter(({ id }) => !present.has(id));
    return missing.reduce((ms, { acknowledgedMs }) => Math.min(ms, acknowledgedMs), Infinity);
  }
}

function transferInRows(
  load: Load,
  client: Client,
  { id, from, to, amount }: Transfer,
  random: Random,
): Promise<Outcome> {
  const isolation = random.pick(['snapshot', 'serializable'] as const);
  return load.attempt('bank transfers', client, () =>
    client.db.transaction(
      async (txn) => {
        txn.put(from, String(Number(await txn.get(from)) - amount));
        txn.put(to, String(Number(await txn.get(to)) + amount));
        txn.put(`${RECEIPT_PREFIX}${id}`, String(id));
      },
      { isolation },
    ),
  );
}

/** Starts the tellers, and an auditor for each client. */
export async function startBank(load: Load, db: Db): Promise<Workload> {
  const bank = new Bank(ACCOUNTS);
  await bank.startTellers(load, db, TELLERS);
  for (const client of load.clients) {
    load.spawn((random) => load.attempt('bank audits', client, () => audit(client.db, random)));
  }
  return {
    verify: async (reader) =>
      bank.verify(await load.run.retry('the final scan', () => booksOf(reader)), 'the final scan'),
  };
}

async function audit(db: Db, random: Random): Promise<void> {
  const reads: Record<string, () => Promise<(string | undefined)[]>> = {
    getMany: () => db.getMany(ACCOUNTS),
    scan: async () => (await db.scan({ prefix: ACCOUNT_PREFIX }).take(100)).map(({ value }) => value),
    view: () =>
      db.view(async (txn) => [...(await txn.getMany(ACCOUNTS.slice(0, 5))), ...(await txn.getMany(ACCOUNTS.slice(5)))]),
    'scan in a view': () =>
      db.view(async (txn) => (await txn.scan({ prefix: ACCOUNT_PREFIX }).take(100)).map(({ value }) => value)),
  };
  const [name, read] = random.pick(Object.entries(reads));
  const balances = await read();
  const total = balances.reduce((sum, balance) => sum + Number(balance), 0);
  check(
    total === ACCOUNTS.length * OPENING_BALANCE,
    () => `bank: ${name} shows a total of ${total}: ${balances.join(' ')}`,
  );
}

async function booksOf(db: Db): Promise<Books> {
  const [ids, balances]: [number[], number[]] = [[], []];
  for await (const { key, value } of db.scan({ prefix: 'bank/' })) {
    (key.startsWith(ACCOUNT_PREFIX) ? balances : ids).push(Number(value));
  }
  return { ids, balances };
}
