/**
 * The writer's side of reads from other threads. It posts each new read state to the readers, and keeps a replaced
 * state, with its files and memory, until no reader uses it. It costs nothing while there are no readers.
 *
 * It must be used from the thread that owns the database.
 */

import type { ThreadChannel, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { Core } from '../core/core.js';
import { toSent } from '../encryption/encrypted-fs.js';
import { newIdentity } from '../files/unique-identity.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import type { ReadState } from '../read-state/read-view.js';
import { DESCRIPTORS_PER_READER } from '../shared/file-budget.js';
import {
  type DbHandle,
  GREETING,
  DEAD_KEYS,
  type SeeksMessage,
  SHARED_FORMAT,
  type SharedMemtable,
  type StateMessage,
} from '../shared/messages.js';
import { WriteControl } from '../shared/write-control.js';
import type { WriteQueue } from '../write/write-queue.js';

/** The interval between checks for unused states, and for reader threads that exited without closing their reader. */
const LOOK_MS = 250;

export class SharedReads {
  readonly handle: DbHandle;
  readonly #core: Core;
  readonly #queue: WriteQueue;
  readonly #state: () => ReadState | undefined;
  readonly #control = new WriteControl();
  readonly #channel: ThreadChannel;
  /**
   * The retained states that readers may be using, oldest first. The last is the current one. Empty if there are no
   * readers.
   */
  readonly #posted: { readonly epoch: number; readonly state: ReadState }[] = [];
  #epoch = 0;
  /** The tables and memtables that readers already know, by file number and by WAL segment number. */
  #tables = new Set<number>();
  #memtables = new Set<number>();
  #timer: Timer | undefined = undefined;

  /** `state` gives undefined once the database is closed. @throws NokvError NOKV_INVALID where there are no threads */
  constructor(core: Core, queue: WriteQueue, state: () => ReadState | undefined) {
    const { env, workdir } = core;
    if (env.threads === undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot share reads: this environment has no threads');
    }
    const channel = `nokv ${newIdentity(env.random)}`;
    this.#core = core;
    this.#queue = queue;
    this.#state = state;
    this.#channel = env.threads.join(channel, (message) => this.#onMessage(message));
    this.handle = {
      nokv: SHARED_FORMAT,
      workdir,
      channel,
      control: this.#control.memory,
      thread: env.threads.current,
      prefixFilters: core.options.prefixFilters,
      ...(env.encryption && { encryption: toSent(env.encryption) }),
    };
  }

  /** Called with each new read state. */
  publish(state: ReadState): void {
    if (this.#posted.length > 0) this.#post(state, false);
  }

  /** Readers are refused from now on. */
  close(): void {
    this.#control.close();
    this.#end();
    this.#channel.close();
  }

  #onMessage(message: unknown): void {
    const state = this.#state();
    if (typeof message === 'number') state?.tree.l0Seeks.add(message satisfies SeeksMessage);
    if (typeof message === 'string' && message.startsWith(DEAD_KEYS)) {
      const costs = JSON.parse(message.slice(DEAD_KEYS.length)) as [number, number][];
      for (const [file, seeks] of costs) state?.tree.deadKeyCosts.add(file, seeks);
    }
    if (message !== GREETING || state === undefined) return;
    this.#makeRoomFor(this.#control.threads().length);
    if (this.#posted.length === 0) {
      this.#begin();
      this.#post(state, true);
    } else {
      // Other readers already have this epoch, so post it again in full without starting a new one.
      this.#channel.post(this.#describe(this.#epoch, state, true));
    }
    this.#control.answer();
  }

  #makeRoomFor(readers: number): void {
    this.#core.tree.setDescriptorsAside(readers * DESCRIPTORS_PER_READER);
  }

  #begin(): void {
    const queue = this.#queue;
    queue.shared = this.#control;
    this.#core.snapshots.pinnedElsewhere = () => this.#control.pins();
    this.#control.clearRows();
    this.#control.publish(queue.visibleSeq);
    this.#lookLater();
  }

  #end(): void {
    this.#queue.shared = undefined;
    this.#core.snapshots.pinnedElsewhere = undefined;
    this.#timer?.cancel();
    for (const { state } of this.#posted.splice(0)) state.release();
  }

  #post(state: ReadState, isWhole: boolean): void {
    state.retain();
    const epoch = ++this.#epoch;
    this.#posted.push({ epoch, state });
    // Post the message first, because a reader that sees the new epoch expects the message to be there.
    this.#channel.post(this.#describe(epoch, state, isWhole));
    this.#control.epoch = epoch;
    this.#releaseUnread();
  }

  #describe(epoch: number, state: ReadState, isWhole: boolean): StateMessage {
    const { version } = state.tree;
    const metas = version.levels.flat();
    const memtables = [state.active, ...state.sealed];
    const knownTables = isWhole ? new Set<number>() : this.#tables;
    const knownMemtables = isWhole ? new Set<number>() : this.#memtables;
    this.#tables = new Set(metas.map(({ fileNumber }) => fileNumber));
    this.#memtables = new Set(memtables.map(({ logNumber }) => logNumber));
    return {
      epoch,
      isWhole,
      memtables: memtables.map((one) => describe(one, knownMemtables.has(one.logNumber))),
      levels: version.levels.map((level) => level.map(({ fileNumber }) => fileNumber)),
      metas: metas.filter(({ fileNumber }) => !knownTables.has(fileNumber)),
      valueLog: version.valueLog,
    };
  }

  #releaseUnread(): void {
    const lowest = this.#control.lowestHeld(this.#epoch);
    while ((this.#posted[0]?.epoch ?? lowest) < lowest) this.#posted.shift()?.state.release();
  }

  #lookLater(): void {
    this.#timer = this.#core.env.clock.setTimer(LOOK_MS, () => {
      const threads = this.#control.threads();
      for (const thread of threads) {
        if (this.#core.env.threads?.isAlive(thread) === false) this.#control.forget(thread);
      }
      this.#releaseUnread();
      this.#makeRoomFor(threads.length);
      if (threads.length === 0) this.#end();
      else this.#lookLater();
    });
  }
}

function describe(table: LoggedMemtable, isKnown: boolean): SharedMemtable {
  const { logNumber, minValueLog, memtable } = table;
  return { logNumber, minValueLog, descriptor: isKnown ? undefined : memtable.descriptor() };
}
