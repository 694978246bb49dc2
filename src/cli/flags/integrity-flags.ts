/** The flags of `serve` and `pd` for the scrub and for the comparison of replicas. */

import { custom } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { parseDuration } from '../../base/text/units.js';
import {
  DAY_MS,
  DEFAULT_COMPARE,
  DEFAULT_SCRUB,
  type SweepLimits,
} from '../../cluster/raftstore/scrub/sweep-limits.js';
import { inGroup } from './flag-builders.js';
import { rateFlag } from './rate-flag.js';

const INTERVAL_MS_MIN = 1_000;
const INTERVAL_MS_MAX = 365 * DAY_MS;

const intervalFlag = custom<number>({
  helpValue: 'DURATION',
  parse: (text) => {
    const ms = parseDuration(text);
    if (ms === 0 || (ms >= INTERVAL_MS_MIN && ms <= INTERVAL_MS_MAX)) return Promise.resolve(ms);
    throw new NokvError(
      'NOKV_INVALID',
      `An interval of ${text} is out of range: give 1s to 365d, or 0 to disable the check`,
    );
  },
});

export const integrityFlags = inGroup('BACKGROUND CHECKS', {
  'scrub-interval': intervalFlag({
    description: `verify the checksums of all files once in this time; 0 disables it (default ${DEFAULT_SCRUB.intervalMs / DAY_MS}d)`,
    env: 'NOKV_SCRUB_INTERVAL',
  }),
  'scrub-rate': rateFlag({
    description: `most bytes per second that the scrub reads (default ${DEFAULT_SCRUB.bytesPerSecond / MIB}MiB)`,
    env: 'NOKV_SCRUB_RATE',
  }),
  'compare-interval': intervalFlag({
    description: `compare each replica with another one once in this time; 0 disables it (default ${DEFAULT_COMPARE.intervalMs / DAY_MS}d)`,
    env: 'NOKV_COMPARE_INTERVAL',
  }),
  'compare-rate': rateFlag({
    description: `total bytes per second that this node's comparisons may read (default ${DEFAULT_COMPARE.bytesPerSecond / MIB}MiB)`,
    env: 'NOKV_COMPARE_RATE',
  }),
});

type IntegrityFlags = { readonly [Name in keyof typeof integrityFlags]: number | undefined };

export function integrityOptionsOf(flags: IntegrityFlags): Record<'scrub' | 'compare', SweepLimits> {
  const limitsOf = (name: 'scrub' | 'compare', usual: SweepLimits): SweepLimits => ({
    intervalMs: flags[`${name}-interval`] ?? usual.intervalMs,
    bytesPerSecond: flags[`${name}-rate`] ?? usual.bytesPerSecond,
  });
  return { scrub: limitsOf('scrub', DEFAULT_SCRUB), compare: limitsOf('compare', DEFAULT_COMPARE) };
}
