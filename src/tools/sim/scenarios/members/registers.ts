/**
 * The workloads on single rows: registers that all members share, and writes that one member makes without awaiting
 * them.
 */

import type { Db } from '../../../../library/types/embedded.js';
import { History } from '../../check/history.js';
import type { Value } from '../../check/register.js';
import type { Counts } from '../../counts.js';
import { pick } from '../../pick.js';
import { Violation } from '../../violation.js';
import { conditionOn, decodeValue, encodeValue, writeValue } from '../../workloads/values.js';
import { call, isRefusal, type Result, type User, type Workload } from './user.js';

const KEYS = 4;
const PIPELINE_MAX = 8;

export class MemberRegisters implements Workload {
  readonly #keys: readonly string[];
  readonly #counts: Counts;
  readonly #history = new History();
  #values = 0;

  constructor(prefix: string, counts: Counts) {
    this.#keys = Array.from({ length: KEYS }, (_, i) => `${prefix}register/${i}`);
    this.#counts = counts;
  }

  async step(user: User): Promise<void> {
    const { db, random, name } = user;
    const key = pick(random, ...this.#keys);
    const expected = this.#read(name, db, key);
    const value = `v${++this.#values}`;
    if (random.chance(1, 2)) {
      const set = { kind: 'set', value: random.chance(1, 8) ? undefined : value } as const;
      const open = this.#history.begin(name, key, set);
      const { outcome } = await call(user, () => writeValue(db.engine, key, set.value));
      if (outcome === 'done') open.done(set);
      else if (outcome === 'none') open.dropped();
      return;
    }
    const swap = { kind: 'swap', expected, value, isDone: undefined } as const;
    const open = this.#history.begin(name, key, swap);
    const put = (): Promise<void> => db.put(key, encodeValue(value), conditionOn(expected));
    const result = await call(user, put, isRefusal);
    if (result.outcome === 'done') open.done({ ...swap, isDone: true });
    else if (result.error.code === 'NOKV_CONFLICT') open.done({ ...swap, isDone: false });
    else if (result.outcome === 'none') open.dropped();
  }

  look({ name, db, random }: User): void {
    this.#read(name, db, pick(random, ...this.#keys));
  }

  audit(db: Db): void {
    for (const key of this.#keys) this.#read('the audit', db, key);
    this.#counts.undecided += this.#history.check();
  }

  #read(name: string, db: Pick<Db, 'get'>, key: string): Value {
    const found = decodeValue(db.get(key));
    this.#history.begin(name, key, { kind: 'get', found }).done({ kind: 'get', found });
    return found;
  }
}

/** The condition of a write names the value of an earlier or a later write of its pipeline. */
type PipedWrite = { readonly kind: 'add' } | { readonly kind: 'put'; readonly expected?: string };

/**
 * Each step writes new rows of its own, so the order of the calls decides every result. A write that is evaluated
 * twice, or after a later write, gets another result.
 */
export class Pipelines implements Workload {
  readonly #prefix: string;
  #rounds = 0;

  constructor(prefix: string) {
    this.#prefix = `${prefix}pipeline/`;
  }

  async step(user: User): Promise<void> {
    const { db, random, clock } = user;
    const key = `${this.#prefix}${++this.#rounds}`;
    const length = 2 + random.below(PIPELINE_MAX);
    const writes = Array.from({ length }, (_, i): PipedWrite => {
      const expected = String(pick(random, i - 1, i + 1, length - 1));
      return pick<PipedWrite>(random, { kind: 'add' }, { kind: 'put' }, { kind: 'put', expected });
    });
    const calls: Promise<Result<unknown>>[] = [];
    for (const [i, write] of writes.entries()) {
      const work = (): Promise<unknown> =>
        write.kind === 'add'
          ? db.add(`${key}/count`, 1)
          : db.put(key, String(i), write.expected === undefined ? {} : { ifValue: write.expected });
      const result = call(user, work, isRefusal);
      // The failure is reported below.
      result.catch(() => undefined);
      calls.push(result);
      if (random.chance(1, 4)) await clock.nextTurn();
    }
    const results = await Promise.all(calls);
    if (results.some(({ outcome }) => outcome === 'unknown')) return;
    const expected = replay(key, writes, results);
    const found = db.getMany([key, `${key}/count`]).map((bytes) => Buffer.from(bytes ?? []));
    if (found.join() !== expected.join()) {
      throw new Violation('client-order', `${key} ends as ${found.join()}, not ${expected.join()}`);
    }
  }
}

/** Returns the final value and count, each as '' if there is no row. @throws Violation if a result is wrong */
function replay(key: string, writes: readonly PipedWrite[], results: readonly Result<unknown>[]): [string, string] {
  let [value, count] = ['', 0];
  for (const [i, write] of writes.entries()) {
    const result = results[i] as Result<unknown>;
    if (result.outcome !== 'done' && !isRefusal(result.error)) continue;
    const holds = write.kind === 'add' || (write.expected ?? value) === value;
    const what = `write ${i} of ${key}, ${JSON.stringify(writes)},`;
    if (holds !== (result.outcome === 'done')) {
      throw new Violation('client-order', `${what} is ${holds ? 'refused' : 'accepted'}`);
    }
    if (result.outcome !== 'done') continue;
    if (write.kind === 'put') {
      value = String(i);
    } else if (result.value !== ++count) {
      throw new Violation('outcomes', `${what} counts ${String(result.value)}, not ${count}`);
    }
  }
  return [value, count === 0 ? '' : String(count)];
}
