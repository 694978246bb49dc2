/**
 * What a database is made of, for code of ours that stands beside db.ts: backups, watching, sizes. Users do not see it.
 * Everything here belongs to the thread of the database.
 */
import type { Background } from './background/background.js';
import type { Core } from './core.js';
import type { OracleHost } from './txn/oracle.js';
import type { Hold } from './read/read-view.js';
import type { SnapshotRegistry } from './read/snapshot.js';
import type { Tree } from './tree.js';
import type { WriteQueue } from './write/write-queue.js';

export interface DbParts extends OracleHost {
  readonly workdir: string;
  readonly core: Core;
  readonly tree: Tree;
  readonly snapshots: SnapshotRegistry;
  /** Of scans and iterators that are not closed. A new `Hold` keeps its files and memory until it is released. */
  readonly holds: Set<Hold>;
  /** The newest sequence number that reads see. */
  visibleSeq(): number;
  /** @throws ClosedError, ReadOnlyError */
  mustWrite(call: string): WriteQueue;
  /** @throws ReadOnlyError */
  background(): Background;
  /** Moves what is in memory into tables, also while the write queue is held. */
  flush(): Promise<void>;
}
