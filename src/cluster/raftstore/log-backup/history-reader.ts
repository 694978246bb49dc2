/**
 * Reads the changes of many regions for a backup follower. Unlike a watch, the read closes no version and waits for no
 * lock, because the follower's resolved timestamp (resolve-ts.ts) has shown that the changes which it asks for are
 * complete.
 */

import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import { CHANGE_COST } from '../../rpc/messages/changes.js';
import { HISTORY_PARTS_MAX, type HistoryCall, type HistoryPage, type HistoryPart } from '../../rpc/messages/follow.js';
import { aboveOf, pageOf } from '../changefeed/changes-page.js';
import { type FoundChanges, StoredChanges } from '../changefeed/stored-changes.js';
import type { RunHistory } from '../lifecycle/run-history.js';
import { familyNameOf } from '../mvcc/region-reader.js';
import type { Peer } from '../peer.js';
import { checkNotMerging, checkRangeInRegion } from '../region-checks.js';
import type { Regions } from '../regions.js';
import { found, refusedFor, type Reply } from '../responses.js';

export interface HistoryReaderHost {
  readonly clock: Clock;
  readonly db: ClusterDb;
  readonly regions: Regions;
  readonly runs: RunHistory;
}

/** A call begins no further part after this time, so that the caller can tell a slow store from a dead one. */
const CALL_MS = 1_000;
/** The reader lets other requests run after this many parts. */
const PARTS_PER_TURN = 16;

export class HistoryReader {
  readonly #host: HistoryReaderHost;
  /**
   * Separate from the scans of watchers, which must not be served a result that only a resolved timestamp has declared
   * complete.
   */
  readonly #stored: StoredChanges;

  constructor(host: HistoryReaderHost) {
    this.#host = host;
    this.#stored = new StoredChanges(host.db, host.clock, true);
  }

  /**
   * Reads the leading parts of a call. An error is reported only for the first part. The caller stops waiting after
   * `leftMs`.
   */
  async read({ parts, upTo, bytesMax }: HistoryCall, leftMs: number): Promise<Reply> {
    const { clock } = this.#host;
    const startMs = clock.monotonicMs();
    const pages: HistoryPage[] = [];
    let bytesLeft = bytesMax;
    for (const part of parts.slice(0, HISTORY_PARTS_MAX)) {
      let page: HistoryPage;
      try {
        page = await this.#page(part, upTo, bytesLeft, startMs + leftMs);
      } catch (error) {
        if (pages.length === 0) return refusedFor(error);
        break;
      }
      pages.push(page);
      for (const { key, value } of page.rows) {
        bytesLeft -= CHANGE_COST + key.length + (value?.length ?? 0);
      }
      if (page.next !== undefined || bytesLeft <= 0) break;
      if (clock.monotonicMs() - startMs > CALL_MS) break;
      if (pages.length % PARTS_PER_TURN === 0) await clock.nextTurn();
    }
    return found({ kind: 'history', pages, runs: this.#host.runs.report });
  }

  async #page(part: HistoryPart, upTo: number, bytesMax: number, endMs: number): Promise<HistoryPage> {
    const leader = this.#leaderOf(part);
    // The result of a scan is kept for later calls, so it must not reach beyond the versions that the region has
    // closed.
    const last = Math.min(upTo, leader.region.maxVersion);
    const above = aboveOf(part.after);
    const changes = leader.changes.findRecent(part, above, last) ?? (await this.#scan(part, above, last, endMs));
    const { rows, to } = pageOf(changes, { bytesMax }, part.after, 0);
    const isEnd = to.key === undefined && to.version >= last;
    return {
      rows,
      next: isEnd ? undefined : to,
      cutAt: changes.cutAt,
      unordered: leader.requests.refused,
    };
  }

  async #scan(part: HistoryPart, above: number, upTo: number, endMs: number): Promise<FoundChanges> {
    const isWanted = (): boolean => {
      // A replica that no longer leads may have been removed, and its rows deleted.
      if (!this.#leaderOf(part).changes.keepsChangesAbove(above)) {
        const message = `Region ${part.regionId} no longer keeps the changes that the log lacks`;
        throw new NokvError('NOKV_HISTORY_GONE', message);
      }
      return this.#host.clock.monotonicMs() < endMs;
    };
    for (;;) {
      const changes = this.#stored.find(part, above, upTo);
      if (changes !== undefined) return changes;
      if (await this.#stored.read(part, above, upTo, isWanted)) continue;
      throw new NokvError('NOKV_TIMEOUT', 'Cannot read the changes in time', { retryable: true });
    }
  }

  /** @throws NokvError NOKV_INVALID, NOKV_NOT_LEADER, NOKV_EPOCH or NOKV_BUSY; CorruptionError for a lost range */
  #leaderOf(part: HistoryPart): Peer {
    familyNameOf(part.family);
    const peer = this.#host.regions.peers.get(part.regionId);
    if (peer?.leadsWithWholeLog !== true || peer.term !== part.term) {
      const message = 'Cannot answer: this store is not the leader';
      throw new NokvError('NOKV_NOT_LEADER', message, { retryable: true });
    }
    checkNotMerging(peer.region);
    checkRangeInRegion(peer.region, part);
    this.#host.db.lost.checkRange(part);
    return peer;
  }
}
