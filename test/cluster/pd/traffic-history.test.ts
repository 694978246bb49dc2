import { describe, expect, it } from 'vitest';
import { type Measure, ROWS_MAX, SPAN_MS, TrafficHistory } from '../../../src/cluster/pd/dashboard/traffic-history.js';
import { Routes } from '../../../src/cluster/pd/routes.js';
import { regionOf } from './reports.js';

const text = new TextDecoder();
const CLOCK = { nextTurn: () => Promise.resolve() };
const WALL_MS = 1_800_000_000_000;
/** Later than every sample, so that no report is out of date. */
const HEARD_MS = 1e12;

/** Regions that begin with these keys, and what is written there a second. */
function routesOf(written: Readonly<Record<string, number>>): Routes {
  const routes = new Routes();
  const starts = Object.keys(written);
  starts.forEach((start, i) => {
    const writtenBytes = written[start] ?? 0;
    const traffic = { reads: 1, writes: 2, readBytes: 3, writtenBytes };
    routes.applyReport({ ...regionOf(i + 1, start, starts[i + 1] ?? ''), traffic }, HEARD_MS);
  });
  return routes;
}

/** Starts of the rows, and what they had in each span. */
function read(history: TrafficHistory, measure: Measure = 'writtenBytes'): unknown {
  const { starts, spans } = history.read(measure);
  return [starts.map((key) => text.decode(key)), spans.map(({ values }) => [...values])];
}

describe('TrafficHistory', () => {
  it('has the averages of each minute, region by region', async () => {
    const history = new TrafficHistory(CLOCK);
    await history.sample(routesOf({ '': 10, m: 100 }).all, 0, WALL_MS);
    await history.sample(routesOf({ '': 30, m: 100 }).all, 10_000, WALL_MS + 10_000);
    // Too soon to be new.
    await history.sample(routesOf({ '': 999, m: 999 }).all, 12_000, WALL_MS + 12_000);
    await history.sample(routesOf({ '': 0, m: 7 }).all, SPAN_MS, WALL_MS + SPAN_MS);
    expect(read(history)).toEqual([
      ['', 'm'],
      [
        [20, 100],
        [0, 7],
      ],
    ]);
    expect(read(history, 'reads')).toEqual([
      ['', 'm'],
      [
        [1, 1],
        [1, 1],
      ],
    ]);
  });

  it('gives the first minute a row for each region that reports after the first sample', async () => {
    const history = new TrafficHistory(CLOCK);
    await history.sample(routesOf({ m: 0 }).all, 0, WALL_MS);
    const all = routesOf({ '': 10, m: 0, t: 500 }).all;
    await history.sample(all, 1000, WALL_MS + 1000);
    expect(read(history)).toEqual([['', 'm', 't'], [[0, 0, 0]]]);
    await history.sample(all, 10_000, WALL_MS + 10_000);
    expect(read(history)).toEqual([['', 'm', 't'], [[5, 0, 250]]]);
  });

  it('shares what a region had among those that it was split into', async () => {
    const history = new TrafficHistory(CLOCK);
    await history.sample(routesOf({ '': 10, m: 90 }).all, 0, WALL_MS);
    const split = routesOf({ '': 10, m: 20, p: 30, t: 40 }).all;
    await history.sample(split, 10_000, WALL_MS + 10_000);
    await history.sample(split, SPAN_MS, WALL_MS + SPAN_MS);
    expect(read(history)).toEqual([
      ['', 'm', 'p', 't'],
      [
        // The mean of an even share before the split, and each region's own rate after it.
        [10, 25, 30, 35],
        [10, 20, 30, 40],
      ],
    ]);
  });

  it('is bounded, however many regions and hours there are', async () => {
    const history = new TrafficHistory(CLOCK);
    const keyOf = (i: number): string => (i === 0 ? '' : `${i}`.padStart(6, '0').padEnd(100, '-'));
    const many = (from: number): Routes =>
      routesOf(Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [keyOf(i && i + from), 1])));
    const [first, later] = [many(0), many(7)];
    for (let i = 0; i < 400; i++) {
      await history.sample((i < 100 ? first : later).all, i * SPAN_MS, WALL_MS + i * SPAN_MS);
    }
    const { starts, spans } = history.read('writtenBytes');
    expect(spans).toHaveLength(360);
    expect(starts.length).toBeLessThanOrEqual(ROWS_MAX);
    expect(Math.max(...starts.map((key) => key.length))).toBe(64);
    for (const { values } of spans) {
      expect(values.reduce((a, b) => a + b)).toBeCloseTo(1000, 1);
    }
  });
});
