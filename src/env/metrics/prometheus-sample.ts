/**
 * Builders that turn fields of the stats object into the samples of a metric. Each selects a field by its dotted path,
 * converts it to base units and attaches labels. A missing or unknown value produces no sample.
 */

import { DURATION_BOUNDS_MS, type DurationMetrics } from '../../base/time/duration-histogram.js';
import { listAt, valueAt } from './stats-fields.js';

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  /** The suffix of the metric's name: `_bucket`, `_sum`, `_count` or ''. */
  readonly suffix: string;
  readonly labels: Labels;
  readonly value: number;
}

export type Source = (stats: object) => readonly Sample[];

export interface Metric {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly source: Source;
}

/** The factor that converts milliseconds to seconds. */
export const SECONDS = 0.001;

const sample = (value: number, labels: Labels = {}): Sample => ({ suffix: '', labels, value });

/** One sample with the value at `path`, multiplied by `unit`. A boolean becomes 0 or 1. */
export function at(path: string, unit = 1, labels: Labels = {}): Source {
  return (stats) => {
    const value = valueAt(stats, path);
    if (typeof value !== 'number' && typeof value !== 'boolean') return [];
    return [sample(inUnit(Number(value), unit), labels)];
  };
}

/**
 * Like `source`, but reports 0 if it has no value while `other` has one. A series that comes and goes is hard to query.
 */
export function orNone(source: Source, other: Source): Source {
  return (stats) => {
    const samples = source(stats);
    if (samples.length > 0 || other(stats).length === 0) return samples;
    return [sample(0)];
  };
}

/** One sample for each path, with its name in `paths` as the value of `label`. */
export function by(label: string, paths: Readonly<Record<string, string>>): Source {
  const sources = Object.entries(paths).map(([value, path]) => at(path, 1, { [label]: value }));
  return (stats) => sources.flatMap((source) => source(stats));
}

/** One sample for each field of the object at `path`, with the field's name as the value of `label`. */
export function fields(label: string, path: string): Source {
  return (stats) =>
    entriesOf(valueAt(stats, path)).flatMap(([name, value]) =>
      typeof value === 'number' ? [sample(value, { [label]: name })] : [],
    );
}

/** One sample for each known state: 1 if the string at `path` equals that state, and 0 otherwise. */
export function states(label: string, path: string, known: readonly string[]): Source {
  return (stats) => {
    const text = valueAt(stats, path);
    if (typeof text !== 'string') return [];
    return known.map((one) => sample(Number(one === text), { [label]: one }));
  };
}

/**
 * One sample for each item of the list at `path`. The item's `field` gives the value, and its field `label` gives the
 * label.
 */
export function each(path: string, label: string, field: string, unit = 1): Source {
  return (stats) =>
    listAt(stats, path).flatMap((item) => {
      const value = item[field];
      if (typeof value !== 'number') return [];
      return [sample(unit === 1 ? value : inUnit(value, unit), { [label]: String(item[label]) })];
    });
}

/** One sample with the maximum of `field` over the list at `path`. */
export function largest(path: string, field: string): Source {
  const source = each(path, field, field);
  return (stats) => {
    const values = source(stats).map(({ value }) => value);
    if (values.length === 0) return [];
    return [sample(values.reduce((a, b) => Math.max(a, b)))];
  };
}

/** The bucket bounds of a DurationHistogram, and the range of them that is exported. */
export interface Bounds {
  readonly all: readonly number[];
  readonly fromMs: number;
  readonly toMs: number;
}

/** The bounds for requests and syncs. */
const SHORT: Bounds = { all: DURATION_BOUNDS_MS, fromMs: 0.06, toMs: 17_000 };
/** The bounds for background work. */
const LONG: Bounds = { all: DURATION_BOUNDS_MS, fromMs: 4, toMs: 300_000 };

/** A histogram in seconds, from the duration histogram at `path`. */
export function durations(path: string, isLong = false): Source {
  return (stats) => histogram(valueAt(stats, path), {}, isLong ? LONG : SHORT);
}

/** One histogram for each field of the object at `path`, with the field's name as the value of `label`. */
export function durationsBy(label: string, path: string, bounds: Bounds = SHORT): Source {
  return (stats) =>
    entriesOf(valueAt(stats, path)).flatMap(([name, figures]) => histogram(figures, { [label]: name }, bounds));
}

/** Always emits every bucket, because `rate()` would miss the first observations of a bucket that appeared later. */
function histogram(found: unknown, labels: Labels, { all, fromMs, toMs }: Bounds): Sample[] {
  const { count, total_ms: totalMs, buckets = {} } = (found ?? {}) as Partial<DurationMetrics>;
  if (typeof count !== 'number' || typeof totalMs !== 'number') return [];
  const samples: Sample[] = [];
  let sum = 0;
  for (const bound of all) {
    sum += buckets[String(bound)] ?? 0;
    if (bound < fromMs || bound > toMs) continue;
    const le = String(inUnit(bound, SECONDS));
    samples.push({ suffix: '_bucket', labels: { ...labels, le }, value: sum });
  }
  return [
    ...samples,
    { suffix: '_bucket', labels: { ...labels, le: '+Inf' }, value: count },
    { suffix: '_sum', labels, value: inUnit(totalMs, SECONDS) },
    { suffix: '_count', labels, value: count },
  ];
}

/** Converts a value and rounds off floating-point noise, so that 0.016 ms becomes exactly 0.000016 s. */
function inUnit(value: number, unit: number): number {
  return Number((value * unit).toPrecision(15));
}

function entriesOf(value: unknown): [string, unknown][] {
  return typeof value === 'object' && value !== null ? Object.entries(value) : [];
}
