/**
 * Do the replicas of a region have the same rows at one moment? Each computes the digest of its own; here they are compared page by page.
 * The first replica that answers says where a page ends, and the others sum up to there, so that a difference shows where it lies.
 */
import { NokvError } from '../../base/errors.js';
import { digestText, NO_ROWS, type RowTotals, sumOf } from '../../engine/digest/row-digest.js';
import { FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_WRITE } from '../../engine/key.js';
import type { FamilyName } from '../../engine/options.js';
import { FAMILIES, type FamilyTotals, NOTHING } from '../../engine/digest/family-totals.js';

/** User keys: the first one, and the first one behind. undefined: no bound. */
export interface KeySpan {
  readonly family: FamilyName;
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
}

export interface DigestPage {
  readonly totals: RowTotals;
  /** Where to go on; undefined: that was all. */
  readonly next: Uint8Array | undefined;
}

/** Rows of a replica from `start` on, `rowsMax` at most. @throws (rejects) NokvError when it cannot be asked any more */
export type AskPage = (family: number, span: KeySpan, rowsMax: number) => Promise<DigestPage>;

export interface ReplicaDigest {
  readonly families: FamilyTotals;
  /** The first rows that most others do not have like this, or that are missing here. */
  readonly difference: KeySpan | undefined;
  /** Why it could not be read to its end; '' when it was. */
  readonly problem: string;
}

interface Replica {
  readonly ask: AskPage;
  readonly families: Record<FamilyName, RowTotals>;
  difference: KeySpan | undefined;
  problem: string;
}

const FAMILY_BYTES = { default: FAMILY_DEFAULT, lock: FAMILY_LOCK, write: FAMILY_WRITE } as const;
const ANY_ROWS = Number.MAX_SAFE_INTEGER;
/** A page that differs is looked through in pages of so many rows, and the first of these that differs in smaller ones. */
const NARROWER = [1024, 32, 1] as const;

/**
 * In the order of `replicas`. `onPage` is awaited before each page, with the bytes so far.
 * @throws NokvError NOKV_CHANGED when it takes longer than old versions are kept
 */
export async function compareReplicas(
  replicas: readonly AskPage[],
  onPage: (bytes: number) => Promise<void>,
): Promise<readonly ReplicaDigest[]> {
  const all = replicas.map((ask): Replica => {
    return { ask, families: { ...NOTHING }, difference: undefined, problem: '' };
  });
  let bytes = 0;
  for (const family of FAMILIES) {
    let start: Uint8Array | undefined;
    do {
      await onPage(bytes);
      const page = await comparePage(all, { family, start, end: undefined });
      if (page === undefined) return all;
      bytes += page.totals.bytes;
      start = page.next;
    } while (start !== undefined);
  }
  return all;
}

/** Returns the page that the others were compared with; undefined when no replica answers any more. */
async function comparePage(
  all: readonly Replica[],
  span: KeySpan,
): Promise<DigestPage | undefined> {
  const first = all.find(({ problem }) => problem === '');
  if (first === undefined) return undefined;
  const page = await attempt(first, () => askPage(first, span, ANY_ROWS));
  if (page === undefined) return comparePage(all, span);
  const whole = { ...span, end: page.next };
  const found = new Map<Replica, RowTotals>([[first, page.totals]]);
  await Promise.all(
    all.map(async (replica) => {
      if (replica === first || replica.problem !== '') return;
      const totals = await attempt(replica, () => askAll(replica, whole));
      if (totals !== undefined) found.set(replica, totals);
    }),
  );
  const [good, others] = majorityOf(found);
  for (const [replica, totals] of found) {
    replica.families[span.family] = sumOf(replica.families[span.family], totals);
  }
  for (const replica of others) {
    replica.difference ??= await narrowed(good, replica, whole);
  }
  return page;
}

/** One of those that most agree with, the first one when as many say something else; and those that do not agree. */
function majorityOf(found: ReadonlyMap<Replica, RowTotals>): [Replica, readonly Replica[]] {
  const groups = new Map<string, Replica[]>();
  for (const [replica, totals] of found) {
    const text = digestText(totals);
    groups.set(text, [...(groups.get(text) ?? []), replica]);
  }
  const [most = []] = [...groups.values()].sort((a, b) => b.length - a.length);
  return [most[0] as Replica, [...found.keys()].filter((replica) => !most.includes(replica))];
}

/** The first row of `good` that `other` has not like this, or the gap behind it in which `other` has more. */
async function narrowed(good: Replica, other: Replica, whole: KeySpan): Promise<KeySpan> {
  let span = whole;
  try {
    for (const rowsMax of NARROWER) span = await firstDifference(good, other, span, rowsMax);
  } catch (error) {
    // So far is enough.
    if (!(error instanceof NokvError)) throw error;
  }
  return span;
}

async function firstDifference(
  good: Replica,
  other: Replica,
  span: KeySpan,
  rowsMax: number,
): Promise<KeySpan> {
  for (let { start } = span; ;) {
    const { totals, next } = await askPage(good, { ...span, start }, rowsMax);
    const part = { ...span, start, end: next ?? span.end };
    const isEqual = digestText(totals) === digestText(await askAll(other, part));
    if (!isEqual || next === undefined) return part;
    start = next;
  }
}

async function askAll(replica: Replica, span: KeySpan): Promise<RowTotals> {
  let sum = NO_ROWS;
  for (let { start } = span; ;) {
    const { totals, next } = await askPage(replica, { ...span, start }, ANY_ROWS);
    sum = sumOf(sum, totals);
    if (next === undefined) return sum;
    start = next;
  }
}

function askPage({ ask }: Replica, span: KeySpan, rowsMax: number): Promise<DigestPage> {
  return ask(FAMILY_BYTES[span.family], span, rowsMax);
}

/** undefined: the replica has a problem from now on. */
async function attempt<T>(replica: Replica, run: () => Promise<T>): Promise<T | undefined> {
  try {
    return await run();
  } catch (error) {
    if (!isLoss(error)) throw error;
    replica.problem = error.message;
    return undefined;
  }
}

/** Of one replica. When the moment is too long ago, or the region has another range, it is so for all of them. */
function isLoss(error: unknown): error is NokvError {
  return error instanceof NokvError && !['NOKV_CHANGED', 'NOKV_EPOCH'].includes(error.code);
}
