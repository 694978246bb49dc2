/**
 * The history of reads and writes by key range, for the heat map of the dashboard. The PD leader keeps six hours in
 * memory, and a new leader starts with an empty history.
 *
 * Time is divided into spans of one minute. A span has one row per region, or per group of adjacent regions if there
 * are more than ROWS_MAX. The history therefore takes at most about SPANS_MAX * ROWS_MAX * (16 + KEY_BYTES_MAX) bytes
 * plus overhead, or 15 MB. Most spans have the same boundaries and share them, which makes 2 MB typical.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import type { Clock } from '../../../base/env.js';
import { FIRST_KEY } from '../../../base/key-range.js';
import type { Traffic } from '../../rpc/messages/status.js';
import { isLedAt, type KnownRoute } from '../routes.js';
import { forEachSlice } from '../slices.js';

export const SPAN_MS = 60_000;
/** Six hours. */
const SPANS_MAX = 360;
export const ROWS_MAX = 256;
/** A row boundary keeps only this prefix of its key. */
const KEY_BYTES_MAX = 64;
/** The sampling interval. Stores report traffic as averages over ten seconds. */
const SAMPLE_MS = 10_000;

export const MEASURES = ['writtenBytes', 'readBytes', 'writes', 'reads'] as const;
export type Measure = (typeof MEASURES)[number];

interface Span {
  /** The start of the span, in milliseconds since 1970. */
  readonly fromMs: number;
  /** The start key of each row, in order. The first row includes all keys before the second. */
  readonly starts: readonly Uint8Array[];
  /** The number of regions from which the rows were chosen. */
  readonly regions: number;
  /** The sums of the samples: for each row, one number per measure. */
  readonly sums: Float32Array;
  samples: number;
}

/** The rates per second of one measure, resampled to rows that all spans share. */
export interface History {
  readonly starts: readonly Uint8Array[];
  readonly spans: readonly { readonly fromMs: number; readonly values: Float32Array }[];
}

export class TrafficHistory {
  /** Oldest first. */
  #spans: Span[] = [];
  #sampledMs: number = Number.NEGATIVE_INFINITY;
  readonly #clock: Pick<Clock, 'nextTurn'>;

  constructor(clock: Pick<Clock, 'nextTurn'>) {
    this.#clock = clock;
  }

  /**
   * Takes a sample if one is due. PD calls it after every report. `nowMs` is monotonic, and `wallMs` is the wall clock.
   */
  async sample(routes: readonly KnownRoute[], nowMs: number, wallMs: number): Promise<void> {
    const fromMs = wallMs - (wallMs % SPAN_MS);
    let span = this.#spans.at(-1);
    // The first sample of a new cluster sees only the regions that have a leader by then, and would fix the rows for a
    // minute.
    if (span?.fromMs === fromMs && span.regions <= ROWS_MAX && routes.length > span.regions) {
      span = withRowsOf(routes, span);
      this.#spans[this.#spans.length - 1] = span;
    }
    if (nowMs - this.#sampledMs < SAMPLE_MS || routes.length === 0) return;
    this.#sampledMs = nowMs;
    // If the clock was set back, sampling continues in the latest span.
    if (span === undefined || fromMs > span.fromMs) {
      span = newSpan(fromMs, routes, span?.starts);
      this.#spans.push(span);
      if (this.#spans.length > SPANS_MAX) this.#spans.shift();
    }
    const current = span;
    current.samples++;
    await forEachSlice(this.#clock, routes.slice(), (slice) => {
      add(
        current,
        slice.filter((known) => isLedAt(known, nowMs)),
      );
    });
  }

  read(measure: Measure): History {
    const starts = commonStarts(this.#spans);
    const at = MEASURES.indexOf(measure);
    const spans = this.#spans.map((span) => {
      return { fromMs: span.fromMs, values: spread(span, at, starts) };
    });
    return { starts, spans };
  }
}

function newSpan(fromMs: number, routes: readonly KnownRoute[], before: readonly Uint8Array[] = []): Span {
  const step = Math.ceil(routes.length / ROWS_MAX);
  const firsts = Array.from({ length: Math.ceil(routes.length / step) }, (_, i) => routes[i * step] as KnownRoute);
  // The keys are copied, because they are views of a larger network buffer.
  const own = firsts.map(({ route }) => beginningOf(route.start ?? FIRST_KEY, KEY_BYTES_MAX).slice());
  const isSame =
    own.length === before.length && own.every((key, i) => compareArrays(key, before[i] as Uint8Array) === 0);
  const starts = isSame ? before : own;
  const sums = new Float32Array(starts.length * MEASURES.length);
  return { fromMs, starts, regions: routes.length, sums, samples: 0 };
}

/** Returns a copy of a span whose rows are those of the routes, with the samples so far divided among them. */
function withRowsOf(routes: readonly KnownRoute[], span: Span): Span {
  const copy = { ...newSpan(span.fromMs, routes), samples: span.samples };
  MEASURES.forEach((_, measure) => {
    spread(span, measure, copy.starts).forEach((rate, row) => {
      copy.sums[row * MEASURES.length + measure] = rate * span.samples;
    });
  });
  return copy;
}

/**
 * Adds the traffic of some regions to a sample. A region without a row of its own, as after a merge during the span,
 * counts for the row that contains its start key.
 */
function add(span: Span, routes: readonly KnownRoute[]): void {
  const { starts, sums } = span;
  let row = 0;
  for (const { route, status } of routes) {
    const start = route.start ?? FIRST_KEY;
    while (row + 1 < starts.length && compareArrays(starts[row + 1] as Uint8Array, start) <= 0) {
      row++;
    }
    if (status === undefined) continue;
    addTraffic(sums, row * MEASURES.length, status.traffic);
  }
}

function addTraffic(sums: Float32Array, at: number, traffic: Traffic): void {
  MEASURES.forEach((measure, i) => {
    sums[at + i] = (sums[at + i] as number) + traffic[measure];
  });
}

/** Returns the row boundaries of all spans together, thinned to at most ROWS_MAX. */
function commonStarts(spans: readonly Span[]): readonly Uint8Array[] {
  const lists = new Set(spans.map(({ starts }) => starts));
  const sorted = [...lists].flat().sort(compareArrays);
  const all = sorted.filter((key, i) => {
    return i === 0 || compareArrays(key, sorted[i - 1] as Uint8Array) !== 0;
  });
  const step = Math.ceil(all.length / ROWS_MAX);
  return all.filter((_, i) => i % step === 0);
}

/**
 * Resamples a span to the common rows. The rate of each of its rows is divided evenly among the common rows inside it.
 */
function spread(span: Span, measure: number, starts: readonly Uint8Array[]): Float32Array {
  const values = new Float32Array(starts.length);
  let from = 0;
  span.starts.forEach((_, row) => {
    const next = span.starts[row + 1];
    let to = from;
    while (to < starts.length && (next === undefined || isBefore(starts[to], next))) to++;
    const sum = span.sums[row * MEASURES.length + measure] as number;
    // If the thinning removed every boundary inside this row, its rate goes to the common row that contains it.
    const [first, count] = to > from ? [from, to - from] : [Math.max(0, from - 1), 1];
    for (let i = first; i < first + count; i++) {
      values[i] = (values[i] as number) + sum / span.samples / count;
    }
    from = to;
  });
  return values;
}

const isBefore = (a: Uint8Array | undefined, b: Uint8Array): boolean => a !== undefined && compareArrays(a, b) < 0;

/** Returns a prefix of at most `bytesMax` bytes that does not end inside a UTF-8 character. */
export function beginningOf(key: Uint8Array, bytesMax: number): Uint8Array {
  if (key.length <= bytesMax) return key;
  let end = bytesMax;
  while (end > bytesMax - 4 && ((key[end] as number) & 0xc0) === 0x80) end--;
  return key.subarray(0, end);
}
