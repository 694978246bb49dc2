/**
 * Keeps a member's read-only engine at the position that the owner has published (head.ts). If only the WAL has grown,
 * that takes one read of the new records. After any change of the manifest, it takes a refresh.
 *
 * The files may hold more than the head shows, such as a record that the owner is about to publish. Those entries are
 * loaded, but stay invisible. They also stay invisible after the owner's death, until the next owner publishes them,
 * so that all members see them at the same time.
 */

import type { Clock, FsFile, MemberSite } from '../../../base/env.js';
import type { Place } from '../../../engine/changes/place.js';
import type { Tailer } from '../../../engine/core/core.js';
import { NO_KEY } from '../../../engine/memtable/memtable.js';
import type { DbParts } from '../../../engine/parts.js';
import { Head, LEASE_MS } from '../head.js';

/** The WAL grows fast if it gets this many entries between two ticks. */
const FAST_ENTRIES_MIN = 500;
/** A member stays lazy for this many ticks after the WAL last grew fast, so that it leaves the CPU to a takeover. */
const LAZY_TICKS = 20;
/** A member skips at most this many ticks in a row, because it keeps deleted files open meanwhile. */
const SKIPS_MAX = 300;

export class HeadFollower {
  readonly #parts: DbParts;
  readonly #tailer: Tailer;
  readonly #site: MemberSite;
  readonly #clock: Clock;
  readonly #head = new Head();
  /** The start of the lease on an idle head, on the monotonic clock. */
  #leasedAtMs = -Infinity;
  /** Undefined while the workdir has no head. */
  #file: FsFile | undefined;
  /** The manifest that the head named before the last refresh. */
  #manifest = 0;
  #manifestBytes = 0;
  /** The owner's newest segment before the last refresh. */
  #activeLog = 0;
  /** The sequence number that `skipsTick` has last seen. */
  #lazySeq = 0;
  /** The ticks for which the member stays lazy, and those that it has skipped since the engine last advanced. */
  #lazyTicks = 0;
  #skips = 0;
  /** True if the engine has yet to reach the head that was last read. */
  #isBehind = true;
  /** The highest sequence number that was loaded when the visible one was last set. */
  #loadedSeq = 0;
  #isStopped = false;
  /** Counts the changes of the head. */
  changes = 0;

  constructor(parts: DbParts, site: MemberSite) {
    this.#parts = parts;
    this.#tailer = parts.core.tailer as Tailer;
    this.#site = site;
    this.#clock = parts.env.clock;
  }

  /**
   * Hides what the engine has loaded, until the head shows it. `isOwnerless` is true if there is proof that no owner
   * has run since the engine was opened. A head from before the last boot may then lack durable writes, so all that is
   * loaded stays visible. @throws IoError
   */
  start(isOwnerless: boolean): void {
    this.#readHead();
    const isCurrent = this.#head.isValid && this.#tailer.isOfThisBoot(this.#head.activeLog);
    if (!isOwnerless || isCurrent) this.#parts.setVisibleSeq(0);
  }

  /** The highest sequence number that an owner is known to have published. */
  get seenSeq(): number {
    return Math.max(this.#parts.visibleSeq(), this.#lazySeq);
  }

  /** True if the writes up to `seq` are as durable as they have asked to be. @throws IoError */
  isSynced(seq: number): boolean {
    const head = this.#head;
    if (head.isValid && seq <= head.synced.seq) return true;
    if (!this.#isStopped) this.#readHead();
    return head.isValid && seq <= head.synced.seq;
  }

  /** The end of the synced WAL as of the last `catchUp`, where a new watch starts. */
  get end(): Place {
    const { log, end, chain } = this.#head.synced;
    return { log, bytes: end, chain, skip: 0 };
  }

  /** @throws the errors of `Db.refresh`. The engine then shows a consistent state, which may be stale. */
  catchUp(): void {
    const nowMs = this.#head.isIdle ? this.#clock.monotonicMs() : -Infinity;
    // A clock that has not moved is too coarse for the lease, or the application's tests have frozen it.
    if (nowMs > this.#leasedAtMs && nowMs < this.#leasedAtMs + LEASE_MS) return;
    if (this.#isStopped) return;
    this.#readHead();
    if (this.#isBehind) this.#advance();
    else this.#leasedAtMs = nowMs;
  }

  /**
   * Returns true if a member that does not read should skip the `catchUp` of this tick. While it writes and the WAL
   * grows fast, it waits until the owner has flushed the memtable, so that most entries never have to be
   * indexed. @throws IoError
   */
  skipsTick(hasWritten: boolean): boolean {
    if (this.#isStopped || (!hasWritten && this.#lazyTicks === 0)) return false;
    this.#readHead();
    const { activeLog, isFlushing, isValid } = this.#head;
    const { seq } = this.#head.visible;
    if (!isValid) return false;
    const isFast = hasWritten && seq - this.#lazySeq >= FAST_ENTRIES_MIN;
    this.#lazySeq = seq;
    this.#lazyTicks = isFast ? LAZY_TICKS : Math.max(0, this.#lazyTicks - 1);
    const isFlushed = activeLog !== this.#activeLog && !isFlushing;
    return this.#lazyTicks > 0 && !isFlushed && this.#skips++ < SKIPS_MAX;
  }

  #advance(): void {
    this.#skips = 0;
    const head = this.#head;
    const isSameTree = head.isValid && head.manifest === this.#manifest && head.manifestBytes === this.#manifestBytes;
    if (isSameTree && this.#tailer.readTo(head.visible.log, head.visible.end, this.#evict)) {
      this.#isBehind = false;
      this.#show(head.visible.seq);
    } else {
      this.#refresh();
    }
  }

  /**
   * Like `catchUp`, but refreshes even if the head is unchanged. That finds the writes of a program that is no member.
   */
  catchUpWithAll(): void {
    if (this.#isStopped) return;
    this.#readHead();
    this.#refresh();
  }

  /** Makes the next read open the head file again, because a new owner may have replaced it. */
  reopen(): void {
    this.#file?.close();
    this.#file = undefined;
  }

  /** Keeps the engine at its position for good. */
  stop(): void {
    this.#isStopped = true;
    this.reopen();
  }

  #readHead(): void {
    this.#file ??= this.#site.openHead();
    if (this.#file === undefined || !this.#head.read(this.#file)) return;
    this.#isBehind = true;
    this.#leasedAtMs = -Infinity;
    this.changes++;
  }

  #refresh(): void {
    const head = this.#head;
    const { manifest, manifestBytes } = head;
    this.#activeLog = head.activeLog;
    const seq = this.#parts.visibleSeq();
    this.#manifest = 0;
    try {
      this.#parts.refresh();
      [this.#manifest, this.#manifestBytes] = [manifest, manifestBytes];
      this.#isBehind = false;
    } finally {
      this.#parts.setVisibleSeq(seq);
      // A new table may lack the versions that the head had shown before the refresh, so only a later head is safe.
      this.#readHead();
      // A program that is no member may have compacted those versions away. If the head has just moved, an owner runs
      // instead.
      const isOutdated = !head.isValid || (!this.#isBehind && this.#tailer.hasLaterWriter(head.activeLog));
      this.#show(isOutdated ? Infinity : head.visible.seq);
    }
  }

  /**
   * Raises the visible sequence number, as far as the entries are loaded. It falls only if another database has
   * replaced this one.
   */
  #show(seq: number): void {
    const parts = this.#parts;
    const before = parts.visibleSeq();
    const shown = Math.min(Math.max(before, seq), this.#tailer.lastSeq);
    // While entries were loaded but invisible, reads may have cached the rows that they replace.
    if (shown > before && this.#loadedSeq > before) parts.core.blockCache.rows.clear();
    parts.setVisibleSeq(shown);
    this.#loadedSeq = this.#tailer.lastSeq;
  }

  readonly #evict = (hash: number): void => {
    const { rows } = this.#parts.core.blockCache;
    if (hash === NO_KEY) rows.clear();
    else if (!rows.isEmpty) rows.remove(hash);
  };
}
