/**
 * The deduplication table of a region. A write that a client sends again gets the first result and is not executed
 * twice. Request ids travel in the log entries, and every replica adds them to the table of its store (request-ids.ts).
 *
 * An id that is missing there is certainly new only if the client first sent it after two points in time. Otherwise the
 * leader cannot tell, and reports an unknown outcome:
 *
 * - when the store applied the newest id that it has evicted;
 * - when the replica started, if it has not seen all entries of its keys, as after a Raft snapshot or a restart with a
 *   truncated log.
 */

import type { Clock } from '../../../base/env.js';
import { MIB } from '../../../base/limits.js';
import { type Entry, ENTRY_NORMAL } from '../../../raft/core/index.js';
import type { RegionLog } from '../../../raft/log/region-log.js';
import { decodeCommands, type RequestRecord } from '../region/entry.js';
import type { RegionMeta } from '../region/metadata.js';
import type { RequestIds } from './request-ids.js';

/** At startup, the table is rebuilt from at most this much of the log. */
const LOG_BYTES_MAX = 64 * MIB;

export class DeduplicationTable {
  readonly #ids: RequestIds;
  /** The store may never have seen writes to this region that were first sent up to this monotonic time. */
  #unseenMs: number;

  constructor(ids: RequestIds, unseenMs: number) {
    this.#ids = ids;
    this.#unseenMs = unseenMs;
  }

  /** True if the table holds every applied write that was first sent at this monotonic time or later. */
  covers(sentMs: number): boolean {
    return sentMs > this.#unseenMs && sentMs > this.#ids.evictedMs;
  }

  /** Returns the table for the new region of a split, to which a client may send its retry. */
  split(): DeduplicationTable {
    return new DeduplicationTable(this.#ids, this.#unseenMs);
  }

  /** Takes over the keys of a merged region. */
  absorb(other: DeduplicationTable): void {
    this.#unseenMs = Math.max(this.#unseenMs, other.#unseenMs);
  }

  /** See `RequestIds.find`. */
  find(client: number, number: number): number | Uint8Array | undefined {
    return this.#ids.find(client, number);
  }

  add(command: RequestRecord, nowMs: number): void {
    this.#ids.add(command, nowMs);
  }
}

/**
 * Rebuilds the table from the Raft log when a replica starts. The log lacks the request ids of truncated entries, of a
 * parent region and of merged regions.
 */
export function loadDeduplicationTable(
  ids: RequestIds,
  log: RegionLog,
  { applied, parents, merged }: RegionMeta,
  clock: Clock,
): DeduplicationTable {
  const nowMs = clock.monotonicMs();
  const skipped = Math.max(0, log.dataBytes - LOG_BYTES_MAX);
  // A log that fits is read from its first entry. `indexWithin(0)` would skip a leader's empty entry, so the log would
  // look truncated.
  const first = skipped === 0 ? log.firstIndex() : log.indexWithin(skipped) + 1;
  for (let index = first; index <= applied; index++) {
    const [entry] = log.entries(index, index + 1, Infinity) as [Entry];
    if (entry.data.length === 0 || entry.type !== ENTRY_NORMAL) continue;
    for (const command of decodeCommands(entry.data, `entry ${index}`)) ids.add(command, nowMs);
  }
  const isComplete = first <= 2 && parents.length === 0 && merged.length === 0;
  return new DeduplicationTable(ids, isComplete ? Number.NEGATIVE_INFINITY : nowMs);
}
