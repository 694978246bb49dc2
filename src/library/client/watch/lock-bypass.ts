/**
 * Delivers the changes of a range early while the lock of a slow transaction holds up its feed (range-feed.ts). It
 * serves consumers that need a change soon, and tolerate repeated and reordered changes, such as cache invalidation.
 * `watch` and backups must not use it.
 *
 * The bypass polls each region on its own, from the position of the feed, and asks the leader to pass old locks. It may
 * miss changes, so the feed still delivers every change afterwards. A change is delivered early only while the feed has
 * not reached it. The last delivery of each key is therefore always its newest change.
 */

import { type ChangedRow, type ChangePosition, PASS_LOCKS } from '../../../cluster/rpc/messages/changes.js';
import type { PendingCall } from '../routing/pending-call.js';
import { cutAtRegions, type Part, type RegionPart } from './range-feed.js';
import type { Watcher, WatchCalls } from './watch-calls.js';

export class LockBypass implements Watcher {
  readonly requests = new Map<PendingCall, (reason: Error) => void>();
  isStopped = false;
  readonly #calls: WatchCalls;
  readonly #family: number;
  readonly #onRow: (row: ChangedRow) => void;
  /** The version up to which the feed has delivered changes. */
  #feedVersion = 0;
  /**
   * The bypass ends when the feed has passed this version, which covers the lock and all changes that were delivered
   * early.
   */
  #goal = 0;

  constructor(calls: WatchCalls, family: number, onRow: (row: ChangedRow) => void) {
    this.#calls = calls;
    this.#family = family;
    this.#onRow = onRow;
  }

  /** Starts at the position of a feed that waits for the transaction with this startTs. @throws ClosedError */
  start(parts: readonly Part[], startTs: number): void {
    this.#goal = startTs;
    this.#calls.enter(this);
    // The feed meets and reports any lasting error itself, and starts a new bypass if it is still held up.
    for (const part of parts) this.#follow(part).catch(() => this.stop());
  }

  /** Called with the position of the feed after each of its batches. */
  onFeedMoved({ version, key }: ChangePosition): void {
    this.#feedVersion = version;
    if (key === undefined && version >= this.#goal) this.stop();
  }

  stop(): void {
    this.isStopped = true;
    this.#calls.leave(this);
  }

  /**
   * Follows a part until `stop` rejects its request. A part that spans regions continues as one part for each region.
   */
  async #follow(part: Part): Promise<unknown> {
    let regions: readonly RegionPart[] = [];
    for (let { after } = part; regions.length <= 1;) {
      try {
        regions = cutAtRegions(this.#calls.nodes.routes, [{ ...part, after }]);
        if (regions.length === 1) after = await this.#poll(regions[0] as RegionPart);
      } catch (error) {
        if (this.isStopped) throw error;
        await this.#calls.recover(error);
      }
    }
    return Promise.all(regions.map((one) => this.#follow(one)));
  }

  /** Delivers the next changes of a region, and returns the position after them. */
  async #poll({ regionId, start, end, after }: RegionPart): Promise<ChangePosition> {
    const calls = this.#calls;
    const limits = { upTo: PASS_LOCKS, waitMs: calls.waitMs(), bytesMax: calls.pageBytes(1) };
    const call = { family: this.#family, start, end, after, sinceMs: 0, ...limits };
    const { rows, to } = await calls.fetch(this, regionId, call);
    for (const row of rows) {
      if (this.isStopped || row.version <= this.#feedVersion) continue;
      this.#goal = Math.max(this.#goal, row.version);
      this.#onRow(row);
    }
    return to;
  }
}
