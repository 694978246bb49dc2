/** Checks the flags --maxmemory and --maxmemory-policy. */

import { NokvError } from '../../base/errors.js';
import { parseBytes } from '../../base/text/byte-size.js';
import { type CacheOptions, EVICTION_POLICIES, parsePolicy } from '../../redis/config/cache-settings.js';
import { parseSize } from '../../redis/config/setting.js';

export interface CacheFlags {
  readonly maxmemory?: string | undefined;
  readonly 'maxmemory-policy'?: string | undefined;
}

/** Returns undefined if neither flag is given. @throws NokvError NOKV_INVALID */
export function cacheOptionsOf({ maxmemory, 'maxmemory-policy': name }: CacheFlags): CacheOptions | undefined {
  if (maxmemory === undefined && name === undefined) return undefined;
  const policy = parsePolicy(name ?? 'noeviction');
  if (policy === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot serve: "${name}" is not an eviction policy`, {
      hint: `Give --maxmemory-policy one of ${EVICTION_POLICIES.join(', ')}`,
    });
  }
  // The units of redis.conf come first, so that a value means the same here as in CONFIG SET.
  const text = maxmemory ?? '0';
  const bytes = parseSize(text) ?? -1;
  return { bytesMax: bytes >= 0 && Number.isSafeInteger(bytes) ? bytes : parseRest(text), policy };
}

/**
 * Accepts the binary units of the other flags. Their decimal units are refused, because "1.5gb" must not be less than
 * 1.5 times "1gb".
 */
function parseRest(text: string): number {
  if (/ib$/i.test(text)) return parseBytes(text);
  throw new NokvError('NOKV_INVALID', `Cannot serve: "${text}" is not a size`, {
    hint: 'Give --maxmemory a size such as 500mb, 2gb or 1.5GiB',
  });
}
