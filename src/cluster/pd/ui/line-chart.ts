/** One load chart, with a line for each store. A line has a gap wherever its store has no value. */

import type { StoreSeries } from '../dashboard/view-types.js';
import { element, shape } from './element.js';
import { bytesText, countText, latencyText } from './format.js';
import type { TimeAxis } from './time-axis.js';

export interface Chart {
  readonly field: 'requests' | 'readMs' | 'writeMs' | 'diskBytes';
  readonly title: string;
  readonly unit: string;
  readonly text: (value: number) => string;
  /** Returns the scale for values from `least` to `most`. */
  readonly scale: (least: number, most: number) => Scale;
}

interface Scale {
  /** The values that get a grid line and a label. */
  readonly ticks: readonly number[];
  /** Returns the height of a value, from 0 to 1. */
  readonly shareOf: (value: number) => number;
}

/** The number of colors in the style sheet. */
const COLORS = 8;

/** A scale from 0 to a round number of `unit`. */
function linearScale(most: number, unit: number): Scale {
  const power = unit * 10 ** Math.floor(Math.log10(Math.max(1, most / unit)));
  const top = power * ([2, 4, 6, 8].find((factor) => factor * power >= most) ?? 10);
  return { ticks: [0, top / 2, top], shareOf: (value) => value / top };
}

/** A scale over whole powers of ten, on which one slow moment does not flatten the rest of the hour. */
function logScale(least: number, most: number): Scale {
  const low = Math.floor(Math.log10(Math.max(0.01, least)));
  const powers = Math.max(1, Math.ceil(Math.log10(Math.max(0.01, most))) - low);
  const step = Math.ceil(powers / 4);
  const count = Math.ceil(powers / step);
  return {
    ticks: Array.from({ length: count + 1 }, (_, i) => 10 ** (low + i * step)),
    shareOf: (value) => Math.max(0, Math.log10(value) - low) / (count * step),
  };
}

const LATENCY = { unit: 'p99', text: latencyText, scale: logScale } as const;

export const CHARTS: readonly Chart[] = [
  {
    field: 'requests',
    title: 'Requests',
    unit: 'per second',
    text: (rate) => (rate < 9.95 ? String(Number(rate.toFixed(1))) : countText(rate)),
    scale: (_, most) => linearScale(most, 1),
  },
  { field: 'readMs', title: 'Read latency', ...LATENCY },
  { field: 'writeMs', title: 'Write latency', ...LATENCY },
  {
    field: 'diskBytes',
    title: 'Disk use',
    unit: '',
    text: bytesText,
    scale: (_, most) => linearScale(most, 1024 ** Math.floor(Math.log2(Math.max(1, most)) / 10)),
  },
];

/** Returns the class that gives the store at this index of the view its color. */
export const colorOf = (index: number): string => `color-${index % COLORS}`;

/** Returns the grid lines, the labels of the scale, and the lines of the stores. */
export function drawChart(chart: Chart, stores: readonly StoreSeries[], axis: TimeAxis): Element[] {
  const values = stores.flatMap((store) => store[chart.field].filter((value) => value !== null));
  const most = values.reduce((a, b) => Math.max(a, b), values[0] ?? 1);
  const least = values.reduce((a, b) => Math.min(a, b), most);
  const scale = chart.scale(least, most);
  const grid = scale.ticks.map((value) => {
    const line = element('div', 'grid', element('span', '', chart.text(value)));
    line.style.bottom = `${100 * scale.shareOf(value)}%`;
    return line;
  });
  const lines = stores.flatMap((store, index) => {
    const d = pathOf(store[chart.field], scale, axis);
    return d === '' ? [] : [shape('path', { d, class: colorOf(index), 'data-store': store.storeId })];
  });
  const box = { viewBox: `0 0 ${axis.columns} 100`, preserveAspectRatio: 'none' };
  return [...grid, shape('svg', box, ...lines)];
}

/**
 * Every run of values begins a subpath. It starts with a segment of length zero, so that a single value shows as a dot.
 */
function pathOf(values: readonly (number | null)[], scale: Scale, axis: TimeAxis): string {
  const steps = values.map((value, slot) => {
    if (value === null) return '';
    const point = `${axis.blank + slot + 0.5} ${(100 - 100 * scale.shareOf(value)).toFixed(1)}`;
    return (values[slot - 1] ?? null) === null ? `M${point}h0` : `L${point}`;
  });
  return steps.join('');
}
