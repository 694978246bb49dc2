/**
 * What was read and written where, for some hours: a bounded memory of the control plane's leader, which begins anew with the next one.
 *
 * A span is a minute. Its rows are pieces of the keys: one for each region, or for several neighbours where there are more than ROWS_MAX.
 * So it has at most SPANS_MAX * ROWS_MAX * (16 + KEY_BYTES_MAX and some) bytes, 15 MB; usually the rows of most spans begin with the same
 * keys, which they share: 2 MB.
 */
import { compareArrays } from '../../base/bytes.js';
import type { Traffic } from '../../rpc/messages/calls.js';
import type { KnownRoute } from '../routes.js';

export const SPAN_MS = 60_000;
/** Six hours. */
const SPANS_MAX = 360;
export const ROWS_MAX = 256;
/** The beginning of a key is enough to say where a row begins. */
const KEY_BYTES_MAX = 64;
/** Stores tell averages of ten seconds. */
const LOOK_MS = 10_000;

export const MEASURES = ['writtenBytes', 'readBytes', 'writes', 'reads'] as const;
export type Measure = (typeof MEASURES)[number];

interface Span {
  /** Wall time. */
  readonly fromMs: number;
  /** Where the rows begin, in order; the first one has all keys before the second. */
  readonly starts: readonly Uint8Array[];
  /** Sums, row by row, each with its measures. */
  readonly sums: Float32Array;
  looks: number;
}

/** A second, of each measure, on rows that all spans have in common. */
export interface History {
  readonly starts: readonly Uint8Array[];
  readonly spans: readonly { readonly fromMs: number; readonly values: Float32Array }[];
}

export class TrafficHistory {
  /** The oldest one first. */
  #spans: Span[];
  #lookedMs: number;

  constructor() {
    this.#spans = [];
    this.#lookedMs = Number.NEGATIVE_INFINITY;
  }

  /** Whenever somebody has reported. `nowMs`: monotonic; `wallMs`: the same moment. */
  look(routes: readonly KnownRoute[], nowMs: number, wallMs: number): void {
    if (nowMs - this.#lookedMs < LOOK_MS || routes.length === 0) return;
    this.#lookedMs = nowMs;
    const fromMs = wallMs - (wallMs % SPAN_MS);
    let span = this.#spans.at(-1);
    // A clock that was set back goes on in the span that there is.
    if (span === undefined || fromMs > span.fromMs) {
      span = newSpan(fromMs, routes, span?.starts);
      this.#spans.push(span);
      if (this.#spans.length > SPANS_MAX) this.#spans.shift();
    }
    add(span, routes);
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

const NO_KEY = new Uint8Array(0);

function newSpan(
  fromMs: number,
  routes: readonly KnownRoute[],
  before: readonly Uint8Array[] = [],
): Span {
  const step = Math.ceil(routes.length / ROWS_MAX);
  const firsts = routes.filter((_, i) => i % step === 0);
  // Copies: a report lies in memory with others.
  const own = firsts.map(({ route }) => beginningOf(route.start ?? NO_KEY, KEY_BYTES_MAX).slice());
  const isSame =
    own.length === before.length &&
    own.every((key, i) => compareArrays(key, before[i] as Uint8Array) === 0);
  const starts = isSame ? before : own;
  return { fromMs, starts, sums: new Float32Array(starts.length * MEASURES.length), looks: 0 };
}

/** Regions that were split or merged meanwhile count where they begin. */
function add(span: Span, routes: readonly KnownRoute[]): void {
  const { starts, sums } = span;
  span.looks++;
  let row = 0;
  for (const { route, status } of routes) {
    const start = route.start ?? NO_KEY;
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

/** Of all spans, as many as there may be rows. */
function commonStarts(spans: readonly Span[]): readonly Uint8Array[] {
  const lists = new Set(spans.map(({ starts }) => starts));
  const sorted = [...lists].flat().sort(compareArrays);
  const all = sorted.filter((key, i) => {
    return i === 0 || compareArrays(key, sorted[i - 1] as Uint8Array) !== 0;
  });
  const step = Math.ceil(all.length / ROWS_MAX);
  return all.filter((_, i) => i % step === 0);
}

/** What a row of the span had is shared by all that lie within it now. */
function spread(span: Span, measure: number, starts: readonly Uint8Array[]): Float32Array {
  const values = new Float32Array(starts.length);
  let from = 0;
  span.starts.forEach((_, row) => {
    const next = span.starts[row + 1];
    let to = from;
    while (to < starts.length && (next === undefined || isBefore(starts[to], next))) to++;
    const sum = span.sums[row * MEASURES.length + measure] as number;
    // Rows that were put together have one beginning.
    const [first, count] = to > from ? [from, to - from] : [Math.max(0, from - 1), 1];
    for (let i = first; i < first + count; i++) {
      values[i] = (values[i] as number) + sum / span.looks / count;
    }
    from = to;
  });
  return values;
}

const isBefore = (a: Uint8Array | undefined, b: Uint8Array): boolean =>
  a !== undefined && compareArrays(a, b) < 0;

/** At most so many bytes of the key, and no part of a character: what is text stays text. */
export function beginningOf(key: Uint8Array, bytesMax: number): Uint8Array {
  if (key.length <= bytesMax) return key;
  let end = bytesMax;
  while (end > bytesMax - 4 && ((key[end] as number) & 0xc0) === 0x80) end--;
  return key.subarray(0, end);
}
