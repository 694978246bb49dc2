/** The flags with which `nokv redis` and `nokv serve` describe a gateway to Sentinel clients. */

import { string } from '@oclif/core/flags';

export const sentinelNameFlag = string({
  description: 'name of the master that Redis Sentinel clients ask for (default mymaster)',
  env: 'NOKV_REDIS_SENTINEL_NAME',
  helpValue: 'NAME',
});

export const announceFlag = (env: string, helpGroup?: string) =>
  string({
    description: 'address at which Redis Sentinel clients reach this gateway (default: the address that it listens on)',
    env,
    helpValue: 'HOST:PORT',
    ...(helpGroup === undefined ? {} : { helpGroup }),
  });
