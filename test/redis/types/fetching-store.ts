/**
 * Holds one collection in memory, and reads it as a cluster does: accessing a row that is not fetched yet aborts the
 * operation, which then restarts. The store counts fetches, reads and writes.
 */

import { NO_EXPIRY, type View, watchName } from '../../../src/redis/backend.js';
import { Collection } from '../../../src/redis/keyspace/collection.js';
import { COLLECTION_PREFIX_BYTES } from '../../../src/redis/rows/element-keys.js';

const KEY = Buffer.from('key');
const FETCH = new Error('rows must be fetched');

const noCost = () => ({ fetches: 0, reads: 0, bytesRead: 0, writes: 0, bytesWritten: 0 });

export class FetchingStore {
  /** The cost of the last operation. Reads and writes are counted only for its final attempt. */
  cost = noCost();
  readonly #rows = new Map<string, Uint8Array>();
  readonly #isRemote: boolean;

  constructor(isRemote = true) {
    this.#isRemote = isRemote;
  }

  /** The values of the rows with this tag. */
  rows(tag: string): Uint8Array[] {
    return [...this.#rows].filter(([name]) => name[COLLECTION_PREFIX_BYTES] === tag).map(([, value]) => value);
  }

  run<T>(work: (collection: Collection) => T): T {
    const fetched = new Set<string>();
    const bytes = this.#rows.get(watchName(KEY));
    for (let fetches = 0; ; fetches++) {
      this.cost = { ...noCost(), fetches };
      const changes = new Map<string, Uint8Array | undefined>();
      const host = {
        view: this.#view(fetched, changes),
        writes: 0,
        onSave: () => {},
        onRow: () => {},
      };
      try {
        const result = work(new Collection(host, KEY, 'zset', bytes && { bytes, expiresAt: NO_EXPIRY }));
        for (const [name, value] of changes) {
          if (value === undefined) this.#rows.delete(name);
          else this.#rows.set(name, value);
        }
        return result;
      } catch (error) {
        if (error !== FETCH) throw error;
      }
    }
  }

  #view(fetched: Set<string>, changes: Map<string, Uint8Array | undefined>): View {
    const { cost } = this;
    let isAtHand = !this.#isRemote;
    const prefetch = (keys: readonly Uint8Array[]): void => {
      if (isAtHand) return;
      const { size } = fetched;
      for (const name of keys.map(watchName)) if (!changes.has(name)) fetched.add(name);
      if (fetched.size > size) throw FETCH;
    };
    const write = (key: Uint8Array, value?: Uint8Array): boolean => {
      cost.writes++;
      cost.bytesWritten += key.length + (value?.length ?? 0);
      changes.set(watchName(key), value);
      return true;
    };
    const view: Partial<View> = {
      ...(this.#isRemote && { prefetch }),
      nowMs: 1000 * this.#rows.size,
      random: () => 0,
      markUnused: () => (isAtHand = true),
      set: write,
      delete: write,
      putRow: write,
      deleteRow: write,
      getRow: (key) => {
        prefetch([key]);
        const name = watchName(key);
        const value = changes.has(name) ? changes.get(name) : this.#rows.get(name);
        cost.reads++;
        cost.bytesRead += value?.length ?? 0;
        return value;
      },
    };
    return view as View;
  }
}
