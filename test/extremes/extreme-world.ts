/** A simulated cluster, and the check that extreme input has not harmed it. */

import { expect } from 'vitest';
import { wallMsOf } from '../../src/base/time/timestamp.js';
import { SimulatedCluster } from '../support/simulated-cluster.js';

/**
 * The cluster time may be this far ahead of the wall clock, because a store accepts timestamps of the next few seconds.
 */
const AHEAD_MS_MAX = 60_000;

export const LAYOUTS = [
  { name: 'one region', cuts: [] },
  { name: 'two regions', cuts: ['n'] },
];

export class ExtremeWorld extends SimulatedCluster {
  readonly env = this.clientEnv();
  #probes = 0;

  /** Every store and replica runs, and neither its time nor its versions have leaped. `after` names the last input. */
  expectRunning(after: string): void {
    const limitMs = this.env.clock.nowMs() + AHEAD_MS_MAX;
    const problems = [...this.nodes.values()].flatMap(({ store }) => [
      store.failure,
      ...[...store.peers].flatMap(({ problem, region: row }) => [
        problem,
        Math.max(row.nowMs, wallMsOf(row.maxVersion)) > limitMs ? 'the time has leaped' : '',
      ]),
    ]);
    expect(problems.filter(Boolean), after).toEqual([]);
  }

  /** A new client commits a transaction over all regions, and reads it back. */
  async expectServing(): Promise<void> {
    const client = await this.connect({ timeoutMs: 30_000 });
    const value = String(++this.#probes);
    const keys = ['b/probe', 'x/probe'];
    await this.settled(
      client.transaction(async (transaction) => {
        await transaction.getMany(keys);
        for (const key of keys) transaction.put(key, value, { ttlMs: 600_000 });
      }),
    );
    const found = await this.settled(client.getMany(keys));
    expect(found.map((one) => Buffer.from(one ?? []).toString())).toEqual([value, value]);
    await this.settled(client.close());
    this.expectRunning('a transaction');
  }
}
