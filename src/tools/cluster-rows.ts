/** The RowStore for a cluster. */
import { TimeoutError } from '../base/errors.js';
import type { ClusterClient } from '../client/cluster-client.js';
import type { AsOf } from '../client/options.js';
import {
  type DeleteOptions,
  NOTES_FAMILY,
  type PutOptions,
  type ReadOptions,
} from '../engine/requests.js';
import {
  CLUSTER_VERSION_MIN,
  CLUSTER_VERSION_OF_PROTOCOL_4,
} from '../rpc/messages/cluster-record.js';
import { WRITE_BYTES_MAX } from '../rpc/messages/kv.js';
import type { ImportNotes, RowRange, RowStore, RowWrite, StoredRow } from '../api/row-store.js';

/**
 * Bulk writes are retried after a timeout that had no effect, so that they outlast a busy or leaderless cluster. With the default
 * timeout, the attempts take two minutes.
 */
const ATTEMPTS = 12;

export class ClusterRows implements RowStore {
  readonly batchBytesMax = WRITE_BYTES_MAX;
  readonly notes: ImportNotes;
  readonly #client: ClusterClient;
  readonly #past: AsOf;
  readonly #version: () => number;
  /** The completion of the last batch. */
  #last: Promise<void>;

  /**
   * Takes ownership of `client`. `run` is a random positive number that distinguishes this import from others. `past` selects the
   * state that reads see. `version` returns the cluster version.
   */
  constructor(
    client: ClusterClient,
    run: number,
    past: AsOf = {},
    version = (): number => CLUSTER_VERSION_MIN,
  ) {
    this.#client = client;
    this.#past = past;
    this.#version = version;
    this.notes = {
      columnFamily: NOTES_FAMILY,
      run,
      read: async (keys) => {
        const found = await client.getMany(keys, { columnFamily: NOTES_FAMILY });
        return found.filter((value) => value !== undefined);
      },
      // There is nothing to flush, because an acknowledged write is already synced.
      flush: () => Promise.resolve(),
    };
    this.#last = Promise.resolve();
  }

  get hasOldFormat(): boolean {
    return this.#version() < CLUSTER_VERSION_OF_PROTOCOL_4;
  }

  get(
    key: Uint8Array,
    options: Pick<ReadOptions, 'columnFamily'> = {},
  ): Promise<StoredRow | undefined> {
    return this.#client.scan({ ...options, ...this.#past, gte: key, lte: key, limit: 1 }).next();
  }

  async *scan(range: RowRange): AsyncGenerator<readonly StoredRow[], void, void> {
    const scan = this.#client.scan({ ...range, ...this.#past });
    try {
      for (;;) {
        const page = await scan.page();
        if (page.length === 0) return;
        yield page;
      }
    } finally {
      scan.close();
    }
  }

  put(key: Uint8Array, value: Uint8Array, options: Omit<PutOptions, 'version'> = {}) {
    return this.#client.put(key, value, options);
  }

  del(key: Uint8Array, options: Omit<DeleteOptions, 'version'> = {}): Promise<void> {
    return this.#client.del(key, options);
  }

  /** Writes batches one at a time, because concurrent batches could be applied out of order. */
  batch(operations: readonly RowWrite[]): Promise<void> {
    const written = this.#last.then(() => this.#write(operations));
    this.#last = written.catch(() => undefined);
    return written;
  }

  async #write(operations: readonly RowWrite[]): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#client.batch(operations);
        return;
      } catch (error) {
        const isNothing = error instanceof TimeoutError && error.outcome === 'none';
        if (!isNothing || attempt === ATTEMPTS) throw error;
      }
    }
  }

  close(): Promise<void> {
    return this.#client.close();
  }
}
