/**
 * The storage of a simulated node, which distinguishes written from synced data. A crash keeps the synced state and a
 * random prefix of the later writes. Each write is atomic.
 *
 * Invariant: `visible` is `durable` plus `pending`, in order.
 */

import { RaftError } from '../../../src/base/errors.js';
import type { Prng } from '../../../src/base/prng.js';
import { entrySize } from '../../../src/raft/core/entry.js';
import {
  ConfState,
  Entry,
  ENTRY_NORMAL,
  HardState,
  NO_DATA,
  Snapshot,
  type InitialState,
  type RaftStorage,
} from '../../../src/raft/core/index.js';

/** An atomic write. */
export interface DiskWrite {
  readonly hardState?: HardState | undefined;
  readonly entries?: readonly Entry[] | undefined;
  /** A snapshot from the leader, which replaces the log. */
  readonly snapshot?: Snapshot | undefined;
  /** A snapshot that this node took. The log is kept, except for the entries up to `compactTo`. */
  readonly ownSnapshot?: Snapshot | undefined;
  readonly compactTo?: number | undefined;
}

/** A log with hard state and snapshot; `entries[0]` stands for the last compacted entry. */
export class DiskState {
  hardState = new HardState(0, 0, 0);
  snapshot = new Snapshot(0, 0, new ConfState(), NO_DATA);
  entries: Entry[] = [placeholder(0, 0)];

  clone(): DiskState {
    const copy = new DiskState();
    copy.hardState = this.hardState;
    copy.snapshot = this.snapshot;
    copy.entries = this.entries.slice();
    return copy;
  }

  /** Index of the last compacted entry. */
  get offset(): number {
    return (this.entries[0] as Entry).index;
  }

  get lastIndex(): number {
    return this.offset + this.entries.length - 1;
  }

  /** Returns the term of an entry, or -1 if the index is outside the log. */
  term(index: number): number {
    return this.entries[index - this.offset]?.term ?? -1;
  }

  apply(write: DiskWrite): void {
    if (write.snapshot !== undefined) {
      this.snapshot = write.snapshot;
      this.entries = [placeholder(write.snapshot.index, write.snapshot.term)];
    }
    if (write.entries !== undefined) this.#append(write.entries);
    if (write.hardState !== undefined) this.hardState = write.hardState;
    if (write.ownSnapshot !== undefined) this.snapshot = write.ownSnapshot;
    if (write.compactTo !== undefined && write.compactTo > this.offset) {
      const first = placeholder(write.compactTo, this.term(write.compactTo));
      this.entries.splice(0, write.compactTo + 1 - this.offset, first);
    }
  }

  #append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    const skip = Math.max(0, this.offset + 1 - first.index);
    const at = first.index + skip - this.offset;
    if (at > this.entries.length) throw new Error(`disk: append at ${first.index} leaves a gap`);
    if (skip >= entries.length) return;
    this.entries.length = at;
    for (let i = skip; i < entries.length; i++) this.entries.push(entries[i] as Entry);
  }
}

export class Disk implements RaftStorage {
  visible = new DiskState();
  durable = new DiskState();
  pending: DiskWrite[] = [];
  /** The result of initialState(). The node sets it when it starts. */
  initial: InitialState = { hardState: this.visible.hardState, confState: new ConfState() };
  /** True while snapshots are temporarily unavailable. */
  isSnapshotBusy = false;
  /**
   * Takes a snapshot of the applied state. It must be current, because its configuration has to include the receiver.
   */
  snapshotNow: () => Snapshot = () => this.visible.snapshot;

  write(write: DiskWrite): void {
    this.visible.apply(write);
    this.pending.push(write);
  }

  sync(): void {
    for (const write of this.pending) this.durable.apply(write);
    this.pending.length = 0;
  }

  crash(random: Prng): void {
    const kept = this.pending.length === 0 ? 0 : random.below(this.pending.length + 1);
    for (let i = 0; i < kept; i++) this.durable.apply(this.pending[i] as DiskWrite);
    this.pending.length = 0;
    this.visible = this.durable.clone();
  }

  initialState(): InitialState {
    return this.initial;
  }

  entries(lo: number, hi: number, bytesMax: number): Entry[] {
    const { offset, entries, lastIndex } = this.visible;
    if (lo <= offset) throw new RaftError('compacted', 'disk: compacted');
    if (hi > lastIndex + 1) throw new RaftError('unavailable', 'disk: unavailable');
    const found: Entry[] = [];
    let size = 0;
    for (let i = lo - offset; i < hi - offset; i++) {
      const entry = entries[i] as Entry;
      size += entrySize(entry);
      if (found.length > 0 && size > bytesMax) break;
      found.push(entry);
    }
    return found;
  }

  term(index: number): number {
    const term = this.visible.term(index);
    if (term !== -1) return term;
    const isOld = index < this.visible.offset;
    throw new RaftError(isOld ? 'compacted' : 'unavailable', 'disk: no such entry');
  }

  lastIndex(): number {
    return this.visible.lastIndex;
  }

  firstIndex(): number {
    return this.visible.offset + 1;
  }

  snapshot(): Snapshot | undefined {
    return this.isSnapshotBusy ? undefined : this.snapshotNow();
  }
}

function placeholder(index: number, term: number): Entry {
  return new Entry(ENTRY_NORMAL, term, index, NO_DATA);
}
