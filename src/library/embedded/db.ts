/**
 * The handle that `open` returns, with or without encodings, shared or not. It is the view of the root of a database,
 * with the calls that concern the whole database.
 */

import type { BackupOptions, BackupResult } from '../../backup/create-backup.js';
import type { BackupFollower, FollowBackupOptions } from '../../backup/log/follow-database.js';
import type { CollectOptions, SegmentReport } from '../../engine/compaction/gc-picker.js';
import type { RecoveryReport } from '../../engine/core/recovery-report.js';
import type { BuiltTable } from '../../engine/external/built-table.js';
import type { ExportTablesOptions } from '../../engine/external/export-tables.js';
import type { IngestOptions, IngestResult } from '../../engine/external/ingest.js';
import type { Options } from '../../engine/options.js';
import type { DbParts } from '../../engine/parts.js';
import type { DbHandle } from '../../engine/shared/messages.js';
import type { Stats } from '../../engine/stats.js';
import { hasBounds, storedRange } from '../encoding/call-options.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { MembersOf } from '../handles/backend.js';
import type { Db } from '../types/embedded.js';
import type { BackendDb } from './backend-db.js';
import { DbView } from './db-view.js';

export class OpenDb extends DbView implements MembersOf<Db> {
  declare protected readonly rows: BackendDb;

  constructor(engine: BackendDb, format: RowFormat) {
    super(engine, engine.encodingGuards.guarded(format));
  }

  /** The backend, for the adapters and the simulator. It is no part of the public type. */
  get engine(): BackendDb {
    return this.rows;
  }

  get parts(): DbParts {
    return this.rows.parts;
  }

  get workdir(): string {
    return this.rows.workdir;
  }

  get options(): Options {
    return this.rows.options;
  }

  get recovery(): RecoveryReport {
    return this.rows.recovery;
  }

  get handle(): DbHandle {
    return this.rows.handle;
  }

  get isClosed(): boolean {
    return this.rows.isClosed;
  }

  storedEntries(): ReturnType<BackendDb['storedEntries']> {
    return this.rows.storedEntries();
  }

  ingest(paths: readonly string[], options?: IngestOptions): Promise<IngestResult> {
    return this.rows.strayWrites.refuse('ingest') ?? this.rows.ingest(paths, options);
  }

  /** Without bounds, this method exports the collections too. */
  async exportTables(range: object, directory: string, options?: ExportTablesOptions): Promise<BuiltTable[]> {
    return this.rows.exportTables(hasBounds(range) ? storedRange(this.format, range) : range, directory, options);
  }

  backup(directory: string, options?: BackupOptions): Promise<BackupResult> {
    return this.rows.backup(directory, options);
  }

  followBackup(target: string, options?: FollowBackupOptions): Promise<BackupFollower> {
    return this.rows.followBackup(target, options);
  }

  refresh(): boolean {
    return this.rows.refresh();
  }

  sync(): Promise<void> {
    return this.rows.sync();
  }

  flush(): Promise<void> {
    return this.rows.flush();
  }

  compact(): Promise<void> {
    return this.rows.compact();
  }

  collectValueLog(options?: CollectOptions): Promise<SegmentReport[]> {
    return this.rows.collectValueLog(options);
  }

  settle(): Promise<void> {
    return this.rows.settle();
  }

  untilUnthrottled(): Promise<void> {
    return this.rows.untilUnthrottled();
  }

  stats(): Stats {
    return this.rows.stats();
  }

  close(): Promise<void> {
    return this.rows.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
