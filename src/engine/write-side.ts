/**
 * The parts that only a writable database has: the write queue, the background work that drains its memtables, and the
 * checks of its files. This file connects them to each other. A read-only database and a member have none of them.
 */

import type { Fs } from '../base/env.js';
import { Background } from './background/background.js';
import { CompactionRunner } from './background/compaction-runner.js';
import { FlushRunner } from './background/flush-runner.js';
import { RetentionSource } from './compaction/retention.js';
import { TrustedClock } from './compaction/trusted-clock.js';
import { KeyFileWatch } from './encryption/key-file-watch.js';
import type { LoggedMemtable } from './memtable/logged-memtable.js';
import type { DbParts } from './parts.js';
import type { ReadState } from './read-state/read-view.js';
import { DiskRoom } from './write/disk-room.js';
import { HiddenWrites } from './write/hidden-writes.js';
import type { ValuePlacement } from './write/value-placement.js';
import { WorkdirGuard } from './write/workdir-guard.js';
import type { WriteQueueHost } from './write/write-queue-host.js';
import { WriteQueue } from './write/write-queue.js';

export class WriteSide {
  readonly compaction: CompactionRunner;
  readonly background: Background;
  readonly queue: WriteQueue;
  readonly hiddenWrites: HiddenWrites;
  /** The guard and the watch exist only on a file system from which other programs can delete. */
  readonly guard: WorkdirGuard | undefined;
  readonly keyFiles: KeyFileWatch | undefined;

  /**
   * Starts the background work. `fs` is the file system that the program has given. `onSealed` must make reads use
   * `next` as the active memtable, and `onFlushed` must remove a memtable from them.
   */
  constructor(
    parts: DbParts,
    fs: Fs,
    placement: ValuePlacement,
    onSealed: (sealed: LoggedMemtable, next: LoggedMemtable) => void,
    onFlushed: (memtable: LoggedMemtable) => void,
  ) {
    const { env, options, core, tree } = parts;
    const time = new TrustedClock(env.clock, core.report.isNew ? undefined : tree.manifest.times);
    const retention = new RetentionSource(env, core.snapshots, () => parts.visibleSeq(), time);
    this.compaction = new CompactionRunner(env, options, core, {
      retention,
      minValueLogInMemory: () => parts.state()?.minValueLogInMemory() ?? 0,
      minSeqInMemory: () => parts.state()?.minSeqInMemory() ?? 0,
    });
    const flush = new FlushRunner(env, core, retention);
    const background = (this.background = new Background(env, options, core, flush, this.compaction, {
      onFlushed,
      onPressureChanged: () => this.queue.resume(),
      onStuck: (error) => this.queue.rejectWaiting(error),
      writer: () => this.queue,
    }));
    const { valueLog, active, lastSeq, blockCache, hotKeys } = core;
    this.hiddenWrites = new HiddenWrites(parts, () => this.queue);
    const host = this.#queueHost(parts, placement, onSealed);
    this.queue = new WriteQueue(env, host, valueLog, active, lastSeq, blockCache.rows, hotKeys.writes);
    this.guard = WorkdirGuard.of(fs, core, this.queue, () => parts.flush());
    this.keyFiles = this.guard && env.encryption && new KeyFileWatch(env, env.encryption);
    for (const memtable of core.sealed) background.addSealed(memtable);
    background.kick();
  }

  #queueHost(
    parts: DbParts,
    placement: ValuePlacement,
    onSealed: (sealed: LoggedMemtable, next: LoggedMemtable) => void,
  ): WriteQueueHost {
    const { core } = parts;
    const { background } = this;
    const beginFlush = (): boolean =>
      this.queue.pausesToRotate() || (this.queue.rotate() && background.mustAwaitFlush());
    const room = new DiskRoom(core, background, () => parts.state() as ReadState, beginFlush);
    return {
      hasDiskFor: (log, values, isDelete) => room.admits(2 * log + values, isDelete),
      hiddenWrites: this.hiddenWrites,
      mayRotate: (isFlush) => !background.mustWait(isFlush),
      nextMemtable: (bytes, entries) => {
        const sealed = (parts.state() as ReadState).active;
        const next = core.createMemtable(bytes, entries, sealed);
        sealed.isSealed = true;
        onSealed(sealed, next);
        background.addSealed(sealed);
        return next;
      },
      isSeparated: (family, key, length) => placement.isSeparated(family, key, length),
      beforeWrite: () => this.guard?.beforeWrite(),
      onFailure: (error) => parts.env.log.write('error', 'writes stopped after a failure', { message: String(error) }),
      logs: core,
      history: core.history,
      names: core.tree.names,
      onRangeDelete: () => background.watchRangeDeletes(),
      onVisible: (memtable) => background.onWrite(memtable),
      delayMs: (bytes) => background.delayMs(bytes),
    };
  }
}
