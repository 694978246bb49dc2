/**
 * The bank workload: clients transfer money between accounts, and every snapshot of all accounts must show the same
 * total.
 */

import type { Prng } from '../../../base/prng.js';
import type { ClusterClient, ClusterTransaction } from '../../../library/client/index.js';
import type { Counts } from '../counts.js';
import { pick } from '../pick.js';
import { isExpected, type Pace, persist } from '../retry.js';
import { Violation } from '../violation.js';
import { ACCOUNTS } from './keys.js';
import { decodeValue, encodeValue, type FoundRows, scanRows } from './values.js';

/** The initial balance of each account. */
export const AMOUNT = 100;
const PAST_MS = 3000;

/** The ways to read all accounts. Each must return a consistent snapshot. */
const READS = ['one by one', 'together', 'scan', 'view of a scan', 'of the past'] as const;
type Read = (typeof READS)[number];

export interface BankHost extends Pace {
  readonly counts: Counts;
  readonly random: Prng;
  /** Called when a commit begins. */
  readonly onCommit: () => void;
  /** Called after each successful check of the total. */
  readonly onAudit?: () => void;
}

export class Bank {
  readonly #db: ClusterClient;
  readonly #isSplit: boolean;
  readonly #accounts: readonly string[];

  /** `isSplit` is true if the accounts lie in several regions. An account without money then has no row. */
  constructor(db: ClusterClient, isSplit: boolean, accounts = ACCOUNTS) {
    this.#db = db;
    this.#isSplit = isSplit;
    this.#accounts = accounts;
  }

  /**
   * Funds the accounts unless they are funded already, and retries until that succeeds. Returns false if the workload
   * ends first.
   */
  open(pace: Pace): Promise<boolean> {
    const fund = async (txn: ClusterTransaction): Promise<void> => {
      for (const account of this.#accounts) if (await txn.has(account)) return;
      for (const account of this.#accounts) this.#set(txn, account, AMOUNT);
    };
    return persist(pace, () => tried(() => this.#db.transaction(fund)));
  }

  /** Transfers money and checks the total until the workload is over. @throws Violation */
  async run({ random, counts, sleep, isOver, onCommit, onAudit }: BankHost): Promise<void> {
    while (!isOver()) {
      const accounts = pickAccounts(random, this.#accounts);
      if (random.chance(1, 3)) {
        if (await this.check(this.#isSplit ? pick(random, ...READS) : undefined)) onAudit?.();
      } else if (await tried(() => this.#transfer(accounts, random.below(50), onCommit))) {
        counts.transfers++;
      }
      await sleep(random.below(40));
    }
  }

  /** Checks the total. Returns false if the read failed. @throws Violation */
  check(read?: Read): Promise<boolean> {
    return tried(async () => {
      const amounts = await this.#amounts(read);
      const sum = amounts.reduce((total, amount) => total + amount, 0);
      const isBeforeOpening = read === 'of the past' && sum === 0;
      if (sum === this.#accounts.length * AMOUNT || isBeforeOpening) return;
      const how = read === undefined ? '' : `, ${read}`;
      throw new Violation('transactions', `accounts have ${amounts.join(' + ')} = ${sum}${how}`);
    });
  }

  /** Transfers `amount`, or the whole balance if that is less. */
  #transfer([from, to]: Pair, amount: number, onCommit: () => void): Promise<void> {
    return this.#db.transaction(async (txn) => {
      const [has = 0, had = 0] = (await txn.getMany([from, to])).map(this.#amountIn);
      const moved = Math.min(has, amount);
      this.#set(txn, from, has - moved);
      this.#set(txn, to, had + moved);
      onCommit();
    });
  }

  async #amounts(read: Read | undefined): Promise<readonly number[]> {
    const [db, accounts] = [this.#db, this.#accounts];
    const range = { gte: accounts[0] ?? '', lte: accounts.at(-1) ?? '' };
    const amountsIn = (rows: FoundRows): number[] => accounts.map((account) => Number(rows.get(account) ?? 0));
    if (read === 'together') return (await db.getMany(accounts)).map(this.#amountIn);
    if (read === 'of the past') return (await db.getMany(accounts, { staleMs: PAST_MS })).map(this.#amountIn);
    if (read === 'scan') return amountsIn(await scanRows(db.scan(range)));
    return db.view(async (txn) => {
      if (read === 'view of a scan') return amountsIn(await scanRows(txn.scan(range)));
      // Separate reads must still come from one snapshot.
      const amounts: number[] = [];
      for (const account of accounts) amounts.push(this.#amountIn(await txn.get(account)));
      return amounts;
    });
  }

  readonly #amountIn = (value: Uint8Array | undefined): number =>
    Number(decodeValue(value) ?? (this.#isSplit ? 0 : Number.NaN));

  #set(txn: ClusterTransaction, account: string, amount: number): void {
    if (this.#isSplit && amount === 0) txn.del(account);
    else txn.put(account, encodeValue(String(amount)));
  }
}

/** The accounts that a transfer debits and credits. */
type Pair = readonly [from: string, to: string];

export function pickAccounts(random: Prng, accounts = ACCOUNTS): Pair {
  const from = random.below(accounts.length);
  const to = (from + 1 + random.below(accounts.length - 1)) % accounts.length;
  return [accounts[from] as string, accounts[to] as string];
}

/**
 * The transfer of the scenarios that audit their own rows. It allows overdrafts and deletes no row. Returns the earlier
 * balances.
 */
export async function moveMoney(
  txn: ClusterTransaction,
  [from, to]: Pair,
  amount: number,
): Promise<readonly [number, number]> {
  const values = await txn.getMany([from, to]);
  const [had = 0, has = 0] = values.map((value) => Number(decodeValue(value) ?? 0));
  txn.put(from, encodeValue(String(had - amount)));
  txn.put(to, encodeValue(String(has + amount)));
  return [had, has];
}

/** Returns false if `work` was rejected or its outcome is unknown. Both are allowed. */
async function tried(work: () => Promise<unknown>): Promise<boolean> {
  try {
    await work();
    return true;
  } catch (error) {
    if (isExpected(error)) return false;
    throw error;
  }
}
