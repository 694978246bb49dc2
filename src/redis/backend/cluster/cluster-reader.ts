/**
 * Fetches the rows, key listings and counts that command closures are missing. All fetches of a batch use one snapshot.
 * docs/internals/redis.md describes how Redis keys map to rows.
 */

import { compareArrays, EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { MIB } from '../../../base/limits.js';
import { collectionSpanOf } from '../../../base/rows/foreign-keys.js';
import { LEAD_MS_MAX } from '../../../cluster/raftstore/time/node-clocks.js';
import type { Result } from '../../../cluster/rpc/messages/calls.js';
import type { FoundRow, FoundValue, ReadSnapshot, ScanCall } from '../../../cluster/rpc/messages/kv.js';
import { keyAfter } from '../../../engine/key-range.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM } from '../../../engine/key.js';
import { type ClusterCalls, resultOf } from '../../../library/client/cluster-calls.js';
import { NO_EXPIRY, type StoredValue } from '../../backend.js';
import { exclusiveSpansOf, rowAfter, type RowSpan, spansOf } from '../../rows/row-keys.js';
import { EMPTY_KEY } from '../embedded/layout.js';
import { drawBetween, FEW_KEYS } from '../key-draw.js';
import { familyOfRow, storedKeyOfRow } from '../local-rows.js';
import { isLive } from '../view-rules.js';
import { READ_BYTES_MAX } from './command-limits.js';
import type { DeclaredRows } from './declared-rows.js';
import { type KeyListing, SnapshotReads, type Wants } from './snapshot-reads.js';

/** The limit on the values in one response, in bytes. */
const PAGE_BYTES = 4 * MIB;
/** The limits on the keys in one request, which the leader serves without a pause. */
const KEYS_MAX = 4_000;
const KEYS_BYTES = MIB;
/**
 * The budget for fetched values, shared by all running batches. A batch exceeds its share by at most one page, unless a
 * single command needs more.
 */
const READ_BYTES = 64 * MIB;
const LISTING_KEYS_FIRST = 256;
const PAGE_ROWS = 10_000;
/** For this long, a time that the leader has reported is used to estimate the current time. */
const TIME_MS = 500;

type Named = readonly [name: string, key: Uint8Array];
type ScanResult = Extract<Result, { readonly kind: 'scan' }>;

type Scan = (range: Partial<ScanCall>) => Promise<Extract<Result, { readonly kind: 'scan' }>>;

/** Returns the column family of a row. The empty key is stored under a fixed name in the internal family. */
export function familyIn(key: Uint8Array): number {
  return key.length === 0 ? FAMILY_REPLICATED_SYSTEM : familyOfRow(key);
}

export function rowKeyIn(key: Uint8Array): Uint8Array {
  return key.length === 0 ? EMPTY_KEY : storedKeyOfRow(key);
}

export class ClusterReader {
  readonly #calls: ClusterCalls;
  /** The latest wall time that a leader has reported, and the monotonic time at which it arrived. */
  #reportedMs = 0;
  #reportedAtMs = -Infinity;
  /** The number of running batches. */
  batches = 0;

  constructor(calls: ClusterCalls) {
    this.#calls = calls;
  }

  /** Each running batch's share of READ_BYTES. */
  get batchBytes(): number {
    return READ_BYTES / Math.max(1, this.batches);
  }

  /**
   * Returns an empty set of reads at a timestamp from PD. Without one, the first response names the snapshot. Until
   * then, the current time is an estimate if a leader has reported its time recently, and unknown otherwise.
   */
  begin(at?: ReadSnapshot): SnapshotReads {
    const sinceMs = this.#calls.nowMs() - this.#reportedAtMs;
    const reads = new SnapshotReads(sinceMs < TIME_MS ? this.#reportedMs + Math.floor(sinceMs) : 0);
    if (at !== undefined) reads.begin(at, at.timeMs);
    return reads;
  }

  /**
   * Fetches what `wants` lists into `reads`. The first `needed` keys are read regardless of their size, and the others
   * within the batch's budget.
   * @throws (rejects) the errors of `ClusterCalls.run`
   */
  async fetch(wants: Wants, reads: SnapshotReads, needed: number): Promise<void> {
    const all = [...wants.keys];
    // A request reads one column family.
    for (const family of new Set(all.map(([, key]) => familyIn(key)))) {
      const isOwn = ([, key]: Named): boolean => familyIn(key) === family;
      await this.#get(all.filter(isOwn), reads, all.slice(0, needed).filter(isOwn).length);
    }
    if (wants.hasTime && !reads.hasAnswer) await this.#get([], reads, 0);
    for (const listing of wants.listings) await this.#extend(listing, reads);
    for (const db of wants.counts) await this.#count(db, reads);
    for (const [db, random] of wants.draws) {
      const [span] = exclusiveSpansOf(db);
      reads.drawn.set(db, await drawKey((scan) => this.scan({ ...span, ...scan }, reads), random));
    }
  }

  async #get(keys: readonly Named[], reads: SnapshotReads, needed: number): Promise<void> {
    const family = keys[0] === undefined ? FAMILY_DEFAULT : familyIn(keys[0][1]);
    // A command that needs more than a batch may read runs again after each fetch. Doubling keeps its cost linear.
    const bytesMax = reads.bytes < this.batchBytes ? 0 : Math.min(2 * reads.bytes, READ_BYTES_MAX);
    let done = 0;
    do {
      for (const found of await this.#getPage(family, pageOf(keys, done), reads)) {
        reads.rows.set((keys[done++] as Named)[0], takeValue(found, reads));
      }
    } while (done < keys.length && (done < needed || reads.bytes < Math.max(bytesMax, this.batchBytes)));
  }

  /** Fetches as many of the declared rows as fit into one page. @throws (rejects) as `fetch` */
  async fetchDeclared(declared: DeclaredRows, reads: SnapshotReads): Promise<void> {
    for (const found of await this.#getPage(FAMILY_DEFAULT, declared.keys, reads)) {
      declared.values.push(takeValue(found, reads) ?? null);
    }
    reads.declared = declared;
  }

  /** Returns the values of the leading keys. */
  async #getPage(
    family: number,
    keys: readonly Uint8Array[],
    reads: SnapshotReads,
  ): Promise<readonly (FoundValue | undefined)[]> {
    const bytes = keys.reduce((sum, key) => sum + key.length, 0);
    const call = { kind: 'get', family, keys, bytesMax: PAGE_BYTES, at: reads.at } as const;
    const result = resultOf('get', await this.#calls.run('read', call, bytes, reads.contention));
    this.#recordResponse(result, reads);
    return result.values;
  }

  #recordResponse({ at, nowMs }: Extract<Result, { readonly at: unknown }>, reads: SnapshotReads): void {
    // Only a realignment of the cluster time can set the leader's wall time back this far.
    const isRealigned = nowMs < this.#reportedMs - LEAD_MS_MAX;
    this.#reportedMs = isRealigned ? nowMs : Math.max(nowMs, this.#reportedMs);
    this.#reportedAtMs = this.#calls.nowMs();
    if (reads.at === undefined) reads.begin(at, nowMs);
    // In a realigned cluster, the time within a timestamp is ahead of wall time. Otherwise the leader's time is never
    // the earlier one.
    else if (!reads.hasAnswer) reads.nowMs = Math.min(reads.nowMs, nowMs);
    reads.hasAnswer = true;
  }

  /** Reads one page, by default only its keys, at the snapshot of `reads`. */
  async scan(
    {
      family = FAMILY_DEFAULT,
      start,
      end,
      isReverse = false,
      isKeysOnly = true,
      rowsMax = PAGE_ROWS,
      bytesMax = PAGE_BYTES,
    }: Partial<ScanCall>,
    reads: SnapshotReads,
  ): Promise<ScanResult> {
    const range = { family, start, end, isReverse, isKeysOnly };
    const limits = { rowsMax, bytesMax, at: reads.at };
    const call = { kind: 'scan', ...range, ...limits } as const;
    const result = resultOf('scan', await this.#calls.run('read', call, 0, reads.contention));
    this.#recordResponse(result, reads);
    return result;
  }

  /** Extends a listing to at least four times its length, so that a long one needs few rounds. */
  async #extend(listing: KeyListing, reads: SnapshotReads): Promise<void> {
    const { db, after } = listing;
    const length = Math.max(LISTING_KEYS_FIRST, 4 * listing.keys.length);
    const visit = ({ key }: FoundRow): boolean => listing.keys.push(key) < length;
    listing.isEnd = await this.visit(spansOf(db), listing.keys.at(-1) ?? after, length, reads, visit);
  }

  async #count(db: number, reads: SnapshotReads): Promise<void> {
    let [keys, expiring] = [0, 0];
    const count = ({ expiresAt }: FoundRow): boolean => {
      keys++;
      if (expiresAt !== NO_EXPIRY) expiring++;
      return true;
    };
    await this.visit(spansOf(db), undefined, Infinity, reads, count);
    if (db === 0 && !reads.rows.has('')) await this.#get([['', EMPTY_BYTES]], reads, 1);
    const empty = db === 0 ? reads.rows.get('') : undefined;
    if (empty !== undefined) keys++;
    if (empty !== undefined && empty.expiresAt !== NO_EXPIRY) expiring++;
    reads.counts.set(db, { keys, expiring });
  }

  /**
   * Calls `visit` for each live row of the spans, apart from those of library collections, after the key `after`, until
   * `visit` returns false. `expectedRows` limits the page size. Resolves to true if all rows have been visited.
   */
  async visit(
    spans: readonly RowSpan[],
    after: Uint8Array | undefined,
    expectedRows: number,
    reads: SnapshotReads,
    visit: (row: FoundRow) => boolean | Promise<boolean>,
  ): Promise<boolean> {
    const least = after === undefined ? EMPTY_BYTES : keyAfter(after);
    if (least === undefined) return true;
    for (const { start, end } of spans) {
      if (end !== undefined && compareArrays(least, end) >= 0) continue;
      const rest = { start: compareArrays(least, start) > 0 ? least : start, end };
      if (!(await this.#visitSpan(rest, expectedRows, reads, visit))) return false;
    }
    return true;
  }

  async #visitSpan(
    span: RowSpan,
    expectedRows: number,
    reads: SnapshotReads,
    visit: (row: FoundRow) => boolean | Promise<boolean>,
  ): Promise<boolean> {
    let start: Uint8Array | undefined = span.start;
    for (;;) {
      const page = await this.scan({ start, end: span.end, rowsMax: Math.min(expectedRows, PAGE_ROWS) }, reads);
      for (const row of page.rows) {
        const isWanted = !isLive(row.expiresAt, reads.nowMs) || collectionSpanOf(row.key) !== undefined || visit(row);
        if (isWanted !== true && !(await isWanted)) return false;
      }
      const last = page.rows.at(-1);
      start = last === undefined ? undefined : rowAfter(last.key);
      if (page.isEnd || start === undefined) return true;
    }
  }
}

/** Counts a fetched value in `reads`, and returns it unless it has expired. */
function takeValue(found: FoundValue | undefined, reads: SnapshotReads): StoredValue | undefined {
  if (found === undefined) return undefined;
  reads.bytes += found.value.length;
  return isLive(found.expiresAt, reads.nowMs) ? { bytes: found.value, expiresAt: found.expiresAt } : undefined;
}

/** Returns as many keys from index `first` on as fit into one request. */
function pageOf(keys: readonly Named[], first: number): Uint8Array[] {
  const page: Uint8Array[] = [];
  let bytes = 0;
  for (let i = first; i < keys.length && page.length < KEYS_MAX && bytes < KEYS_BYTES; i++) {
    const [, key] = keys[i] as Named;
    page.push(rowKeyIn(key));
    bytes += key.length + 8;
  }
  return page;
}

/**
 * Picks a random key for RANDOMKEY with a few short scans. ../key-draw.ts has the algorithm.
 * `scan` returns pages of keys from one snapshot. `random` returns a number in [0, 1).
 */
async function drawKey(scan: Scan, random: () => number): Promise<Uint8Array | undefined> {
  const { rows, isEnd } = await scan({ rowsMax: FEW_KEYS });
  if (isEnd) return rows[Math.floor(random() * rows.length)]?.key;
  const one = async (range: Partial<ScanCall>): Promise<Uint8Array | undefined> =>
    (await scan({ ...range, rowsMax: 1 })).rows[0]?.key;
  const least = rows[0]?.key as Uint8Array;
  const draw = drawBetween(least, (await one({ isReverse: true })) ?? least, random);
  let step = draw.next();
  while (step.done !== true) step = draw.next(await one(step.value));
  return step.value;
}
