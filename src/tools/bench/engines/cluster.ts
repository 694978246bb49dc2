/**
 * A cluster through its client. Durability is `disk`, whatever was asked for; options of storage are those of the
 * nodes.
 */

import type { ClusterClient } from '../../../library/client/cluster-client.js';
import { emptyCluster } from '../claimed-cluster.js';
import { type AttemptCounts, runCounted } from '../counted-transaction.js';
import { type BenchEngine, touch } from '../engine.js';

/** It has no `unthrottled`, because the nodes throttle writers themselves and do not report it. */
export class ClusterEngine implements BenchEngine {
  readonly name = 'cluster';
  readonly isReal = true;
  readonly #connect: () => Promise<ClusterClient>;
  #client!: ClusterClient;
  #checksum = 0;

  constructor(connect: () => Promise<ClusterClient>) {
    this.#connect = connect;
  }

  async open(): Promise<void> {
    this.#client = await this.#connect();
    await emptyCluster(this.#client);
  }

  insert(key: string, value: Uint8Array): Promise<void> {
    return this.#client.put(key, value);
  }

  update(key: string, value: Uint8Array): Promise<void> {
    return this.#client.put(key, value);
  }

  read(key: string): Promise<Uint8Array | undefined> {
    return this.#client.get(key);
  }

  modify(key: string, value: Uint8Array, counts: AttemptCounts): Promise<Uint8Array | undefined> {
    return runCounted(this.#client, counts, async (transaction) => {
      const found = await transaction.get(key);
      transaction.put(key, value);
      return found;
    });
  }

  async scan(start: string, count: number): Promise<number> {
    const rows = await this.#client.scan({ gte: start, limit: count }).take(count);
    for (const { value } of rows) this.#checksum += touch(value);
    return rows.length;
  }

  close(): Promise<void> {
    return this.#client.close();
  }
}
