/** The stats object as Prometheus text: the metrics of prometheus-metrics.ts, and the names that were released before them. */
import { METRICS } from './prometheus-metrics.js';
import type { Labels, Metric, Sample } from './prometheus-sample.js';
import { releasedText } from './released-metrics.js';

/** `stats` may have `process`, for figures of the whole process. `withReleased`: the older names, too. */
export function prometheusText(stats: object, withReleased = true): string {
  const told = METRICS.map((metric) => [metric, metric.source(stats)] as const).filter(
    ([, samples]) => samples.length > 0,
  );
  const text = told.map(([metric, samples]) => textOf(metric, samples)).join('');
  if (!withReleased) return text;
  return text + releasedText(stats, new Set(told.map(([{ name }]) => name)));
}

function textOf({ name, type, help }: Metric, samples: readonly Sample[]): string {
  const lines = samples.map(
    ({ suffix, labels, value }) => `${name}${suffix}${labelText(labels)} ${value}\n`,
  );
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join('')}`;
}

function labelText(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value)}"`);
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

const escaped = (text: string): string =>
  text.replace(/[\\"\n]/g, (one) => (one === '\n' ? '\\n' : `\\${one}`));
