/** Writes the head (head.ts) whenever more of the database has become visible or synced, or its files have changed. */

import type { HeadFile, OwnerSite } from '../../../base/env.js';
import { IoError, NokvError } from '../../../base/errors.js';
import { RECORD_HEADER_BYTES } from '../../../base/record-log/record-log.js';
import { runSoon } from '../../../base/time/microtask.js';
import type { DbParts } from '../../../engine/parts.js';
import type { WriteGroup } from '../../../engine/write/write-group.js';
import type { WritePublisher } from '../../../engine/write/write-queue-host.js';
import type { WriteQueue } from '../../../engine/write/write-queue.js';
import { Head, LEASE_MS, type LogEnd } from '../head.js';

/** An owner creates the head again at most this often, because it has to keep writing to each earlier file. */
const RESTORES_MAX = 64;

/** Moves a position in the WAL behind the record of a group. */
function moveBehind(position: LogEnd, { memtable: { logNumber, view }, recordStart }: WriteGroup): void {
  position.log = logNumber;
  position.end = recordStart + RECORD_HEADER_BYTES + view.getUint32(recordStart + 4, true);
  position.chain = view.getUint32(recordStart, true);
}

export class Publisher implements WritePublisher {
  /**
   * Set once the head could not be written. Members may then miss visible writes, so the owner must not acknowledge
   * any.
   */
  failure: unknown = undefined;
  readonly #parts: DbParts;
  readonly #queue: WriteQueue;
  /**
   * The file in the workdir, followed by those that were deleted or replaced. Members may still have the latter open.
   */
  readonly #files: [HeadFile, ...HeadFile[]];
  readonly #block: OwnerSite['block'];
  readonly #head = new Head();
  /** The visible sequence number at the last tick. */
  #tickedSeq = -1;
  /** True if the last tick has found the file displaced. */
  #wasDisplaced = false;

  /** Publishes the recovered state. @throws IoError */
  constructor(parts: DbParts, queue: WriteQueue, file: HeadFile, block: OwnerSite['block']) {
    this.#parts = parts;
    this.#queue = queue;
    this.#files = [file];
    this.#block = block;
    // The members may hold leases from the previous owner.
    this.#head.read(file);
    this.#endIdle();
    // Recovery has synced all that it has found.
    Object.assign(this.#head.synced, this.#head.visible);
    this.refresh();
    if (this.failure !== undefined) throw this.failure;
    queue.publisher = this;
  }

  madeVisible(group: WriteGroup): void {
    this.#endIdle();
    moveBehind(this.#head.visible, group);
    this.#write();
  }

  madeSynced(group: WriteGroup): void {
    const { visible, synced } = this.#head;
    this.#endIdle();
    if (group.lastSeq === this.#queue.visibleSeq) moveBehind(visible, group);
    moveBehind(synced, group);
    this.#write();
  }

  ingested(): void {
    this.#endIdle();
    this.#moveToActiveLog();
    this.#write();
  }

  rotated(): void {
    this.#write();
  }

  /** Publishes what flushes and compactions have changed, so that the members close obsolete files. */
  refresh(): void {
    if (this.#queue.isAtVisibleEnd) this.#moveToActiveLog();
    this.#write();
  }

  /** Like `refresh`, and marks the head as idle if nothing has been written since the last tick. */
  tick(): void {
    const { visibleSeq } = this.#queue;
    this.#head.isIdle = this.#block !== undefined && visibleSeq === this.#tickedSeq;
    this.#tickedSeq = visibleSeq;
    this.refresh();
  }

  /**
   * Publishes the head again if its file was deleted or replaced, as by `git clean`. A member that opens the file would
   * otherwise never see another write. It does nothing if the workdir has moved, or has lost its manifest too. @throws
   * IoError
   */
  restore(site: OwnerSite): void {
    const [displaced] = this.#files;
    if (this.failure !== undefined || displaced.isDisplaced?.() !== true) return;
    if (!this.#ownsWorkdir()) return;
    if (this.#files.length > RESTORES_MAX) {
      const reason = `the file was deleted or replaced more than ${RESTORES_MAX} times`;
      throw new IoError({ op: 'open', path: displaced.path, errno: 'ESTALE' }, { reason });
    }
    const file = site.createHead();
    try {
      this.#head.copyTo(file);
    } catch (error) {
      file.close();
      throw error;
    }
    this.#files.unshift(file);
  }

  /**
   * Calls `restore` for read-only members, which never greet the owner. It waits for a second tick, because a new file
   * would disturb a command that is deleting the whole workdir.
   */
  restoreOnTick(site: OwnerSite): void {
    try {
      const isDisplaced = this.#files[0].isDisplaced?.() === true;
      if (isDisplaced && this.#wasDisplaced) this.restore(site);
      this.#wasDisplaced = isDisplaced;
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.#parts.env.log.write('warn', 'head not published again', { message: error.message });
    }
  }

  /** Closes the files that `restore` has created. */
  close(): void {
    for (const file of this.#files.slice(0, -1)) file.close();
  }

  #ownsWorkdir(): boolean {
    const { env, tree } = this.#parts;
    tree.checkManifest();
    try {
      return tree.loss === undefined && env.fs.stat(tree.manifest.path) !== undefined;
    } catch (error) {
      if (error instanceof IoError && error.errno === 'ESTALE') return false;
      throw error;
    }
  }

  /** Ends the members' leases on an idle head. */
  #endIdle(): void {
    if (!this.#head.isIdle) return;
    this.#head.isIdle = false;
    this.#store();
    this.#block?.(LEASE_MS);
  }

  #moveToActiveLog(): void {
    // A database that was opened on a full disk has no WAL segment yet.
    const position = this.#queue.active.wal?.position;
    if (position === undefined) return;
    const end = { log: position.fileNumber, end: position.bytes, chain: position.chain };
    Object.assign(this.#head.visible, end);
    if (this.#queue.syncedSeq === this.#queue.visibleSeq) Object.assign(this.#head.synced, end);
  }

  #write(): void {
    const head = this.#head;
    const { manifest } = this.#parts.tree;
    head.visible.seq = this.#queue.visibleSeq;
    head.synced.seq = this.#queue.syncedSeq;
    head.manifest = manifest.fileNumber;
    head.manifestBytes = manifest.bytes;
    head.activeLog = this.#queue.active.logNumber;
    head.isFlushing = (this.#parts.state()?.sealed.length ?? 0) > 0;
    this.#store();
  }

  #store(): void {
    if (this.failure !== undefined) return;
    try {
      this.#head.write(...this.#files);
    } catch (error) {
      this.failure = error;
      // The queue is in the middle of a step, so it fails only after that step.
      runSoon(() => this.#queue.fail(error));
    }
  }
}
