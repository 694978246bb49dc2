/** Samples the resources of a process, and decides whether a series of samples has levelled off. */

import { readdirSync, readFileSync } from 'node:fs';
import { MIB } from '../../../src/base/limits.js';
import { ProcessMeter } from '../../../src/env/process-meter.js';

export type Sample = Record<'memory_mib' | 'disk_mib' | 'descriptors', number>;

const mean = (values: number[]): number => values.reduce((a, b) => a + b, 0) / values.length;
const peak = (values: number[]): number => Math.max(...values);

/** A resource may grow by the larger of `share` and `slack`. The header of memory.mjs repeats these limits. */
const RULES = [
  { resource: 'memory_mib', summary: mean, share: 0.05, slack: 8 },
  { resource: 'disk_mib', summary: peak, share: 0.25, slack: 4 },
  { resource: 'descriptors', summary: mean, share: 0, slack: 4 },
] as const;

export function sampleOf(pid: number, workdir: string | undefined): Sample {
  const [, kib] = /^VmRSS:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))!;
  return {
    memory_mib: Number(kib) / 1024,
    disk_mib: workdir === undefined ? 0 : new ProcessMeter().diskBytes(workdir) / MIB,
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
  };
}

export interface Level {
  readonly resource: keyof Sample;
  /** The summary of each quarter of the run. */
  readonly quarters: readonly number[];
  readonly isLevel: boolean;
}

/** Compares the last quarter of evenly spaced samples with the third. */
export function levelsOf(samples: readonly Sample[]): Level[] {
  return RULES.map(({ resource, summary, share, slack }) => {
    const values = samples.map((sample) => sample[resource]);
    const quarters = [0, 1, 2, 3].map((i) =>
      summary(values.slice((i * values.length) / 4, ((i + 1) * values.length) / 4)),
    );
    const [third, last] = [quarters[2]!, quarters[3]!];
    return { resource, quarters, isLevel: last - third <= Math.max(slack, share * third) };
  });
}
