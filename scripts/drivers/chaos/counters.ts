/**
 * Counter pairs. Each worker increments two rows in different regions with `db.transaction()`. A value holds the count
 * and the id of the call that wrote it. Every transaction reads the previous value, so the worker learns exactly which
 * calls have committed.
 */

import { Ledger } from './ledger.js';
import type { Client, Db, Load, Workload } from './load.js';
import { check, padded, range } from './run.js';

export const COUNTER_PREFIX = 'counter/';
/** The first row of each pair, which is the primary key of its transactions, lies before this region boundary. */
export const COUNTER_CUT = 'counter/m';
const PAIRS = 36;

export class Pair {
  readonly keys: [string, string];
  /** The call with id `calls[n - 1]` wrote count n. */
  readonly calls: number[] = [];
  readonly #name: string;
  readonly #ledger: Ledger;

  constructor(index: number) {
    this.keys = [`counter/a/${padded(index)}`, `counter/z/${padded(index)}`];
    this.#name = `counter pair ${index}`;
    this.#ledger = new Ledger(this.#name);
  }

  async increment(load: Load, client: Client, isolation: 'snapshot' | 'serializable'): Promise<void> {
    const id = this.#ledger.begin();
    let count = 0;
    const outcome = await load.attempt('counter pairs', client, () =>
      client.db.transaction(
        async (txn) => {
          count = this.#observe(await txn.getMany(this.keys)) + 1;
          check(this.calls.at(-1) !== id, () => `${this.#name}: call ${id} runs again after it has committed`);
          for (const key of this.keys) txn.put(key, `${count} ${id}`);
        },
        { isolation },
      ),
    );
    this.#ledger.end(id, outcome);
    if (outcome === 'acknowledged') this.calls[count - 1] = id;
  }

  /** Checks a read of both rows, and returns the count. */
  #observe([first, second]: readonly (string | undefined)[]): number {
    check(first === second, () => `${this.#name} is half committed: "${first}" and "${second}"`);
    const [count = 0, id = 0] = first?.split(' ').map(Number) ?? [];
    const known = this.calls.length;
    check(count === known || count === known + 1, () => `${this.#name}: read count ${count} after ${known} commits`);
    if (count === 0) return 0;
    this.#ledger.saw(id);
    const writer = (this.calls[count - 1] ??= id);
    check(writer === id, () => `${this.#name}: calls ${writer} and ${id} both wrote count ${count}`);
    return count;
  }

  async verify(db: Db): Promise<void> {
    this.#observe(await db.getMany(this.keys));
    this.#ledger.verify(this.calls, this.#ledger.committed, 'the final read');
  }
}

export class Counters implements Workload {
  readonly pairs = range(PAIRS).map((index) => new Pair(index));
  readonly #load: Load;

  constructor(load: Load) {
    this.#load = load;
  }

  start(): void {
    for (const [i, pair] of this.pairs.entries()) {
      this.#load.spawn((random) =>
        pair.increment(this.#load, this.#load.client(i), random.pick(['snapshot', 'serializable'] as const)),
      );
    }
  }

  async verify(db: Db): Promise<void> {
    await Promise.all(
      this.pairs.map((pair) => this.#load.run.retry('the final read of a counter pair', () => pair.verify(db))),
    );
  }
}
