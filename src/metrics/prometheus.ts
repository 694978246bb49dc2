/**
 * Formats the stats object as Prometheus text: the metrics of prometheus-metrics.ts, and the legacy ones of
 * released-metrics.ts.
 */

import { METRICS } from './prometheus-metrics.js';
import type { Labels, Metric, Sample } from './prometheus-sample.js';
import { releasedText } from './released-metrics.js';

/** `stats` may have a `process` field with process-wide metrics. `withReleased` includes the legacy names. */
export function prometheusText(stats: object, withReleased = true): string {
  const reported = METRICS.map((metric) => [metric, metric.source(stats)] as const).filter(
    ([, samples]) => samples.length > 0,
  );
  const text = reported.map(([metric, samples]) => textOf(metric, samples)).join('');
  if (!withReleased) return text;
  return text + releasedText(stats, new Set(reported.map(([{ name }]) => name)));
}

function textOf({ name, type, help }: Metric, samples: readonly Sample[]): string {
  const lines = samples.map(({ suffix, labels, value }) => `${name}${suffix}${labelText(labels)} ${value}\n`);
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join('')}`;
}

function labelText(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value)}"`);
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

const escaped = (text: string): string => text.replace(/[\\"\n]/g, (one) => (one === '\n' ? '\\n' : `\\${one}`));
