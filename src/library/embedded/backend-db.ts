/**
 * The backend of the handles of an embedded database: the engine, with the state that its handles share and the calls
 * that must know of that state. It works on stored keys, and takes no encodings. Programs only get views of it (db.ts).
 */

import { type BackupOptions, type BackupResult, createBackup } from '../../backup/create-backup.js';
import { type BackupFollower, followBackup, type FollowBackupOptions } from '../../backup/log/follow-database.js';
import type { Key } from '../../base/arguments/types.js';
import type { Env } from '../../base/env.js';
import type { Watch, WatchOptions } from '../../base/rows/change.js';
import type { Core } from '../../engine/core/core.js';
import { Db as EngineDb } from '../../engine/db.js';
import type { IngestOptions, IngestResult } from '../../engine/external/ingest.js';
import type { FamilyName, Options } from '../../engine/options.js';
import { OpenWatches } from '../../engine/watch/open-watches.js';
import { watch } from '../../engine/watch/watch.js';
import { EncodingGuards } from '../handles/encoding-guards.js';
import { OpenCollections } from '../indexes/open-collections.js';
import { LocalEvents } from '../locks/local-events.js';
import { ingestTables } from './ingest/ingest-tables.js';
import { EmbeddedRecords } from './record-store.js';
import { ByteTransaction } from './transaction.js';

export class BackendDb extends EngineDb {
  readonly lockEvents = new LocalEvents();
  readonly openCollections = new OpenCollections();
  readonly openWatches = new OpenWatches(this.parts);
  readonly encodingGuards = new EncodingGuards(new EmbeddedRecords(this));

  constructor(env: Env, workdir: string, options: Options, core: Core) {
    super(env, workdir, options, core);
    this.parts.transactionClass = ByteTransaction;
  }

  watch(options?: WatchOptions<Key, FamilyName>): Watch {
    return this.openWatches.add(watch(this.parts, options));
  }

  /** Also marks the indexes of the defined collections that have keys in the tables. */
  override ingest(paths: readonly string[], options: IngestOptions = {}): Promise<IngestResult> {
    return ingestTables(this, paths, options, (files, own) => super.ingest(files, own));
  }

  backup(directory: string, options?: BackupOptions): Promise<BackupResult> {
    return createBackup(this.parts, () => this.refresh(), directory, options, this.options.readOnly);
  }

  followBackup(target: string, options?: FollowBackupOptions): Promise<BackupFollower> {
    return followBackup(this.parts, target, options);
  }

  override sync(): Promise<void> {
    return this.openCollections.afterWrites(() => super.sync());
  }

  override settle(): Promise<void> {
    return this.openWatches.settle(() => super.settle());
  }

  override close(): Promise<void> {
    return this.openWatches.close(this.openCollections, () => {
      this.lockEvents.close();
      return this.openCollections.close(() => super.close());
    });
  }
}
