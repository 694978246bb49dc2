/**
 * The register workload. Each client makes one call at a time on a few keys and records the results. Every written
 * value is unique, so a read identifies the write that it saw.
 */

import { hasCode } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import type { Db } from '../../../engine/db.js';
import type { ClusterClient } from '../../../library/client/index.js';
import type { History } from '../check/history.js';
import type { RegisterCall, Value } from '../check/register.js';
import type { Counts } from '../counts.js';
import { isNokvError, type Pace, persist } from '../retry.js';
import { registerName } from './keys.js';
import { conditionOn, encodeValue, readValue, writeValue } from './values.js';

export interface RegisterHost extends Pace {
  readonly client: string;
  readonly keys: number;
  readonly pauseMs: number;
  readonly history: History;
  readonly counts: Counts;
  readonly random: Prng;
}

/** The percentage of calls that go to one hot key. */
const HOT_PERCENT = 40;

export class Registers {
  readonly #db: ClusterClient | Db;
  readonly #host: RegisterHost;
  #values = 0;
  /** The value that this client last saw for each key. Swaps expect it, so that some of them succeed. */
  readonly #known = new Map<string, Value>();

  constructor(db: ClusterClient | Db, host: RegisterHost) {
    this.#db = db;
    this.#host = host;
  }

  /** @throws Violation */
  async run(): Promise<void> {
    const { keys, pauseMs, random, sleep, isOver } = this.#host;
    while (!isOver()) {
      const isHot = random.chance(HOT_PERCENT, 100);
      await this.#call(registerName(isHot ? 0 : random.below(keys)), random.below(100));
      await sleep(random.below(2 * pauseMs + 1));
    }
  }

  /**
   * Checks availability: writes and reads each key until both succeed. Returns false if `isOver` ends the check first.
   */
  async check(): Promise<boolean> {
    for (let key = 0; key < this.#host.keys; key++) {
      for (const choice of [READ, WRITE, READ]) {
        if (!(await persist(this.#host, () => this.#call(registerName(key), choice)))) return false;
      }
    }
    return true;
  }

  /** Makes and records one call. Returns false if it failed. */
  async #call(key: string, choice: number): Promise<boolean> {
    const { client, history, counts } = this.#host;
    const call = this.#draw(key, choice);
    const open = history.begin(client, key, call);
    try {
      open.done(await this.#send(key, call));
      counts.operations++;
      return true;
    } catch (error) {
      if (!isNokvError(error)) throw error;
      if (counts.tally(error.outcome) === 'none') open.dropped();
      return false;
    }
  }

  #draw(key: string, choice: number): RegisterCall {
    if (choice < READS) return { kind: 'get', found: undefined };
    const value = `${this.#host.client}.${++this.#values}`;
    if (choice < SWAPS) {
      return { kind: 'swap', expected: this.#known.get(key), value, isDone: undefined };
    }
    return { kind: 'set', value: choice < WRITES ? value : undefined };
  }

  async #send(key: string, call: RegisterCall): Promise<RegisterCall> {
    if (call.kind === 'get') {
      const found = await readValue(this.#db, key);
      this.#known.set(key, found);
      return { kind: 'get', found };
    }
    if (call.kind === 'set') {
      await writeValue(this.#db, key, call.value);
      this.#known.set(key, call.value);
      return call;
    }
    const isDone = await this.#swap(key, call.expected, call.value);
    if (isDone) this.#known.set(key, call.value);
    else this.#known.delete(key);
    return { ...call, isDone };
  }

  /** Sets the row if it has the value `expected`, and returns whether it had. */
  async #swap(key: string, expected: Value, value: Value): Promise<boolean> {
    try {
      if (value === undefined) await this.#db.del(key, conditionOn(expected));
      else await this.#db.put(key, encodeValue(value), conditionOn(expected));
      return true;
    } catch (error) {
      if (hasCode(error, 'NOKV_CONFLICT')) return false;
      throw error;
    }
  }
}

/** Cumulative percentages of the calls: reads, then swaps, writes and deletes. */
const READS = 45;
const SWAPS = 70;
const WRITES = 95;
const READ = 0;
const WRITE = SWAPS;
