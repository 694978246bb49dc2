/**
 * RocksDB through @harperfast/rocksdb-js 2. The adapter uses the package's synchronous calls, which are its fastest.
 * The package's defaults stay, including Bloom filters of 10 bits per key and blob files for values from 2 KiB, with
 * these exceptions:
 *
 * - The cache, the write buffer and the compression follow the benchmark's settings.
 * - Scans fill the block cache, as they do in RocksDB itself and in the other engines.
 * - Flushes and compactions have two threads instead of one, so that they can overlap.
 *
 * A write of the package never syncs. With durability `disk`, concurrent writes therefore share calls of `syncWal`, of
 * which its documentation asks to keep one in flight.
 */

import { type BenchEngine, type EngineOptions, touch } from '../engine.js';
import type { BenchMachine } from '../machine.js';
import { loadModule } from './load-module.js';

interface Rows {
  getSync(key: string): Uint8Array | undefined;
  putSync(key: string, value: Uint8Array): void;
}
interface RocksDatabase extends Rows {
  getRange(options: { start: string; limit: number; fillCache: boolean }): Iterable<{ value: Uint8Array }>;
  transactionSync<T>(fn: (transaction: Rows) => T): T;
  syncWal(): Promise<void>;
  getDBIntProperty(name: string): number | undefined;
  close(): void;
}
interface RocksModule {
  readonly RocksDatabase: {
    config(options: { blockCacheSize: number }): void;
    open(path: string, options: Record<string, unknown>): RocksDatabase;
  };
}

const BACKGROUND_THREADS = 2;
const POLL_MS = 20;
/** These properties are all 0 when writes are neither stopped nor slowed down. */
const THROTTLES = ['rocksdb.is-write-stopped', 'rocksdb.actual-delayed-write-rate'];
/** These properties are all 0 when nothing is left to do in the background. */
const BACKGROUND = [
  ...THROTTLES,
  'rocksdb.mem-table-flush-pending',
  'rocksdb.num-running-flushes',
  'rocksdb.compaction-pending',
  'rocksdb.num-running-compactions',
];

export class RocksDbJsEngine implements BenchEngine {
  readonly name = 'rocksdb-js';
  readonly isReal = true;
  readonly #machine: BenchMachine;
  readonly #moduleDirectory: string;
  #db!: RocksDatabase;
  #isSynced = false;
  /** The latest sync that was requested. */
  #lastSync: Promise<void> = Promise.resolve();
  /** True until that sync starts. Only until then does it cover a new write. */
  #isSyncQueued = false;
  #checksum = 0;

  constructor(machine: BenchMachine, moduleDirectory: string) {
    this.#machine = machine;
    this.#moduleDirectory = moduleDirectory;
  }

  async open(directory: string, options: EngineOptions): Promise<void> {
    const { RocksDatabase } = (await loadModule(this.name, this.#moduleDirectory)) as RocksModule;
    RocksDatabase.config({ blockCacheSize: options.cacheBytes });
    this.#db = RocksDatabase.open(directory, {
      encoding: 'binary',
      writeBufferSize: options.memtableBytes,
      parallelismThreads: BACKGROUND_THREADS,
      ...(options.compresses === true ? {} : { compression: 'none' }),
    });
    this.#isSynced = options.durability === 'disk';
  }

  insert(key: string, value: Uint8Array): Promise<void> | undefined {
    this.#db.putSync(key, value);
    return this.#isSynced ? this.#sync() : undefined;
  }

  update(key: string, value: Uint8Array): Promise<void> | undefined {
    return this.insert(key, value);
  }

  read(key: string): Uint8Array | undefined {
    return this.#db.getSync(key);
  }

  /** The transaction is synchronous, so it cannot conflict with another one. */
  async modify(key: string, value: Uint8Array): Promise<Uint8Array | undefined> {
    const found = this.#db.transactionSync((transaction) => {
      const old = transaction.getSync(key);
      transaction.putSync(key, value);
      return old;
    });
    if (this.#isSynced) await this.#sync();
    return found;
  }

  scan(start: string, count: number): number {
    let rows = 0;
    let checksum = 0;
    for (const { value } of this.#db.getRange({ start, limit: count, fillCache: true })) {
      checksum += touch(value);
      rows++;
    }
    this.#checksum += checksum;
    return rows;
  }

  unthrottled(): Promise<void> {
    return this.#untilZero(THROTTLES);
  }

  idle(): Promise<void> {
    return this.#untilZero(BACKGROUND);
  }

  async close(): Promise<void> {
    await this.#lastSync.finally(() => this.#db.close());
  }

  /** Resolves when a sync that started after this call has finished. */
  #sync(): Promise<void> {
    if (!this.#isSyncQueued) {
      this.#isSyncQueued = true;
      this.#lastSync = this.#lastSync.then(() => {
        this.#isSyncQueued = false;
        return this.#db.syncWal();
      });
    }
    return this.#lastSync;
  }

  async #untilZero(properties: readonly string[]): Promise<void> {
    while (properties.some((name) => (this.#db.getDBIntProperty(name) ?? 0) > 0)) await this.#machine.sleep(POLL_MS);
  }
}
