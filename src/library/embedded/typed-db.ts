/**
 * A database that was opened with encodings. It inherits the row methods from DbView and delegates all others
 * unchanged.
 */

import { forwardMethods } from '../../base/forward-methods.js';
import type { RecoveryReport } from '../../engine/core/recovery-report.js';
import type { BuiltTable } from '../../engine/external/built-table.js';
import type { ExportTablesOptions } from '../../engine/external/export-tables.js';
import type { Ingester } from '../../engine/external/ingest.js';
import type { Options } from '../../engine/options.js';
import type { DbHandle } from '../../engine/shared/messages.js';
import { hasBounds, storedRange } from '../encoding/call-options.js';
import type { RowFormat } from '../encoding/row-format.js';
import { DbView } from './db-view.js';
import type { ByteDb } from './db.js';

/** The methods that take and return no keys or values to encode. */
const UNCHANGED = [
  ...['entryReader', 'storedEntries', 'ingest', 'backup', 'followBackup', 'refresh', 'sync'],
  ...['flush', 'compact', 'collectValueLog', 'settle', 'untilUnthrottled', 'stats'],
] as const;

export class TypedDb extends DbView {
  readonly #db: ByteDb;

  static {
    forwardMethods(this, UNCHANGED, (typed) => typed.#db);
  }

  constructor(db: ByteDb, format: RowFormat) {
    super(db, db.encodingGuards.guarded(format));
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
  borrow(...args: Parameters<ByteDb['borrow']>): ReturnType<ByteDb['borrow']> {
    return this.#db.borrow(...args);
  }

  commit(...args: Parameters<ByteDb['commit']>): Promise<void> {
    return this.#db.commit(...args);
  }

  /** Without bounds it exports the collections, too. */
  async exportTables(range: object, directory: string, options?: ExportTablesOptions): Promise<BuiltTable[]> {
    const stored = hasBounds(range) ? storedRange(this.format, range) : range;
    return this.#db.exportTables(stored, directory, options);
  }

  close(): Promise<void> {
    return this.#db.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
