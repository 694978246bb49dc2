/** The flags that make a Redis gateway a cache. The gateway parses their values, as it does for CONFIG SET. */

import { string } from '@oclif/core/flags';
import { inGroup } from './flag-builders.js';

export const cacheFlags = inGroup('CACHE', {
  maxmemory: string({
    description:
      'limit the size of all Redis keys and values, such as 2gb; 0 sets no limit, but lets CONFIG SET set one (default none)',
    env: 'NOKV_REDIS_MAXMEMORY',
    helpValue: 'SIZE',
  }),
  'maxmemory-policy': string({
    description:
      'which keys to delete at the limit, such as allkeys-lru; rows that other programs have written are keys too (default noeviction)',
    env: 'NOKV_REDIS_MAXMEMORY_POLICY',
    helpValue: 'POLICY',
  }),
});
