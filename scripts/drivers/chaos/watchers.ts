/**
 * Watchers of the counter pairs. For each key, a watcher must get the counts 1, 2, 3 and so on without a gap or a
 * repetition, and in the end it must have seen exactly the calls that committed. Half of the watchers often stop and
 * resume from their token.
 */

import { COUNTER_PREFIX, type Pair } from './counters.js';
import type { Client, Load, Workload } from './load.js';
import { check, checkEqual, codeOf, Violation } from './run.js';

/**
 * A resuming watcher takes this many changes from each `watch()`. The number is odd, so it also stops inside a
 * transaction.
 */
const CHANGES_PER_WATCH = 101;

class Watcher {
  readonly name: string;
  /** The ids of the calls that wrote each key, in the order of delivery. */
  readonly calls = new Map<string, number[]>();
  readonly #load: Load;
  readonly #client: Client;
  readonly #changesMax: number;

  constructor(load: Load, client: Client, isResuming: boolean) {
    this.name = `${isResuming ? 'resuming' : 'steady'} watcher of client "${client.name}"`;
    this.#load = load;
    this.#client = client;
    this.#changesMax = isResuming ? CHANGES_PER_WATCH : Infinity;
  }

  /** Follows the changes until `signal` is aborted. */
  async follow(signal: AbortSignal): Promise<void> {
    this.#load.expect('watched changes', this.#client);
    try {
      for (let after: string | undefined; ;) after = await this.#watch(after, signal);
    } catch (error) {
      if (signal.aborted && error === signal.reason) return;
      if (error instanceof Violation) throw error;
      throw new Violation(`${this.name} ended with ${codeOf(error)} ${String(error)}`, {
        cause: error,
      });
    }
  }

  /** Returns the token from which the next watch resumes. */
  async #watch(after: string | undefined, signal: AbortSignal): Promise<string> {
    const options = { prefix: COUNTER_PREFIX, signal, ...(after === undefined ? {} : { after }) };
    let taken = 0;
    for await (const change of this.#client.db.watch(options)) {
      check(change.type === 'put', () => `${this.name} got a change of type ${change.type}`);
      const calls = this.calls.get(change.key) ?? [];
      const [count, id] = change.value.split(' ').map(Number);
      check(
        count === calls.length + 1,
        () => `${this.name} got count ${count} of ${change.key} after count ${calls.length}`,
      );
      calls.push(id!);
      this.calls.set(change.key, calls);
      this.#load.count('watched changes', this.#client, 'acknowledged');
      if (++taken >= this.#changesMax) return change.token;
    }
    throw new Violation(`${this.name} ended without an error`);
  }
}

export class Watchers implements Workload {
  readonly #load: Load;
  readonly #pairs: readonly Pair[];
  readonly #watchers: readonly Watcher[];
  readonly #stop = new AbortController();

  /** Starts the watchers. The pairs must not have been written yet. */
  constructor(load: Load, pairs: readonly Pair[]) {
    this.#load = load;
    this.#pairs = pairs;
    this.#watchers = load.clients
      .filter(({ isHasty }) => !isHasty)
      .flatMap((client) => [new Watcher(load, client, false), new Watcher(load, client, true)]);
    for (const watcher of this.#watchers) watcher.follow(this.#stop.signal).catch(load.run.fail);
  }

  /** Requires that the counters have been verified, because that completes their lists of calls. */
  async verify(): Promise<void> {
    for (const { name, calls } of this.#watchers) {
      for (const pair of this.#pairs) {
        for (const key of pair.keys) {
          const seen = (): number[] => calls.get(key) ?? [];
          await this.#load.run.until(
            `the ${name} has every change of ${key}`,
            () => seen().length >= pair.calls.length,
          );
          checkEqual(seen(), pair.calls, `the changes of ${key} at the ${name}`);
        }
      }
    }
    this.#stop.abort();
  }
}
