/**
 * Plans a sweep of expired rows on a full disk (background/expiry-sweep.ts). The job reads the tables with expired
 * entries, and finds the earliest time by which enough has expired. It writes nothing.
 *
 * The forecasts of the tables cannot answer that question. They end at half of a table, and a rewrite on a full disk
 * often fits only if far more than that has expired.
 */

import { ClosedError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';
import { rangesMeet } from '../encoded-ranges.js';
import { KIND_VALUE_POINTER, NO_EXPIRY } from '../entry.js';
import { slotOf } from '../sst/garbage-forecast.js';
import { pointerFileNumber, pointerLength } from '../value-pointer.js';
import { hasExpired } from './garbage.js';
import type { CompactionJobInput } from './job-spec.js';
import type { Tree } from './score.js';
import type { TableAccess } from './table-access.js';

export interface SweepInput extends CompactionJobInput {
  /** False if older tables overlap this one. A rewrite then keeps the key of an expired entry, as a tombstone. */
  readonly isBottom: boolean;
}

export interface SweepSegment {
  readonly fileNumber: number;
  readonly bytes: number;
  readonly liveBytes: number;
}

export interface SweepJob {
  readonly kind: 'sweep';
  /** The tables with an entry that has expired by `limitMs`, in the order of their earliest expiry. */
  readonly inputs: readonly SweepInput[];
  /** The value-log segments that only tables point into. */
  readonly segments: readonly SweepSegment[];
  /** False if a segment is freed only once it is empty. */
  readonly movesValues: boolean;
  /** The latest time that the plan may use. */
  readonly limitMs: number;
  readonly freeBytes: number;
  /** The bytes that the sweep must free. */
  readonly missingBytes: number;
  /** The bytes that the sweep should free beyond those, so that the next write does not need another sweep. */
  readonly extraBytes: number;
  readonly cancel: SharedArrayBuffer;
}

/** A file to rewrite, and the free space that this takes. */
export interface SweepStep {
  readonly fileNumber: number;
  readonly roomBytes: number;
}

export interface SweepPlan {
  /** The sweep removes every entry that has expired by this time. */
  readonly expiredByMs: number;
  /** The tables with such entries. Each rewrite fits into the space that the earlier ones leave. */
  readonly tables: readonly SweepStep[];
  /** The segments whose live values move afterwards. */
  readonly segments: readonly SweepStep[];
  readonly freedBytes: number;
}

/** The entries of a table that expire at about the same time. */
interface Slot {
  lastMs: number;
  /** The bytes of their keys and values that a rewrite frees. */
  rawBytes: number;
  /** The bytes of their separated values, by segment. */
  readonly values: Map<number, number>;
}

interface Survey {
  readonly input: SweepInput;
  readonly rawBytes: number;
  readonly slots: readonly Slot[];
}

/** For its extra bytes, a plan goes at most this share of the way from the time that it needs to the limit. */
const EXTRA_TIME_SHARE = 1 / 8;
/** It also goes no further than this, because the limit is years away if the clock is that far ahead. */
const EXTRA_MS_MAX = 3_600_000;
/** A segment with less garbage than this share is not worth its copy. */
const GARBAGE_RATIO_MIN = 0.1;
/** The size of an output is an estimate, so a step gets this much more room. */
const ROOM_FACTOR = 1.125;
const ROOM_EXTRA_BYTES = 16 * KIB;
/** The approximate size of an entry in a table, without its key and value. */
const ENTRY_BYTES = 8;
const YIELD_BYTES = MIB;
/** `slotOf` returns fewer distinct numbers than this. */
const SLOT_COUNT = 2 ** 13;

/** Returns the `inputs` of a job. */
export function sweepInputs({ levels }: Tree, limitMs: number, pathOf: (fileNumber: number) => string): SweepInput[] {
  const inputs = levels.flatMap((tables, level) => {
    const below = levels.slice(level + 1).flat();
    return tables.flatMap((meta, i) => {
      if (!hasExpired(meta, limitMs)) return [];
      const older = level === 0 ? [...tables.slice(i + 1), ...below] : below;
      const isBottom = !older.some((other) => rangesMeet(other, meta));
      return [{ level, meta, path: pathOf(meta.fileNumber), isBottom }];
    });
  });
  return inputs.sort((a, b) => a.meta.earliestExpiry - b.meta.earliestExpiry);
}

/**
 * Runs the job. Its result is undefined if no time up to the limit makes enough room. @throws CorruptionError, IoError,
 * ClosedError
 */
export function* runSweep(job: SweepJob, access: TableAccess): Generator<void, SweepPlan | undefined, void> {
  const surveys: Survey[] = [];
  // A plan that ends before the earliest expiry of the unread tables does not depend on them.
  for (let count = 1; ; count *= 2) {
    for (const input of job.inputs.slice(surveys.length, count)) surveys.push(yield* survey(job, input, access));
    const plan = earliestPlan(job, surveys);
    const unread = job.inputs[count];
    if (unread === undefined || (plan?.expiredByMs ?? Infinity) < unread.meta.earliestExpiry) return plan;
  }
}

function* survey(job: SweepJob, input: SweepInput, access: TableAccess): Generator<void, Survey, void> {
  const slots = new Map<number, Slot>();
  let rawBytes = 0;
  let yieldAt = YIELD_BYTES;
  const table = access.open(input.path, input.meta);
  try {
    const cursor = table.newCursor();
    for (cursor.first(); cursor.valid; cursor.next()) {
      const { expiresAt, keyLength, valueBytes, valueStart, valueLength } = cursor;
      rawBytes += ENTRY_BYTES + keyLength + valueLength;
      if (rawBytes >= yieldAt) {
        yieldAt = rawBytes + YIELD_BYTES;
        yield;
        if (Atomics.load(new Int32Array(job.cancel), 0) !== 0) throw new ClosedError('finish a background job');
      }
      if (expiresAt === NO_EXPIRY || expiresAt > job.limitMs) continue;
      // Slots are narrow near both ends, because a clock may be wrong by minutes or by years.
      const index = SLOT_COUNT * slotOf(expiresAt - input.meta.earliestExpiry) + slotOf(job.limitMs - expiresAt);
      let slot = slots.get(index);
      if (slot === undefined) slots.set(index, (slot = { lastMs: 0, rawBytes: 0, values: new Map() }));
      slot.lastMs = Math.max(slot.lastMs, expiresAt);
      slot.rawBytes += valueLength + (input.isBottom ? ENTRY_BYTES + keyLength : 0);
      if (cursor.kind === KIND_VALUE_POINTER) {
        add(slot.values, pointerFileNumber(valueBytes, valueStart), pointerLength(valueBytes, valueStart));
      }
    }
    cursor.close();
  } finally {
    table.close();
  }
  return { input, rawBytes, slots: [...slots.values()] };
}

function add(sums: Map<number, number>, key: number, bytes: number): void {
  sums.set(key, (sums.get(key) ?? 0) + bytes);
}

function earliestPlan(job: SweepJob, surveys: readonly Survey[]): SweepPlan | undefined {
  const wantedBytes = job.missingBytes + job.extraBytes;
  const times = surveys.flatMap(({ slots }) => slots.map(({ lastMs }) => lastMs));
  // The time 0 removes no row. It suffices if the value log has enough other garbage.
  times.push(0);
  times.sort((a, b) => a - b);
  const planAt = (timeMs: number): SweepPlan | undefined => planFor(job, surveys, timeMs, wantedBytes);
  // Each table that joins the plan may make it impossible. Between two such times, a later plan is always at least as
  // good.
  const starts = [0, ...surveys.map(({ input }) => input.meta.earliestExpiry)];
  const spans = starts.map((startMs, i) =>
    times.filter((timeMs) => timeMs >= startMs && timeMs < (starts[i + 1] ?? Infinity)),
  );
  const earliestFor = (bytes: number): number | undefined => {
    const isEnough = (timeMs: number): boolean => (planAt(timeMs)?.freedBytes ?? 0) >= bytes;
    const span = spans.find((some) => some.length > 0 && isEnough(some.at(-1) as number));
    return span && firstOf(span, isEnough);
  };
  const neededMs = earliestFor(job.missingBytes);
  if (neededMs === undefined) return undefined;
  const extraMs = Math.min(EXTRA_MS_MAX, EXTRA_TIME_SHARE * (job.limitMs - neededMs));
  const lastMs = neededMs === 0 ? 0 : neededMs + extraMs;
  const endMs = Math.min(lastMs, earliestFor(wantedBytes) ?? Infinity);
  return planAt(times.findLast((timeMs) => timeMs <= endMs) ?? neededMs) ?? planAt(neededMs);
}

/** Returns the first of the ascending `times` that is enough. Every later one must be enough too. */
function firstOf(times: readonly number[], isEnough: (timeMs: number) => boolean): number | undefined {
  let [low, high] = [0, times.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isEnough(times[middle] as number)) high = middle;
    else low = middle + 1;
  }
  return times[low];
}

const roomFor = (bytes: number): number => Math.ceil(ROOM_FACTOR * bytes) + ROOM_EXTRA_BYTES;

/**
 * Returns undefined if one of the tables cannot be rewritten. That table would keep rows whose index entries are gone,
 * or the reverse.
 */
function planFor(
  job: SweepJob,
  surveys: readonly Survey[],
  expiredByMs: number,
  wantedBytes: number,
): SweepPlan | undefined {
  const rewrites = surveys
    .filter(({ input }) => input.meta.earliestExpiry <= expiredByMs)
    .map(({ input: { meta }, rawBytes, slots }) => {
      const expired = slots.filter(({ lastMs }) => lastMs <= expiredByMs);
      const keptBytes = expired.reduce((kept, slot) => kept - slot.rawBytes, rawBytes);
      return { meta, expired, outputBytes: (meta.bytes * keptBytes) / rawBytes };
    });
  const left = new Map(job.segments.map((segment) => [segment.fileNumber, { ...segment }]));
  let freedBytes = 0;
  const tables: SweepStep[] = [];
  for (const { meta, expired, outputBytes } of rewrites.sort((a, b) => a.outputBytes - b.outputBytes)) {
    const roomBytes = roomFor(outputBytes);
    if (roomBytes > job.freeBytes + freedBytes) return undefined;
    tables.push({ fileNumber: meta.fileNumber, roomBytes });
    freedBytes += meta.bytes - outputBytes;
    for (const [fileNumber, bytes] of expired.flatMap(({ values }) => [...values])) {
      const segment = left.get(fileNumber);
      if (segment === undefined) continue;
      segment.liveBytes -= bytes;
      if (segment.liveBytes > 0) continue;
      // An empty segment is deleted right after the rewrite.
      left.delete(fileNumber);
      freedBytes += segment.bytes;
    }
  }
  const segments: SweepStep[] = [];
  for (const { fileNumber, bytes, liveBytes } of [...left.values()].sort((a, b) => a.liveBytes - b.liveBytes)) {
    const roomBytes = roomFor(liveBytes);
    if (!job.movesValues || freedBytes >= wantedBytes || roomBytes > job.freeBytes + freedBytes) break;
    if (bytes - liveBytes < GARBAGE_RATIO_MIN * bytes) continue;
    segments.push({ fileNumber, roomBytes });
    freedBytes += bytes - liveBytes;
  }
  return { expiredByMs, tables, segments, freedBytes };
}
