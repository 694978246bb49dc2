/**
 * A writer of the scenario `indexes`. It declares no index, like a program of an older version, so it learns of each
 * new one only from the stored definition. It starts several calls at once, which then share a commit.
 */

import type { Env } from '../../../../base/env.js';
import { hasCode, type NokvError } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import { pick } from '../../pick.js';
import { isExpected, retryOn } from '../../retry.js';
import type { SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import { type Reader, readerOf } from './audit.js';
import type { CallHistory } from './call-history.js';
import { EMAIL, ENCODINGS, isStale, type Program, SHARED_KEYS, type User } from './schema.js';

export const TTL_MS_MAX = 1500;
const MODIFIED_KEYS = 3;
const CALLS_MAX = 5;
const THINK_MS_MAX = 300;
/** These calls also add 1 to a plain counter. */
const COUNTED = ['transaction', 'savepoints', 'mixed'] as const;
const KINDS = ['put', 'put', 'put', 'del', 'insert', 'own', 'batch', 'modify', ...COUNTED] as const;

const { attempt } = retryOn((error) => isExpected(error) || isStale(error), 50);

export class CollectionWriter {
  readonly #run: SimRun;
  readonly #env: Env;
  readonly #program: Program;
  readonly #history: CallHistory;
  readonly #random: Prng;
  readonly #byEmail: Reader;
  /** Only this writer uses this key, and the address with the same text. */
  readonly #ownKey: string;
  /** The last acknowledged write of `#ownKey`, or -1. */
  #ownCall = -1;

  constructor(run: SimRun, env: Env, program: Program, history: CallHistory, name: string) {
    this.#run = run;
    this.#env = env;
    this.#program = program;
    this.#history = history;
    this.#random = run.world.random(name);
    this.#byEmail = readerOf(program.users, EMAIL);
    this.#ownKey = `${pick(this.#random, ...SHARED_KEYS)}/${name}`;
  }

  /** Makes some calls without awaiting each, and then looks up the writer's own row. @throws Violation */
  async step(): Promise<void> {
    const length = 1 + this.#random.below(CALLS_MAX);
    await Promise.all(Array.from({ length }, () => this.#call()));
    await attempt(this.#env, () => this.#lookUpOwnRow());
  }

  async #call(): Promise<void> {
    const kind = pick(this.#random, ...KINDS);
    const call = this.#history.begin(COUNTED.some((one) => one === kind));
    const { counts } = this.#run;
    try {
      await this.#write(kind, call);
    } catch (error) {
      const isDuplicate = hasCode(error, 'NOKV_DUPLICATE');
      if (!isExpected(error) && !isDuplicate) throw error;
      const { outcome, details } = error as NokvError;
      // No other call writes these rows or claims, so such a refusal means that the call has met its own effect.
      if ((kind === 'insert' || kind === 'own') && (isDuplicate || details.reason === 'condition')) {
        throw new Violation('outcomes', `call ${call} is refused: ${String(error)}`);
      }
      if (isDuplicate) counts.duplicates++;
      return this.#history.settle(call, counts.tally(outcome));
    }
    this.#history.settle(call, counts.tally('done'));
    if (kind === 'own') this.#ownCall = Math.max(this.#ownCall, call);
  }

  #write(kind: (typeof KINDS)[number], call: number): Promise<void> {
    const { users } = this.#program;
    const random = this.#random;
    const [a, b] = [pick(random, ...SHARED_KEYS), pick(random, ...SHARED_KEYS)];
    const ttlMs = 1 + random.below(TTL_MS_MAX);
    const expiry = pick<object>(random, {}, {}, { ttlMs }, { keepExpiry: true });
    switch (kind) {
      case 'put':
        return users.put(a, this.#user(call), expiry);
      case 'del':
        // This range has the inserted rows, whose keys continue with digits, but no writer's own row.
        if (random.chance(1, 3)) return users.deleteRange(a, `${a}/:`);
        return random.chance(1, 8) ? users.clear({ gte: a, lte: a }) : users.del(a);
      case 'insert':
        return users.put(`${a}/${call}`, { call, email: `i${call}` }, { ifAbsent: true, ttlMs });
      case 'own':
        return users.put(this.#ownKey, { call, email: this.#ownKey });
      case 'batch':
        return users.batch([
          { type: 'put', key: a, value: this.#user(call), ...expiry },
          { type: 'put', key: b, value: this.#user(call) },
        ]);
      case 'modify':
        return this.#modify(call, random.chance(1, 4) ? { ttlMs } : {});
      case 'transaction':
        return this.#transact(a, this.#user(call), expiry);
      case 'savepoints':
        return this.#transactWithSavepoint(a, b, call, expiry);
      case 'mixed':
        return this.#program.client.collection('counters', ENCODINGS).batch([
          { type: 'put', in: users, key: a, value: this.#user(call), ...expiry },
          { type: 'add', key: 'transactions', value: 1 },
          { type: 'del', in: users, key: b },
        ]);
    }
  }

  /**
   * Runs a transaction of the client under snapshot isolation. The write that it undoes counts as a call with the
   * outcome `none`.
   */
  #transactWithSavepoint(a: string, b: string, call: number, expiry: object): Promise<void> {
    const { client, users } = this.#program;
    const undone = this.#history.begin(false);
    this.#history.settle(undone, 'none');
    return client.collection('counters', ENCODINGS).transaction(
      async (transaction) => {
        const rows = transaction.in(users);
        rows.put(a, this.#user(call), expiry);
        if (this.#random.chance(1, 2)) await rows.get(a);
        const savepoint = transaction.savepoint();
        rows.put(b, this.#user(undone));
        try {
          await rows.get(b);
        } catch (error) {
          if (!hasCode(error, 'NOKV_DUPLICATE')) throw error;
        }
        await this.#env.clock.sleep(this.#random.below(THINK_MS_MAX));
        transaction.rollbackTo(savepoint);
        rows.put(a, this.#user(call), { keepExpiry: true });
        transaction.add('transactions', 1);
      },
      { isolation: 'snapshot' },
    );
  }

  /** The calls use few keys and pause, so that they overlap. */
  async #modify(call: number, expiry: object): Promise<void> {
    const key = pick(this.#random, ...SHARED_KEYS.slice(0, MODIFIED_KEYS));
    let replaced = -1;
    const change = async (user: User): Promise<User> => {
      replaced = user.call;
      await this.#env.clock.sleep(this.#random.below(THINK_MS_MAX));
      return { ...user, ...this.#user(call) };
    };
    const row = await this.#program.users.modify(key, change, expiry);
    if (row !== undefined) this.#history.replace(key, replaced);
  }

  /** The pause gives other programs the time to create or rebuild an index that this transaction has not seen. */
  #transact(key: string, user: User, expiry: object): Promise<void> {
    const { client, users } = this.#program;
    return users.transaction(async (transaction) => {
      transaction.put(key, user, expiry);
      transaction.in(client.collection('counters', ENCODINGS)).add('transactions', 1);
      await transaction.get(key);
      await this.#env.clock.sleep(this.#random.below(THINK_MS_MAX));
    });
  }

  /** Addresses collide often. Handles and aliases collide seldom, so that most backfills of their indexes succeed. */
  #user(call: number): User {
    const random = this.#random;
    const words = (choices: number): string[] =>
      Array.from({ length: random.below(4) }, () => `${pick(random, 'w', 'W')}${random.below(choices)}`);
    return {
      call,
      ...(random.chance(3, 4) && { email: `e${random.below(20)}` }),
      ...(random.chance(1, 2) && { handle: `h${random.below(80)}` }),
      ...(random.chance(3, 4) && { city: `c${random.below(3)}` }),
      ...(random.chance(3, 4) && { tags: words(4) }),
      ...(random.chance(1, 3) && { aliases: words(100) }),
      age: String(random.below(4)),
    };
  }

  /** The row must be that of the last acknowledged write, unless a write with an unknown outcome has replaced it. */
  async #lookUpOwnRow(): Promise<void> {
    const call = (await this.#byEmail.get([this.#ownKey]))?.value.call ?? -1;
    if (call === this.#ownCall || this.#history.outcomeOf(call) === 'unknown') return;
    const what = `a lookup of ${this.#ownKey} shows call ${call} after call ${this.#ownCall}`;
    throw new Violation('indexes', what);
  }
}
