/**
 * Checks whether the replicas of a region hold the same rows at one snapshot. Each replica hashes its own rows, page by
 * page. The first reachable replica determines where a page ends, and the others hash the same key range, so a mismatch
 * is confined to one page. That page is then searched for the first row that differs.
 */

import { NokvError } from '../../../base/errors.js';
import type { RowRange } from '../../../base/key-range.js';
import { EMPTY_TOTALS, type FamilyTotals, publicFamilyOf } from '../../../engine/digest/family-totals.js';
import { type DigestPage, digestText, type RowTotals, sumOf, sumOfPages } from '../../../engine/digest/row-digest.js';
import { DATA_FAMILIES } from '../../../engine/key.js';
import type { FamilyName } from '../../../engine/options.js';

/**
 * Fetches the digest of at most `rowsMax` rows from one replica. @throws (rejects) NokvError if the replica has become
 * unreachable
 */
export type PageReader = (family: number, span: RowRange, rowsMax: number) => Promise<DigestPage>;

export interface ReplicaDigest {
  readonly families: FamilyTotals;
  /** The first key range in which this replica differs from the majority. */
  readonly difference: RowRange | undefined;
  /** Why the replica could not be read to the end, or ''. */
  readonly problem: string;
}

interface Replica {
  readonly read: PageReader;
  readonly families: Record<FamilyName, RowTotals>;
  difference: RowRange | undefined;
  problem: string;
}

type PageTotals = ReadonlyMap<Replica, RowTotals>;

const ANY_ROWS = Number.MAX_SAFE_INTEGER;
/** The page sizes, in rows, by which a mismatch is narrowed down step by step. */
const NARROWING_PAGE_ROWS = [1024, 32, 1] as const;

/**
 * Returns one digest for each of `replicas`, in order. `onPage` is awaited before each page, with the bytes hashed so
 * far. `settle` is called when a page differs. It returns true if writes in flight may be the cause, and further reads
 * will wait for them.
 * @throws NokvError NOKV_CHANGED if the snapshot has become older than the versions that the stores keep
 */
export async function compareReplicas(
  replicas: readonly PageReader[],
  onPage: (bytes: number) => Promise<void>,
  settle: () => Promise<boolean> = () => Promise.resolve(false),
): Promise<readonly ReplicaDigest[]> {
  const all = replicas.map((read): Replica => {
    return { read, families: { ...EMPTY_TOTALS }, difference: undefined, problem: '' };
  });
  let bytes = 0;
  for (const family of DATA_FAMILIES) {
    let start: Uint8Array | undefined;
    do {
      await onPage(bytes);
      const page = await comparePage(all, { family, start, end: undefined }, settle);
      if (page === undefined) return all;
      bytes += page.totals.bytes;
      start = page.next;
    } while (start !== undefined);
  }
  return all;
}

/** Compares one page. Returns the reference page, or undefined if no replica is reachable any more. */
async function comparePage(
  all: readonly Replica[],
  span: RowRange,
  settle: () => Promise<boolean>,
): Promise<DigestPage | undefined> {
  const first = all.find(({ problem }) => problem === '');
  if (first === undefined) return undefined;
  const page = await tryReplica(first, () => readPage(first, span, ANY_ROWS));
  if (page === undefined) return comparePage(all, span, settle);
  const whole = { ...span, end: page.next };
  const rest = all.filter((replica) => replica !== first && replica.problem === '');
  const unconfirmed = new Map([[first, page.totals], ...(await readFromEach(rest, whole))]);
  const found = await confirmed(unconfirmed, whole, settle);
  const [good, others] = majorityOf(found);
  const name = publicFamilyOf(span.family);
  for (const [{ families }, totals] of found) families[name] = sumOf(families[name], totals);
  for (const replica of others) {
    replica.difference ??= await narrowDifference(good, replica, whole);
  }
  return page;
}

/** Returns the totals of the replicas that have answered, in their order. */
async function readFromEach(replicas: readonly Replica[], span: RowRange): Promise<PageTotals> {
  const all = await Promise.all(replicas.map((one) => tryReplica(one, () => readRange(one, span))));
  return new Map(all.flatMap((totals, i) => (totals ? [[replicas[i] as Replica, totals]] : [])));
}

/** Reads a page again if it shows a new difference. The first result stands unless all its replicas answer again. */
async function confirmed(found: PageTotals, span: RowRange, settle: () => Promise<boolean>): Promise<PageTotals> {
  const [, others] = majorityOf(found);
  try {
    if (others.every(({ difference }) => difference !== undefined) || !(await settle())) return found;
    const again = await readFromEach([...found.keys()], span);
    return again.size === found.size ? again : found;
  } catch (error) {
    if (error instanceof NokvError && error.code !== 'NOKV_EPOCH') return found;
    throw error;
  }
}

/**
 * Returns a replica of the largest agreeing group, which in a tie is the earliest group, and all replicas outside that
 * group.
 */
function majorityOf(found: PageTotals): [Replica, readonly Replica[]] {
  const groups = Map.groupBy(found, ([, totals]) => digestText(totals));
  const [largest = []] = [...groups.values()].sort((a, b) => b.length - a.length);
  const most = largest.map(([replica]) => replica);
  return [most[0] as Replica, [...found.keys()].filter((replica) => !most.includes(replica))];
}

/**
 * Narrows a mismatch to one row of `good` that differs in `other`, or to the gap after that row in which `other` has
 * extra rows.
 */
async function narrowDifference(good: Replica, other: Replica, whole: RowRange): Promise<RowRange> {
  let span = whole;
  try {
    for (const rowsMax of NARROWING_PAGE_ROWS) span = await firstDifference(good, other, span, rowsMax);
  } catch (error) {
    // A replica has become unreachable. The range found so far is still correct, only wider.
    if (!(error instanceof NokvError)) throw error;
  }
  return span;
}

async function firstDifference(good: Replica, other: Replica, span: RowRange, rowsMax: number): Promise<RowRange> {
  for (let { start } = span; ;) {
    const { totals, next } = await readPage(good, { ...span, start }, rowsMax);
    const part = { ...span, start, end: next ?? span.end };
    const isEqual = digestText(totals) === digestText(await readRange(other, part));
    if (!isEqual || next === undefined) return part;
    start = next;
  }
}

function readRange(replica: Replica, span: RowRange): Promise<RowTotals> {
  return sumOfPages(span.start, (start) => readPage(replica, { ...span, start }, ANY_ROWS));
}

function readPage({ read }: Replica, span: RowRange, rowsMax: number): Promise<DigestPage> {
  return read(span.family, span, rowsMax);
}

/** Runs a request to a replica. If the replica fails, this records its problem and returns undefined. */
async function tryReplica<T>(replica: Replica, run: () => Promise<T>): Promise<T | undefined> {
  try {
    return await run();
  } catch (error) {
    if (!isReplicaFailure(error)) throw error;
    replica.problem = error.message;
    return undefined;
  }
}

/** True if an error concerns one replica. An expired snapshot or a changed epoch concerns all of them. */
function isReplicaFailure(error: unknown): error is NokvError {
  return error instanceof NokvError && !['NOKV_CHANGED', 'NOKV_EPOCH'].includes(error.code);
}
