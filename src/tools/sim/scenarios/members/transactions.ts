/**
 * The workloads with transactions: a bank with a hot account, recorded transactions that must be serializable, and
 * locks.
 */

import type { NokvError } from '../../../../base/errors.js';
import type { Snapshot } from '../../../../engine/read-state/snapshot.js';
import type { Db, Transaction } from '../../../../library/types/embedded.js';
import { type RecordedTransaction, TransactionHistory } from '../../check/transaction-history.js';
import type { WrittenRow } from '../../nodes/workdir.js';
import { pick, pickSome } from '../../pick.js';
import { Violation } from '../../violation.js';
import { pickAccounts } from '../../workloads/bank.js';
import { decodeValue, encodeValue } from '../../workloads/values.js';
import { FencingHistory } from '../locks/fencing-history.js';
import { call, numberOf, textOf, type User, type Workload } from './user.js';

const ACCOUNTS = ['a', 'b', 'c', 'd', 'e'].map((name) => `bank/${name}`);
const FEES = 'bank/fees';
const SNAPSHOT_MS_MAX = 1500;
const ROWS = 5;
const LOCK_TTL_MS = 1000;

/** A transaction with retries fails only after a fault. */
const isExcused = ({ code }: NokvError, isDisturbed: boolean): boolean =>
  isDisturbed && (code === 'NOKV_CONFLICT' || code === 'NOKV_TIMEOUT');

/**
 * Every transfer pays a fee to one account, so all of them conflict. The balances sum to 0, also after any power loss.
 */
export class MemberBank implements Workload {
  async step(user: User): Promise<void> {
    const { db, random, clock } = user;
    if (random.chance(1, 15)) return this.#holdSnapshot(user);
    const [from, to] = pickAccounts(random, ACCOUNTS);
    const amount = 1 + random.below(50);
    const changes = new Map([
      [from, -amount - 1],
      [to, amount],
      [FEES, 1],
    ]);
    const waitMs = pick(random, 0, 0, 0, 3);
    const transfer = async (txn: Transaction): Promise<void> => {
      for (const [key, change] of changes) {
        txn.put(key, encodeValue(String(Number(decodeValue(txn.get(key)) ?? 0) + change)));
      }
      if (waitMs > 0) await clock.sleep(waitMs);
    };
    const { outcome } = await call(user, () => db.transaction(transfer), isExcused);
    if (outcome === 'done') user.counts.transfers++;
  }

  look({ db }: User): void {
    balancesIn(db);
  }

  audit(db: Db): void {
    balancesIn(db);
  }

  /** The snapshot outlasts compactions and takeovers, which do not know of it. */
  async #holdSnapshot(user: User): Promise<void> {
    const { db, random, clock } = user;
    const snapshot = db.snapshot();
    const before = balancesIn(db, snapshot);
    await clock.sleep(random.below(SNAPSHOT_MS_MAX));
    if (random.chance(1, 4)) await call(user, () => db.compact());
    const after = balancesIn(db, snapshot);
    snapshot.close();
    if (before !== after) throw new Violation('transactions', `a snapshot shows ${before}, and later ${after}`);
  }
}

/** @throws Violation unless the balances sum to 0 */
function balancesIn(db: Pick<Db, 'scan'>, snapshot?: Snapshot): string {
  const rows = db.scan({ prefix: 'bank/', ...(snapshot && { snapshot }) });
  const balances = Array.from(rows, ({ value }) => Number(decodeValue(value)));
  const text = balances.join(' + ');
  if (balances.reduce((sum, balance) => sum + balance, 0) === 0) return text;
  throw new Violation('transactions', `the accounts have ${text}`);
}

/**
 * Each attempt also writes a row of its own. That row shows whether the attempt has committed, and its version gives
 * the commit order.
 */
export class Recorded implements Workload {
  readonly #prefix: string;
  readonly #keys: readonly string[];
  readonly #history = new TransactionHistory();
  /** The rows that each attempt has written, by the key of its own row. */
  readonly #written = new Map<string, ReadonlyMap<string, string>>();
  /** The own rows of the attempts whose commit was acknowledged. */
  readonly #acknowledged: string[] = [];

  constructor(prefix: string) {
    this.#prefix = prefix;
    this.#keys = Array.from({ length: ROWS }, (_, i) => `${prefix}row/${i}`);
  }

  async step(user: User): Promise<void> {
    const { db, random, clock, name } = user;
    const [reads, writes] = [pickSome(random, this.#keys, 2), pickSome(random, this.#keys, 2)];
    const [scans, waitMs] = [random.chance(1, 4), pick(random, 0, 0, 5)];
    let latest: RecordedTransaction | undefined;
    const attempt = async (txn: Transaction): Promise<void> => {
      latest?.over('none');
      const recorded = (latest = this.#history.begin(name));
      if (scans) this.#scan(txn, recorded);
      else for (const key of reads) recorded.read(key, textOf(txn.get(key)));
      if (waitMs > 0) await clock.sleep(waitMs);
      const own = this.#ownKeyOf(recorded);
      const rows = new Map([own, ...writes].map((key) => [key, recorded.write(key)]));
      this.#written.set(own, rows);
      for (const [key, value] of rows) txn.put(key, value);
    };
    const retries = pick(random, 0, 10);
    const { outcome } = await call(
      user,
      () => db.transaction(attempt, { retries, isolation: 'serializable' }),
      (error, isDisturbed) => isExcused(error, isDisturbed || retries === 0),
    );
    latest?.over(outcome === 'unknown' ? 'open' : outcome);
    if (outcome !== 'done') return;
    this.#acknowledged.push(this.#ownKeyOf(latest as RecordedTransaction));
    user.counts.transactions++;
  }

  #ownKeyOf({ id }: RecordedTransaction): string {
    return `${this.#prefix}attempt/${id}`;
  }

  auditSurvivors(db: Db): void {
    const lost = this.#acknowledged.find((own) => !db.has(own));
    if (lost !== undefined) throw new Violation('transactions', `a power loss takes the acknowledged ${lost}`);
  }

  look({ db, name }: Pick<User, 'name'> & { db: Pick<Db, 'scan'> }): void {
    const recorded = this.#history.begin(name);
    this.#scan(db, recorded);
    recorded.over('done');
  }

  audit(db: Db): void {
    this.look({ db, name: 'the audit' });
    const versions: WrittenRow[] = [];
    for (const [own, rows] of this.#written) {
      const version = db.getEntry(own)?.version;
      if (version === undefined) continue;
      for (const [key, value] of rows) versions.push({ key, version, value });
    }
    this.#history.check(versions, true);
  }

  #scan(source: Pick<Db, 'scan'> | Transaction, recorded: RecordedTransaction): void {
    const [gte, lt] = [`${this.#prefix}row/`, `${this.#prefix}row0`];
    const rows = new Map<string, string>();
    for (const { key, value } of source.scan({ gte, lt })) rows.set(String(textOf(key)), String(textOf(value)));
    recorded.readRange(gte, lt, rows);
  }
}

export class Locks implements Workload {
  readonly #name: string;
  /** The rows that the lock guards, by slot. */
  readonly #keys: readonly string[];
  readonly #history: FencingHistory;

  constructor(prefix: string, slots: number) {
    this.#name = `${prefix}lock`;
    this.#keys = Array.from({ length: slots }, (_, i) => `${prefix}guarded/${i}`);
    this.#history = new FencingHistory(this.#name, true);
  }

  async step(user: User): Promise<void> {
    const { db, random, clock, slot, counts } = user;
    const history = this.#history;
    const highestBefore = history.highestToken;
    const way = random.chance(1, 3) ? 'lock' : 'tryLock';
    const isLost = (error: NokvError, isDisturbed: boolean): boolean =>
      isExcused(error, isDisturbed) || (isDisturbed && error.code === 'NOKV_LOCK_LOST');
    const taken = await call(user, () => db[way](this.#name, { ttlMs: LOCK_TTL_MS }), isLost);
    const lock = taken.outcome === 'done' ? taken.value : undefined;
    if (lock === undefined) return;
    history.acquired(lock, highestBefore);
    counts.locks++;
    history.read(lock.token, db.getMany(this.#keys).map(numberOf));
    const write = async (txn: Transaction): Promise<number> => {
      const id = history.beginWrite(lock.token, slot);
      txn.put(this.#keys[slot] as string, String(id));
      // Some holders outlast their first lease.
      await clock.sleep(random.chance(1, 30) ? 1.2 * LOCK_TTL_MS : random.below(10));
      return id;
    };
    const written = await call(user, () => lock.transaction(write), isLost);
    if (written.outcome === 'done') history.committed(written.value);
    if (!lock.isHeld) counts.lostLocks++;
    await call(user, () => lock.unlock(), isLost);
  }

  audit(): void {
    this.#history.check();
  }
}
