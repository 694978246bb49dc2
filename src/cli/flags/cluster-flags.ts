/** Flags shared by the commands that create or configure a cluster. */

import { custom, integer, option, string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { REGION_BYTES_MIN, SNAPSHOT_RATE_MIN } from '../../base/limits.js';
import { readableKey } from '../../base/text/escaped-text.js';
import type { NewTopology } from '../../cluster/config/topology-file.js';
import { type KeyFormat, parseBound } from '../format/key-format.js';
import { keyFormatFlag } from './common-flags.js';
import { sizeParser } from './rate-flag.js';

/** The directory of a local cluster when --home is not given. */
export const DEFAULT_HOME = './nokv-cluster';

export const homeFlag = string({
  description: 'directory of the local cluster',
  env: 'NOKV_HOME',
  helpValue: 'DIR',
  default: DEFAULT_HOME,
});

/** `--config` for commands that read a topology file. */
export const configFlag = string({
  description: 'topology file',
  env: 'NOKV_CONFIG',
  helpValue: 'FILE',
  default: 'raft_config.json',
});

export const scopeFlag = option({
  description: 'which set of addresses and directories in the topology file to use',
  env: 'NOKV_SCOPE',
  options: ['host', 'docker'] as const,
  default: 'host' as const,
});

/** `--region-size`, in bytes. */
export const regionSizeFlag = custom<number>({
  description: 'size above which a region is split; requires PD (default 96MiB)',
  env: 'NOKV_REGION_SIZE',
  helpValue: 'SIZE',
  parse: sizeParser(REGION_BYTES_MIN, (text) => `A region size of ${text} is too small: the minimum is 1MiB`),
})();

export const snapshotRateFlag = custom<number>({
  description:
    'bytes of Raft snapshots that the store sends per second at most, to rebuild and move replicas, ' +
    'unless the cluster sets a rate (default 100MiB)',
  env: 'NOKV_SNAPSHOT_RATE',
  helpValue: 'SIZE',
  parse: sizeParser(SNAPSHOT_RATE_MIN, (text) => `A snapshot rate of ${text} is too low: the minimum is 1MiB`),
})();

/** The flags that define the initial regions of a new cluster. */
export const initialRegionFlags = {
  regions: integer({
    description: 'initial number of regions; they evenly divide the keys that start with 0-9 or a-z (default 1)',
    env: 'NOKV_REGIONS',
    min: 1,
    max: 10_000,
    exclusive: ['split'],
  }),
  split: string({
    description: 'start key of an additional initial region; repeatable (default none)',
    env: 'NOKV_SPLIT',
    helpValue: 'KEY',
    multiple: true,
  }),
  'region-size': regionSizeFlag,
  'key-format': keyFormatFlag(),
};

export const PD_COUNTS = ['1', '3'] as const;

/** Parses the flags for the initial regions. @throws NokvError NOKV_INVALID for a malformed or duplicate split key */
export function initialRegionsOf(flags: {
  readonly regions: number | undefined;
  readonly split: readonly string[] | undefined;
  readonly 'region-size': number | undefined;
  readonly 'key-format': KeyFormat;
}): Pick<NewTopology, 'regions' | 'splitKeys' | 'regionBytes'> {
  const splitKeys = flags.split?.map((text) => parseBound(text, flags['key-format']));
  const names = splitKeys?.map(readableKey) ?? [];
  const twice = names.find((name, i) => names.indexOf(name) < i);
  if (twice === undefined) {
    return { regions: flags.regions, splitKeys, regionBytes: flags['region-size'] };
  }
  throw new NokvError('NOKV_INVALID', `Duplicate split key "${twice}"`, {
    hint: 'Give each key of --split once',
  });
}
