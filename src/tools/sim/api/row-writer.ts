/**
 * Every kind of write that the client has, on the shared rows. Each is recorded in their history, and often read back
 * at once.
 */

import { ConflictError, NokvError } from '../../../base/errors.js';
import type { ClusterBatchInput, ClusterClient, ClusterTransaction } from '../../../library/client/index.js';
import { isTooMuchToClear } from '../../../library/client/range-deletes.js';
import type { Value } from '../check/register.js';
import type { Observed, RowWrite } from '../check/row-history.js';
import type { Outcome } from '../counts.js';
import { pick, pickSome } from '../pick.js';
import type { Actor } from '../run.js';
import { Violation } from '../violation.js';
import { ROWS } from '../workloads/keys.js';
import { conditionOn, decodeValue, encodeValue } from '../workloads/values.js';
import type { ApiRun } from './api-run.js';
import { boundsOf, type RowReader, type Seen } from './row-reader.js';

type Rows = ReadonlyMap<string, Value>;

/** One run of the body of a transaction that has reached its commit. */
interface Attempt {
  readonly write: RowWrite;
  readonly seen: Seen;
}

export class WorkloadRowWriter {
  readonly #api: ApiRun;
  readonly #actor: Actor;
  readonly #db: ClusterClient;
  readonly #reader: RowReader;
  #values = 0;

  constructor(api: ApiRun, actor: Actor, db: ClusterClient, reader: RowReader) {
    this.#api = api;
    this.#actor = actor;
    this.#db = db;
    this.#reader = reader;
  }

  /** Makes one random write. @throws Violation */
  async any(): Promise<void> {
    const { random } = this.#actor;
    const choice = random.below(40);
    if (choice < 2) await this.#deleteRange();
    else if (choice < 16) await this.#writeAndRead(2 + random.below(3));
    else if (choice < 20) await this.#writeAndRead(1);
    else if (choice < 26) await this.#writeIfKnown();
    else if (choice < 35) await this.#transact();
    else if (choice < 36) await this.#clear();
    else if (choice < 38) await this.#takeLease();
    else await this.#outliveRow();
  }

  /** Sends a put, a delete or a batch with the values that `expected` has as conditions. @throws Violation */
  async write(rows: Rows, expected: Rows = new Map(), ttlMs?: number): Promise<Outcome> {
    const history = this.#api.rows;
    const name = `${this.#actor.name} ${expected.size > 0 ? 'conditional ' : ''}write`;
    const write = history.begin(name, rows, ttlMs);
    const span = () => ({ from: write.begin, to: history.now() });
    const outcome = await this.#api.attempt(async () => {
      try {
        await this.#send(rows, expected, ttlMs);
      } catch (error) {
        // For a write without reads, a conflict can only mean that a condition is false.
        if (error instanceof ConflictError && error.outcome === 'none') {
          history.refused(`${name} (${error.message})`, span(), expected);
        }
        throw error;
      }
    });
    if (outcome === 'done') {
      history.read(name, span(), expected);
      history.replaced(write, expected);
      for (const [key, value] of rows) this.#reader.known.set(key, value);
    }
    history.end(write, outcome);
    return outcome;
  }

  #send(rows: Rows, expected: Rows, ttlMs: number | undefined): Promise<void> {
    const operations = [...rows].map(([key, value]): ClusterBatchInput => {
      const condition = expected.has(key) ? conditionOn(expected.get(key)) : {};
      if (value === undefined) return { type: 'del', key, ...condition };
      const expiry = ttlMs === undefined ? {} : { ttlMs };
      return { type: 'put', key, value: encodeValue(value), ...condition, ...expiry };
    });
    const [only] = operations;
    if (only === undefined || operations.length > 1) return this.#db.batch(operations);
    if (only.type === 'del') {
      const { type: _, key, ...options } = only;
      return this.#db.del(key, options);
    }
    const { type: _, key, value, ...options } = only;
    return this.#db.put(key, value, options);
  }

  /** A value that no other write has. */
  newValue(): string {
    return `${this.#actor.name}.${++this.#values}`;
  }

  #drawRows(count: number): Rows {
    const { random } = this.#actor;
    const keys = pickSome(random, ROWS, count);
    return new Map(keys.map((key) => [key, random.chance(1, 8) ? undefined : this.newValue()]));
  }

  /** A batch is acknowledged while its secondary rows are still locked. The read that follows must show them. */
  async #writeAndRead(count: number): Promise<void> {
    const rows = this.#drawRows(count);
    if ((await this.write(rows)) !== 'done') return;
    const keys = [...rows.keys()];
    const scans = keys.slice(1).map((key) => this.#reader.onLastPage(key));
    await Promise.all([...scans, this.#reader.inSteps(keys.at(-1) ?? '')]);
  }

  async #writeIfKnown(): Promise<void> {
    const { random } = this.#actor;
    const rows = this.#drawRows(1 + random.below(3));
    const keys = [...rows.keys()];
    for (const key of keys) {
      if (random.chance(3, 4)) await this.#api.attempt(() => this.#reader.read('get', key));
    }
    await this.write(rows, new Map(keys.map((key) => [key, this.#reader.known.get(key)])));
  }

  /** Takes a row with a TTL if it is absent, and competes for it again before and after the TTL has passed. */
  async #takeLease(): Promise<void> {
    const { random, env } = this.#actor;
    const key = pick(random, ...ROWS);
    const ttlMs = pick(random, 300, 1000, 5000);
    await this.write(new Map([[key, undefined]]));
    for (let i = 0; i < 3; i++) {
      await this.write(new Map([[key, this.newValue()]]), new Map([[key, undefined]]), ttlMs);
      await env.clock.sleep(random.below(300));
    }
  }

  /** Lets a row expire while no client writes, so that the last entry of its region is older than the expiry. */
  async #outliveRow(): Promise<void> {
    const { random, env } = this.#actor;
    const key = pick(random, ...ROWS);
    const ttlMs = 100 + random.below(100);
    if ((await this.write(new Map([[key, this.newValue()]]), undefined, ttlMs)) !== 'done') return;
    const waitMs = ttlMs + 250;
    this.#api.lull(waitMs + 100);
    await env.clock.sleep(waitMs);
    await Promise.all([1, 2, 3].map(() => this.#reader.inSteps(key)));
  }

  /** Rows that are written during a clear may stay or go, so the history gets one delete for each row. */
  async #clear(): Promise<void> {
    const { random, name } = this.#actor;
    const history = this.#api.rows;
    const first = random.below(ROWS.length);
    const keys = ROWS.slice(first, first + 2 + random.below(5));
    const writes = keys.map((key) => history.begin(`${name} clear`, new Map([[key, undefined]])));
    const outcome = await this.#api.attempt(() => this.#db.clear(boundsOf(keys)));
    for (const write of writes) history.end(write, outcome);
    await this.#reader.inSteps(pick(random, ...keys));
  }

  /** A range delete is atomic, so the history gets one write of all its rows. */
  async #deleteRange(): Promise<void> {
    const { random, name } = this.#actor;
    const history = this.#api.rows;
    const first = random.below(ROWS.length);
    const keys = ROWS.slice(first, first + 2 + random.below(4));
    const rows = new Map(keys.map((key) => [key, undefined]));
    const write = history.begin(`${name} range delete`, rows);
    let refusal: Outcome | undefined;
    const outcome = await this.#api.attempt(() =>
      this.#sendRangeDelete(keys).catch((error: unknown) => {
        if (!isTooMuchToClear(error)) throw error;
        refusal = 'none';
      }),
    );
    history.end(write, refusal ?? outcome);
    await this.#reader.inSteps(pick(random, ...keys));
  }

  async #sendRangeDelete(keys: readonly string[]): Promise<void> {
    const bounds = boundsOf(keys);
    const [start, end] = [bounds.gte, `${bounds.lte}\0`];
    const form = pick(this.#actor.random, 'call', 'deleteRange', 'clear');
    if (form === 'call') {
      await Promise.all([this.#db.deleteRange(start, end), this.#db.sync()]);
      return;
    }
    await this.#db.update((txn) => {
      if (form === 'clear') txn.clear(bounds);
      else txn.deleteRange(start, end);
    });
  }

  async #transact(): Promise<void> {
    const { random, name } = this.#actor;
    const history = this.#api.rows;
    const isolation = pick(random, 'snapshot', 'serializable');
    let attempt: Attempt | undefined;
    let hasCalledOnCommit = false;
    let failure: unknown;
    const body = async (txn: ClusterTransaction): Promise<void> => {
      if (failure instanceof NokvError && failure.outcome === 'unknown') {
        const text = `a transaction of ${name} ran again after the outcome "unknown": ${failure.message}`;
        throw new Violation('outcomes', text);
      }
      if (attempt !== undefined) history.end(attempt.write, 'none');
      attempt = undefined;
      txn.onCommit(() => (hasCalledOnCommit = true));
      txn.onRollback(({ error }) => (failure = error));
      attempt = await this.#readAndWrite(txn, `${name} ${isolation} transaction`);
    };
    const outcome = await this.#api.attempt(() => this.#run(body, isolation));
    if (hasCalledOnCommit !== (outcome === 'done')) {
      throw new Violation('outcomes', `onCommit of ${name} contradicts the outcome "${outcome}"`);
    }
    if (attempt === undefined) return;
    const { write, seen } = attempt;
    if (outcome === 'done') {
      // The commit has validated these rows. Expiry is no conflict, so the check leaves out the rows that can have
      // expired.
      const isValidated = ([key, value]: readonly [string, unknown]): boolean =>
        (isolation === 'serializable' || write.rows.has(key)) &&
        typeof value === 'string' &&
        history.writeOf(name, key, value).ttl === Infinity;
      const validated: Observed = new Map([...seen].filter(isValidated));
      history.read(`commit of ${write.name}`, { from: write.begin, to: history.now() }, validated);
      history.replaced(write, seen);
    }
    history.end(write, outcome);
  }

  async #run(body: (txn: ClusterTransaction) => Promise<void>, isolation: 'snapshot' | 'serializable'): Promise<void> {
    const form = pick(this.#actor.random, 'transaction', 'update', 'begin');
    if (form !== 'begin') return this.#db[form](body, { isolation });
    const txn = this.#db.begin({ isolation });
    try {
      await body(txn);
      await txn.commit();
    } finally {
      txn.rollback();
    }
  }

  async #readAndWrite(txn: ClusterTransaction, name: string): Promise<Attempt> {
    const { random } = this.#actor;
    const history = this.#api.rows;
    const rows = this.#drawRows(1 + random.below(3));
    const [first = ''] = rows.keys();
    const from = history.now();
    const seen = await this.#reader.inTransaction(txn, first);
    history.read(name, { from, to: history.now() }, seen);
    for (const [key, value] of rows) {
      if (value === undefined) txn.del(key);
      else txn.put(key, encodeValue(value));
    }
    // The history does not know this value, so any read of it fails the seed.
    const savepoint = txn.savepoint();
    txn.put(pick(random, ...ROWS), encodeValue('rolled-back'));
    txn.rollbackTo(savepoint);
    if (decodeValue(await txn.get(first)) !== rows.get(first)) {
      throw new Violation('transactions', `${name} does not read its own write of ${first}`);
    }
    return { write: history.begin(name, rows), seen };
  }
}
