/** Flags that take a rate in bytes per second, and the parser of sizes that have a minimum. */

import { custom } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';
import { parseBytes } from '../../base/text/byte-size.js';

/** Returns the parser of a size that must be at least `bytesMin`. `refusalOf` words the error for a smaller one. */
export function sizeParser(bytesMin: number, refusalOf: (text: string) => string) {
  return (text: string): Promise<number> => {
    const bytes = parseBytes(text);
    if (bytes >= bytesMin) return Promise.resolve(bytes);
    throw new NokvError('NOKV_INVALID', refusalOf(text));
  };
}

export const rateFlag = custom<number>({
  helpValue: 'SIZE',
  parse: sizeParser(64 * KIB, (text) => `A rate of ${text} is too low: the minimum is 64KiB`),
});

/** `--rate-limit` of the commands that transfer much data. */
export const rateLimitFlag = rateFlag({
  description: 'transfer at most this many bytes per second, such as 50MiB (default: no limit)',
  env: 'NOKV_RATE_LIMIT',
});
