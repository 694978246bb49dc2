/** The RowStore for a cluster. */

import { REPLICATED_SYSTEM_FAMILY } from '../../base/arguments/families.js';
import type { DeleteOptions, PutOptions } from '../../base/arguments/types.js';
import { SerialQueue } from '../../base/serial-queue.js';
import { WRITE_BYTES_MAX } from '../../cluster/rpc/messages/kv.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { ReadOptions, RowRange } from '../../engine/requests.js';
import type { ClusterClient } from '../../library/client/cluster-client.js';
import type { AsOf } from '../../library/types/cluster-options.js';
import { type RegionStreams, withRetries } from './region-streams.js';
import type { ImportNotes, RowSnapshot, RowStore, RowWrite } from './row-store.js';
import { readsOf } from './transaction-reads.js';

export class ClusterRows implements RowStore {
  readonly batchBytesMax = WRITE_BYTES_MAX;
  readonly notes: ImportNotes;
  readonly load: RowStore['load'];
  readonly #client: ClusterClient;
  readonly #past: AsOf;
  readonly #batches = new SerialQueue();

  /**
   * Takes ownership of `client`. `run` is a random positive number that distinguishes this import from others. `past`
   * selects the state that reads see. `streams` must use the connections of `client`.
   */
  constructor(client: ClusterClient, run: number, past: AsOf = {}, streams?: RegionStreams) {
    this.#client = client;
    this.load = streams && ((operations) => streams.write(operations));
    this.#past = past;
    this.notes = {
      columnFamily: REPLICATED_SYSTEM_FAMILY,
      run,
      read: async (keys) => {
        const found = await client.getMany(keys, { columnFamily: REPLICATED_SYSTEM_FAMILY });
        return found.filter((value) => value !== undefined);
      },
      rowsOf: (keys, columnFamily) => client.getEntries(keys, { columnFamily }),
      // There is nothing to flush, because an acknowledged write is already synced.
      flush: () => Promise.resolve(),
    };
  }

  get(key: Uint8Array, options: Pick<ReadOptions, 'columnFamily'> = {}): Promise<StoredRow | undefined> {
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

  async atSnapshot<T>(work: (rows: Omit<RowSnapshot, 'close'>) => Promise<T>): Promise<T> {
    if (this.#past.asOf !== undefined) return work(this);
    const transaction = this.#client.begin({ readOnly: true });
    try {
      const getMany: RowSnapshot['getMany'] = async (keys) =>
        (await transaction.getEntries(keys)).map(
          (row, at) => row && { key: keys[at] as Uint8Array, value: row.value, expiresAt: row.expiresAt },
        );
      return await work({ ...readsOf(transaction, this.notes), getMany });
    } finally {
      transaction.rollback();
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
    return this.#batches.run(() => withRetries(() => this.#client.batch(operations)));
  }

  async openPlace(): Promise<object> {
    return (await import('../../library/client/typed/byte-place.js')).bytePlaceOf(this.#client);
  }

  close(): Promise<void> {
    return this.#client.close();
  }
}
