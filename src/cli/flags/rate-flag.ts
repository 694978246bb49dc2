/** Flags that take a rate in bytes per second. */
import { custom } from '@oclif/core/flags';
import { parseBytes } from '../../base/text/byte-size.js';
import { NokvError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';

const RATE_MIN = 64 * KIB;

export const rateFlag = custom<number>({
  helpValue: 'SIZE',
  parse: (text) => {
    const bytes = parseBytes(text);
    if (bytes >= RATE_MIN) return Promise.resolve(bytes);
    throw new NokvError('NOKV_INVALID', `A rate of ${text} is too low: the minimum is 64KiB`);
  },
});

/** `--rate-limit` of the commands that transfer much data. */
export const rateLimitFlag = rateFlag({
  description: 'transfer at most this many bytes per second, such as 50MiB (default: no limit)',
  env: 'NOKV_RATE_LIMIT',
});
