/**
 * The deduplication table of a region: the request ids of its most recent writes, with their results. A write that a client sends
 * again gets the first result and is not executed twice. Request ids travel in the log entries, so every replica builds the same
 * table.
 *
 * The table is bounded. A request id that is missing from it is certainly new only if the client first sent it after this replica
 * applied the newest id that has been evicted. Otherwise the leader cannot tell, and reports an unknown outcome.
 */
import type { Env } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import { type Entry, ENTRY_NORMAL } from '../../raft/core/index.js';
import type { RegionLog } from '../../raft/log/region-log.js';
import { decodeCommands, type RequestRecord } from '../region/entry.js';
import type { RegionMeta } from '../region/metadata.js';

/** At startup, the table is rebuilt from at most this much of the log. */
const LOG_BYTES_MAX = 64 * MIB;
/** The number of request ids that each region keeps. */
export const REQUEST_IDS_MAX = 200_000;

export class DeduplicationTable {
  readonly #max: number;
  /** The results by client id, and then by the client's sequence number. */
  readonly #results: Map<number, Map<number, number>>;
  /** The request ids in log order. Those before `#first` are evicted. */
  #order: RequestRecord[];
  /** For each element of `#order`, the monotonic time at which it was applied. */
  #times: number[];
  #first: number;
  /** A request that was first sent up to this monotonic time may have been evicted. */
  evictedMs: number;

  /** `forgottenMs` is the current time if earlier request ids are missing from the table, and otherwise -Infinity. */
  constructor(forgottenMs: number, max = REQUEST_IDS_MAX) {
    this.#max = max;
    this.#results = new Map();
    this.#order = [];
    this.#times = [];
    this.#first = 0;
    this.evictedMs = forgottenMs;
  }

  /** Copies the table for the new region of a split, to which a client may send its retry. */
  copy(): DeduplicationTable {
    const copy = new DeduplicationTable(this.evictedMs, this.#max);
    for (let i = this.#first; i < this.#order.length; i++) {
      copy.add(this.#order[i] as RequestRecord, this.#times[i] as number);
    }
    return copy;
  }

  /** Adds the table of a merged region, interleaved in the order in which this store applied the requests. */
  absorb(other: DeduplicationTable): void {
    const [order, times] = [this.#order, this.#times];
    let [i, j] = [this.#first, other.#first];
    this.#results.clear();
    [this.#order, this.#times, this.#first] = [[], [], 0];
    this.evictedMs = Math.max(this.evictedMs, other.evictedMs);
    while (i < order.length || j < other.#order.length) {
      const [atMs, otherMs] = [times[i] ?? Infinity, other.#times[j] ?? Infinity];
      if (atMs <= otherMs) this.add(order[i++] as RequestRecord, atMs);
      else this.add(other.#order[j++] as RequestRecord, otherMs);
    }
  }

  /** Returns the result of a known request: the index of its failed condition, or -1 if it was written. */
  find(client: number, number: number): number | undefined {
    return this.#results.get(client)?.get(number);
  }

  add(command: RequestRecord, nowMs: number): void {
    const { client, number, unmet } = command;
    let results = this.#results.get(client);
    if (results === undefined) this.#results.set(client, (results = new Map<number, number>()));
    results.set(number, unmet);
    this.#order.push(command);
    this.#times.push(nowMs);
    if (this.#order.length - this.#first > this.#max) this.#evictOldest();
  }

  #evictOldest(): void {
    const { client, number } = this.#order[this.#first] as RequestRecord;
    this.evictedMs = Math.max(this.evictedMs, this.#times[this.#first] as number);
    const results = this.#results.get(client);
    results?.delete(number);
    if (results?.size === 0) this.#results.delete(client);
    this.#first++;
    if (this.#first < this.#max) return;
    this.#order = this.#order.slice(this.#first);
    this.#times = this.#times.slice(this.#first);
    this.#first = 0;
  }
}

/**
 * Rebuilds the table from the Raft log at startup. Request ids in truncated entries or in the log of a parent region count as
 * evicted now.
 */
export function loadDeduplicationTable(
  log: RegionLog,
  { applied, parents }: RegionMeta,
  { clock, simulation }: Pick<Env, 'clock' | 'simulation'>,
): DeduplicationTable {
  const nowMs = clock.monotonicMs();
  const skipped = Math.max(0, log.dataBytes - LOG_BYTES_MAX);
  const first = Math.max(log.firstIndex(), log.indexWithin(skipped) + 1);
  const known = new DeduplicationTable(
    first > 2 || parents.length > 0 ? nowMs : Number.NEGATIVE_INFINITY,
    simulation?.knob('deduplicatedWritesMax', REQUEST_IDS_MAX),
  );
  for (let index = first; index <= applied; index++) {
    const [entry] = log.entries(index, index + 1, Infinity) as [Entry];
    if (entry.data.length === 0 || entry.type !== ENTRY_NORMAL) continue;
    for (const command of decodeCommands(entry.data, `entry ${index}`)) known.add(command, nowMs);
  }
  return known;
}
