/** A database that was opened with encodings. It inherits the row methods from DbView and delegates all others unchanged. */
import { hasBounds, storedRange } from '../encoding/call-options.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { EntryReader } from '../engine/read/entry-reader.js';
import type { StoredEntry } from '../engine/read/entry-scan.js';
import type { BuiltTable } from '../engine/external/built-table.js';
import type { ExportTablesOptions } from '../engine/external/export-tables.js';
import type { Ingester, IngestOptions, IngestResult } from '../engine/external/ingest.js';
import type { Options } from '../engine/options.js';
import type { RecoveryReport } from '../engine/recovery/recovery-report.js';
import type { DbHandle } from '../engine/shared/messages.js';
import type { Stats } from '../engine/stats.js';
import type { CollectOptions, SegmentReport } from '../engine/vlog/gc-picker.js';
import type { Db } from './db.js';
import { DbView } from './db-view.js';

export class TypedDb extends DbView {
  readonly #db: Db;

  constructor(db: Db, format: RowFormat) {
    super(db, format);
    this.#db = db;
  }

  get workdir(): string {
    return this.#db.workdir;
  }

  get options(): Options {
    return this.#db.options;
  }

  get recovery(): RecoveryReport {
    return this.#db.recovery;
  }

  get handle(): DbHandle {
    return this.#db.handle;
  }

  get ingester(): Ingester | undefined {
    return this.#db.ingester;
  }

  get isClosed(): boolean {
    return this.#db.isClosed;
  }

  /** @internal */
  borrow(...args: Parameters<Db['borrow']>): ReturnType<Db['borrow']> {
    return this.#db.borrow(...args);
  }

  entryReader(): EntryReader {
    return this.#db.entryReader();
  }

  storedEntries(): Generator<StoredEntry, void, void> {
    return this.#db.storedEntries();
  }

  commit(...args: Parameters<Db['commit']>): Promise<void> {
    return this.#db.commit(...args);
  }

  ingest(paths: readonly string[], options?: IngestOptions): Promise<IngestResult> {
    return this.#db.ingest(paths, options);
  }

  /** Without bounds it exports the collections, too. */
  async exportTables(
    range: object,
    directory: string,
    options?: ExportTablesOptions,
  ): Promise<BuiltTable[]> {
    const stored = hasBounds(range) ? storedRange(this.format, range) : range;
    return this.#db.exportTables(stored, directory, options);
  }

  backup(...args: Parameters<Db['backup']>): ReturnType<Db['backup']> {
    return this.#db.backup(...args);
  }

  followBackup(...args: Parameters<Db['followBackup']>): ReturnType<Db['followBackup']> {
    return this.#db.followBackup(...args);
  }

  refresh(): boolean {
    return this.#db.refresh();
  }

  sync(): Promise<void> {
    return this.#db.sync();
  }

  flush(): Promise<void> {
    return this.#db.flush();
  }

  compact(): Promise<void> {
    return this.#db.compact();
  }

  collectValueLog(options?: CollectOptions): Promise<SegmentReport[]> {
    return this.#db.collectValueLog(options);
  }

  settle(): Promise<void> {
    return this.#db.settle();
  }

  untilUnthrottled(): Promise<void> {
    return this.#db.untilUnthrottled();
  }

  stats(): Stats {
    return this.#db.stats();
  }

  close(): Promise<void> {
    return this.#db.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
