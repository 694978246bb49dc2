/**
 * How a figure of the stats object becomes samples of a metric: by its path, in base units, with labels. A figure that is not there, or
 * not known, gives none.
 */
import { DURATION_BOUNDS_MS, type DurationFigures } from '../base/duration-histogram.js';

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  /** Behind the name of the metric: `_bucket`, `_sum`, `_count`, or nothing. */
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

/** Of milliseconds. */
export const SECONDS = 0.001;

/** The figure at the path; `unit` turns it into base units. A boolean is 0 or 1. */
export function at(path: string, unit = 1, labels: Labels = {}): Source {
  const names = path.split('.');
  return (stats) => {
    const value = valueAt(stats, names);
    if (typeof value !== 'number' && typeof value !== 'boolean') return [];
    return [{ suffix: '', labels, value: inUnit(Number(value), unit) }];
  };
}

/** 0 where the figure is not known, but the other one is: a metric that comes and goes is hard to ask for. */
export function orNone(source: Source, other: Source): Source {
  return (stats) => {
    const samples = source(stats);
    if (samples.length > 0 || other(stats).length === 0) return samples;
    return [{ suffix: '', labels: {}, value: 0 }];
  };
}

/** Several of them, told apart by one label. */
export function by(label: string, paths: Readonly<Record<string, string>>): Source {
  const sources = Object.entries(paths).map(([value, path]) => at(path, 1, { [label]: value }));
  return (stats) => sources.flatMap((source) => source(stats));
}

/** Of an object whose fields are the values of the label. */
export function fields(label: string, path: string): Source {
  const names = path.split('.');
  return (stats) =>
    entriesOf(valueAt(stats, names)).flatMap(([name, value]) =>
      typeof value === 'number' ? [{ suffix: '', labels: { [label]: name }, value }] : [],
    );
}

/** Of a text that is one of a few, or another: 1 for that which it is. */
export function states(label: string, path: string, known: readonly string[]): Source {
  const names = path.split('.');
  return (stats) => {
    const text = valueAt(stats, names);
    if (typeof text !== 'string') return [];
    return known.map((one) => ({
      suffix: '',
      labels: { [label]: one },
      value: Number(one === text),
    }));
  };
}

/** Of each item of a list, which another field of it names. */
export function each(path: string, label: string, field: string): Source {
  const names = path.split('.');
  return (stats) => {
    const items = valueAt(stats, names);
    if (!Array.isArray(items)) return [];
    return items.flatMap((item: Record<string, unknown>) => {
      const value = item[field];
      if (typeof value !== 'number') return [];
      return [{ suffix: '', labels: { [label]: String(item[label]) }, value }];
    });
  };
}

/** The largest of a list. */
export function largest(path: string, field: string): Source {
  const source = each(path, field, field);
  return (stats) => {
    const values = source(stats).map(({ value }) => value);
    if (values.length === 0) return [];
    return [{ suffix: '', labels: {}, value: values.reduce((a, b) => Math.max(a, b)) }];
  };
}

/** Of a DurationHistogram: its bounds, and which of them are told. */
export interface Bounds {
  readonly all: readonly number[];
  readonly fromMs: number;
  readonly toMs: number;
}

/** Of requests and syncs. */
const SHORT: Bounds = { all: DURATION_BOUNDS_MS, fromMs: 0.06, toMs: 17_000 };
/** Of work in the background. */
const LONG: Bounds = { all: DURATION_BOUNDS_MS, fromMs: 4, toMs: 300_000 };

/** DurationFigures as a histogram in seconds. */
export function durations(path: string, isLong = false): Source {
  const names = path.split('.');
  return (stats) => histogram(valueAt(stats, names), {}, isLong ? LONG : SHORT);
}

/** The same of an object that has some by the values of a label. */
export function durationsBy(label: string, path: string, bounds: Bounds = SHORT): Source {
  const names = path.split('.');
  return (stats) =>
    entriesOf(valueAt(stats, names)).flatMap(([name, figures]) =>
      histogram(figures, { [label]: name }, bounds),
    );
}

/** All buckets each time: a rate of one that comes later would miss its first observations. */
function histogram(found: unknown, labels: Labels, { all, fromMs, toMs }: Bounds): Sample[] {
  const { count, total_ms: totalMs, buckets = {} } = (found ?? {}) as Partial<DurationFigures>;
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

/** Without the noise of binary fractions: 0.016 ms are 0.000016 s. */
function inUnit(value: number, unit: number): number {
  return Number((value * unit).toPrecision(15));
}

function entriesOf(value: unknown): [string, unknown][] {
  return typeof value === 'object' && value !== null ? Object.entries(value) : [];
}

function valueAt(from: object, names: readonly string[]): unknown {
  let value: unknown = from;
  for (const name of names) {
    if (typeof value !== 'object' || value === null) return undefined;
    value = (value as Record<string, unknown>)[name];
  }
  return value;
}
