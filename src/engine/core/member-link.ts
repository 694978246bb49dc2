/**
 * What the engine needs from a member of a database that several processes share (src/library/multi-process). A
 * member's engine is a read-only one. It follows the owner before each read, and hands its writes to a `RemoteWriter`
 * instead of a write queue.
 */

import type { EncodedRange } from '../../base/key-range.js';
import type { Watch } from '../../base/rows/change.js';
import type { Consumer } from '../changes/consumer.js';
import type { Place } from '../changes/place.js';
import type { RemoteWriter } from './remote-writer.js';

/** A watch that the database or a shared handle can end. */
export interface OpenWatch extends Watch {
  readonly isOpen: boolean;
  readonly consumer: Consumer;
  /** Returns the position after all acknowledged writes. The watch must be open. */
  visibleEnd(): Place;
  /** True if a change before `place` may not have been delivered yet. The watch must be open. */
  isBehind(place: Place): boolean;
  /** Ends the watch. With an error, the consumer's next call of `next` rejects with it. */
  end(error?: unknown): void;
}

export interface WatchStart {
  readonly after: string | undefined;
  readonly signal: AbortSignal | undefined;
  /** If true, the watch does not make the database keep its change history. */
  readonly isTransient: boolean;
}

export interface MemberLink {
  /** Undefined in a read-only member. */
  readonly writer: RemoteWriter | undefined;
  /** Makes every acknowledged write visible. It never waits for another process. @throws the errors of `Db.refresh` */
  catchUp(): void;
  /**
   * Like `WriteQueue.untilSynced`, and it also waits for a takeover, whose recovery syncs the log. A read-only member
   * cannot ask the owner, and returns undefined.
   */
  untilSynced(seq: number): Promise<void> | undefined;
  /** Requires a writer. @throws BusyError */
  watch(range: EncodedRange, start: WatchStart): OpenWatch;
  /** Syncs the member's own writes, if any of them may not be durable yet. */
  syncOwn(): Promise<void>;
  /** Resolves when the writes and commits that this member has started have settled. Undefined if there are none. */
  untilWritten(): Promise<void> | undefined;
  /** Resolves when the pending writes have finished. */
  drain(): Promise<void>;
  /** Leaves the database. If this member runs the owner, that closes too. */
  close(): Promise<void>;
}
