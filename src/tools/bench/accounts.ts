/**
 * Accounts in a database, or in a cluster, and money that moves between them. Every account begins with START. What has
 * been acknowledged is kept here, too: so in the end not only the sum is known, but what each account has.
 *
 *   key    start of its region, PREFIX, run, account        value    the balance as text, blanks up to the size
 */

import { asBuffer, compareArrays } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { FIRST_KEY, type UserRange } from '../../base/key-range.js';
import { type AttemptCounts, runCounted, type Transactional } from './counted-transaction.js';

/**
 * A key prefix that applications do not use. Its leading 0 byte keeps each account in the region whose start key
 * precedes the prefix.
 */
const PREFIX = '\0nokv bench transfer ';
const START = 1000;
/** The TTL of the accounts, so that the rows of a killed run expire after a day. */
const LIFE_MS = 86_400_000;
const ROWS_AT_ONCE = 10_000;
const SPACE = 0x20;

type Found = (Uint8Array | undefined)[];

/** The methods that the benchmark needs from an embedded or a cluster transaction. */
export interface MoneyTransaction {
  getMany(keys: readonly Uint8Array[]): Found | Promise<Found>;
  put(key: Uint8Array, value: Uint8Array, options: { readonly ttlMs: number }): void;
}

type RowChange =
  | {
      readonly type: 'put';
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      readonly ttlMs: number;
    }
  | { readonly type: 'del'; readonly key: Uint8Array };

/** The methods that the benchmark needs from a database or a cluster client. */
export interface MoneyDb extends Transactional<MoneyTransaction> {
  batch(operations: readonly RowChange[]): Promise<unknown>;
  view(fn: (transaction: MoneyTransaction) => Found | Promise<Found>): Found | Promise<Found>;
}

export class Accounts {
  /** The account keys, assigned to regions round robin: account i is in region i mod `regions`. */
  readonly keys: readonly Uint8Array[];
  readonly regions: number;
  readonly #db: MoneyDb;
  readonly #valueBytes: number;
  /** The expected balances, according to the acknowledged transfers. */
  readonly #balances: Float64Array;
  /** `open` has begun to write the accounts below this index. */
  #opened = 0;

  /** `run` distinguishes this run's rows from others. A region whose range cannot hold the keys gets no accounts. */
  constructor(
    db: MoneyDb,
    regions: readonly UserRange[],
    { accounts, valueBytes, run }: { accounts: number; valueBytes: number; run: string },
  ) {
    const keyIn = ({ start }: UserRange, account: number): Uint8Array =>
      Buffer.concat([start ?? FIRST_KEY, Buffer.from(`${PREFIX}${run} ${account}`)]);
    const usable = regions.filter(
      (region) => region.end === undefined || compareArrays(keyIn(region, 9), region.end) < 0,
    );
    this.#db = db;
    this.regions = usable.length;
    this.keys = Array.from({ length: accounts }, (_, i) => keyIn(usable[i % usable.length] as UserRange, i));
    this.#valueBytes = valueBytes;
    this.#balances = new Float64Array(accounts).fill(START);
  }

  /** The size of one row. */
  get rowBytes(): number {
    return (this.keys[0] as Uint8Array).length + this.#valueBytes;
  }

  async open(signal?: AbortSignal): Promise<void> {
    const value = this.#valueOf(START);
    for (this.#opened = 0; this.#opened < this.keys.length;) {
      const keys = this.keys.slice(this.#opened, (this.#opened += ROWS_AT_ONCE));
      await this.#db.batch(keys.map((key) => ({ type: 'put', key, value, ttlMs: LIFE_MS })));
      signal?.throwIfAborted();
    }
  }

  /** Deletes the accounts that `open` may have written. */
  async remove(): Promise<void> {
    for (let first = 0; first < this.#opened; first += ROWS_AT_ONCE) {
      const keys = this.keys.slice(first, first + ROWS_AT_ONCE);
      await this.#db.batch(keys.map((key) => ({ type: 'del', key })));
    }
  }

  /** An account may go below zero: so every transfer writes. @throws (rejects) as `db.transaction` */
  async transfer(from: number, to: number, amount: number, counts: AttemptCounts): Promise<void> {
    const keys = [this.keys[from] as Uint8Array, this.keys[to] as Uint8Array] as const;
    await runCounted(this.#db, counts, async (transaction) => {
      const reading = transaction.getMany(keys);
      // An embedded database returns the result synchronously.
      const found = Array.isArray(reading) ? reading : await reading;
      const put = (key: Uint8Array, balance: number): void => {
        transaction.put(key, this.#valueOf(balance), { ttlMs: LIFE_MS });
      };
      put(keys[0], this.#balanceIn(found[0], from) - amount);
      put(keys[1], this.#balanceIn(found[1], to) + amount);
    });
    this.#balances[from] = (this.#balances[from] as number) - amount;
    this.#balances[to] = (this.#balances[to] as number) + amount;
  }

  /**
   * Checks the total of all accounts in one snapshot. @throws (rejects) NokvError NOKV_UNHEALTHY if the total has
   * changed
   */
  async checkSum(): Promise<void> {
    const balances = await this.#readAll();
    const sum = balances.reduce((total, balance) => total + balance, 0);
    const expected = START * this.keys.length;
    if (sum === expected) return;
    throw lost(`all accounts have ${sum} together, not ${expected}`, { sum, expected });
  }

  /**
   * Checks every balance; no transfer may be in flight. @throws (rejects) NokvError NOKV_UNHEALTHY if one differs from
   * the expected value
   */
  async checkAll(): Promise<void> {
    const balances = await this.#readAll();
    const account = balances.findIndex((balance, i) => balance !== this.#balances[i]);
    if (account < 0) return;
    const [balance, expected] = [balances[account] as number, this.#balances[account] as number];
    const reason = `account ${account} has ${balance}, and ${expected} by what was acknowledged`;
    throw lost(reason, { account, balance, expected });
  }

  async #readAll(): Promise<number[]> {
    const found = await this.#db.view((transaction) => transaction.getMany(this.keys));
    return found.map((value, account) => this.#balanceIn(value, account));
  }

  #valueOf(balance: number): Uint8Array {
    const value = Buffer.alloc(this.#valueBytes, SPACE);
    value.write(String(balance), 'latin1');
    return value;
  }

  /** @throws NokvError NOKV_UNHEALTHY when there is none */
  #balanceIn(value: Uint8Array | undefined, account: number): number {
    if (value === undefined) throw lost(`account ${account} is not there`, { account });
    return Number(asBuffer(value).toString('latin1'));
  }
}

function lost(reason: string, details: Record<string, number>): NokvError {
  return new NokvError('NOKV_UNHEALTHY', `Money is not conserved: ${reason}`, {
    hint: 'This is a defect of the database: keep its files, and report it',
    details,
  });
}
