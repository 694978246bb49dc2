/** The rows of a cluster as a RowStore. */
import { TimeoutError } from '../base/errors.js';
import type { ClusterClient } from '../client/cluster-client.js';
import type { AsOf } from '../client/options.js';
import type { ClusterTransaction } from '../client/txn/transaction.js';
import {
  type DeleteOptions,
  NOTES_FAMILY,
  type PutOptions,
  type ReadOptions,
} from '../engine/requests.js';
import { WRITE_BYTES_MAX } from '../rpc/messages/calls.js';
import type { ImportNotes, RowRange, RowStore, RowWrite, StoredRow } from '../api/row-store.js';

/** Commands that write many rows wait longer than a call does while the cluster is busy or has no leaders: two minutes by default. */
const ATTEMPTS = 12;

export class ClusterRows implements RowStore {
  readonly batchBytesMax = WRITE_BYTES_MAX;
  readonly notes: ImportNotes;
  readonly #client: ClusterClient;
  readonly #past: AsOf;
  /** Answers the reads after `holdMoment`. */
  #view: ClusterTransaction | undefined;
  /** The last batch. */
  #last: Promise<void>;

  /**
   * Closes the client when it is closed itself. `run`: a random number from 1, which tells an import from others. `past`: what reads show.
   */
  constructor(client: ClusterClient, run: number, past: AsOf = {}) {
    this.#client = client;
    this.#past = past;
    this.notes = {
      columnFamily: NOTES_FAMILY,
      run,
      read: async (keys) => {
        const found = await client.getMany(keys, { columnFamily: NOTES_FAMILY });
        return found.filter((value) => value !== undefined);
      },
      // A write is on disk when it is answered.
      flush: () => Promise.resolve(),
    };
    this.#last = Promise.resolve();
  }

  holdMoment(): void {
    if (this.#past.asOf === undefined) this.#view ??= this.#client.begin({ readOnly: true });
  }

  get(
    key: Uint8Array,
    options: Pick<ReadOptions, 'columnFamily'> = {},
  ): Promise<StoredRow | undefined> {
    const reader = this.#view ?? this.#client;
    return reader.scan({ ...options, ...this.#past, gte: key, lte: key, limit: 1 }).next();
  }

  async *scan(range: RowRange): AsyncGenerator<readonly StoredRow[], void, void> {
    if (this.#view !== undefined) {
      for await (const row of this.#view.scan(range)) yield [row];
      return;
    }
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

  /** One after the other: of two that are under way at once the later may be done first. */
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
    this.#view?.rollback();
    return this.#client.close();
  }
}
