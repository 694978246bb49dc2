/** Formats the stats object as Prometheus text, with the metrics of prometheus-metrics.ts. */

import { METRICS } from './prometheus-metrics.js';
import type { Labels, Metric, Sample } from './prometheus-sample.js';

/** `stats` may have a `process` field with process-wide metrics. */
export function prometheusText(stats: object): string {
  const reported = METRICS.map((metric) => [metric, metric.source(stats)] as const).filter(
    ([, samples]) => samples.length > 0,
  );
  return reported.map(([metric, samples]) => textOf(metric, samples)).join('');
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
