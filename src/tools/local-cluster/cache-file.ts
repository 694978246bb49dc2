/**
 * The size limit of a playground's Redis gateways. It is kept in the home folder, so that `nokv cluster start` passes
 * it too.
 */

import type { Fs } from '../../base/env.js';
import type { CacheOptions } from '../../redis/config/cache-settings.js';

export const CACHE_FILE_NAME = 'redis_flags';

/** Returns the content of the file: flags of `nokv serve`, one on each line. */
export function cacheFileText({ bytesMax, policy }: CacheOptions): string {
  return `--maxmemory=${bytesMax}\n--maxmemory-policy=${policy}\n`;
}

/** Returns '' if the playground has never had a limit. */
export function readCacheFile(fs: Fs, home: string): string {
  const path = fs.join(home, CACHE_FILE_NAME);
  return fs.stat(path) === undefined ? '' : new TextDecoder().decode(fs.readFile(path));
}
