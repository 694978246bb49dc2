/**
 * Flags that many commands share. Every flag has a description and a NOKV_* variable; a test checks this in the
 * manifest.
 */

import { custom, integer, option, string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { parseBytes } from '../../base/text/byte-size.js';
import { formatBytes, durationArgument, parseDuration } from '../../base/text/units.js';
import { KEY_FORMATS } from '../format/key-format.js';
import { inGroup, toggle } from './flag-builders.js';

const WORKDIR = {
  char: 'w',
  description: 'database directory',
  env: 'NOKV_WORKDIR',
  helpValue: 'DIR',
} as const;

/** `--workdir DIR`, required: the directory of a database. */
export const workdirFlag = string({ ...WORKDIR, required: true });

/** `--workdir DIR` for commands that also accept a file or an address. */
export const optionalWorkdirFlag = string(WORKDIR);

/** `--expvar` for commands that also accept a cluster. */
export const expvarFlag = string({
  description: 'metrics address of a running process (default none)',
  env: 'NOKV_EXPVAR',
  helpValue: 'URL',
});

/** `--cluster` and the credentials that its nodes may require. */
export const clusterFlags = inGroup('CLUSTER', {
  cluster: string({
    description: 'addresses of one or more nodes of a running cluster',
    env: 'NOKV_CLUSTER',
    helpValue: 'HOST:PORT[,...]',
  }),
  user: string({
    description: 'user to log in as, instead of using the secret (default none)',
    env: 'NOKV_USER',
    helpValue: 'NAME',
  }),
  password: string({
    description:
      'password of the user (default none); other users can see arguments, so prefer the variable or --password-file',
    env: 'NOKV_PASSWORD',
    helpValue: 'TEXT',
    noCacheDefault: true,
  }),
  'password-file': string({
    description: 'file that holds the password, instead of --password (default none)',
    env: 'NOKV_PASSWORD_FILE',
    helpValue: 'FILE',
  }),
  secret: string({
    description:
      'shared secret of the cluster (default none); other users can see arguments, so prefer the variable or --secret-file',
    env: 'NOKV_SECRET',
    helpValue: 'TEXT',
    noCacheDefault: true,
  }),
  'secret-file': string({
    description: 'file that holds the shared secret, instead of --secret (default none)',
    env: 'NOKV_SECRET_FILE',
    helpValue: 'FILE',
  }),
  'tls-ca': string({
    description: 'connect with TLS, and verify the nodes against this CA certificate, PEM (default none)',
    env: 'NOKV_TLS_CA',
    helpValue: 'FILE',
  }),
  'tls-cert': string({
    description: 'client certificate for nodes that require one, PEM (default none)',
    env: 'NOKV_TLS_CERT',
    helpValue: 'FILE',
  }),
  'tls-key': string({
    description: 'private key of the client certificate, PEM (default none)',
    env: 'NOKV_TLS_KEY',
    helpValue: 'FILE',
  }),
});

/** The flags of commands that work on either a workdir or a cluster. target.ts ensures that exactly one is set. */
export const targetFlags = { workdir: optionalWorkdirFlag, ...clusterFlags };

/** `--ratio`: the share of garbage at which a value-log segment is collected. */
export const ratioFlag = custom<number>({
  description: 'fraction of garbage at which a segment is collected, between 0 and 1',
  env: 'NOKV_RATIO',
  helpValue: 'SHARE',
  default: 0.5,
  parse: (text) => Promise.resolve(parseShare(text)),
});

/** `--key-format`: how keys are read from the arguments and printed. */
export const keyFormatFlag = option({
  description: 'encoding of keys in arguments and output',
  env: 'NOKV_KEY_FORMAT',
  options: KEY_FORMATS,
  default: 'auto' as const,
});

/** `--value-format`: how values are read from the arguments and printed. */
export const valueFormatFlag = option({
  description: 'encoding of values in arguments and output',
  env: 'NOKV_VALUE_FORMAT',
  options: KEY_FORMATS,
  default: 'auto' as const,
});

export const columnFamilyFlag = option({
  description: 'column family',
  env: 'NOKV_COLUMN_FAMILY',
  options: ['default', 'lock', 'write'] as const,
  default: 'default' as const,
});

/** `--options FILE` for commands that open a workdir for writing. */
export const optionsFlag = string({
  description: 'TOML file with database options (default none)',
  env: 'NOKV_OPTIONS',
  helpValue: 'FILE',
});

/** `--among-files` for commands that may create a database. */
export const amongFilesFlag = toggle({
  description: 'allow creating a database in a directory that holds other files',
  env: 'NOKV_AMONG_FILES',
});

/** `--keep-doubtful` for commands that read corrupt workdirs. */
export const keepDoubtfulFlag = toggle({
  description: 'keep rows that a lost block may have overwritten or deleted',
  env: 'NOKV_KEEP_DOUBTFUL',
});

/** `--durability`: when a write is acknowledged. It overrides the options file. */
export const durabilityFlag = option({
  description: 'what an acknowledged write survives: os, a process crash; disk, a power loss (default disk)',
  env: 'NOKV_DURABILITY',
  options: ['os', 'disk'] as const,
});

/** Converts `--durability` to open options. Without the flag the result is empty, so the options file applies. */
export function durabilityOption(durability: 'os' | 'disk' | undefined): {
  durability?: 'os' | 'disk';
} {
  return durability === undefined ? {} : { durability };
}

/** A flag that parses a size such as "64MiB" into bytes. */
export const bytesFlag = custom<number>({
  helpValue: 'SIZE',
  parse: (text) => Promise.resolve(parseBytes(text)),
  defaultHelp: ({ options }) => Promise.resolve(defaultText(options.default, formatBytes)),
});

/** A flag that parses a duration such as "250ms" into milliseconds. */
export const durationFlag = custom<number>({
  helpValue: 'DURATION',
  parse: (text) => Promise.resolve(parseDuration(text)),
  defaultHelp: ({ options }) => Promise.resolve(defaultText(options.default, durationArgument)),
});

/** `--wait` of the commands that add a replica. */
export const copyWaitFlag = durationFlag({
  description: 'how long to wait for each new replica; 0 returns at once (default: as long as its copy advances)',
  env: 'NOKV_WAIT',
});

/** The flags of the `regions` commands that add or remove a replica. */
export const confChangeFlags = {
  store: integer({ description: 'id of the store', env: 'NOKV_STORE', required: true, min: 1 }),
  region: integer({ description: 'id of the region', env: 'NOKV_REGION', default: 1, min: 1 }),
  wait: durationFlag({
    description: 'how long to wait for the change to complete',
    env: 'NOKV_WAIT',
    default: 60_000,
  }),
  ...clusterFlags,
};

function defaultText(value: unknown, format: (value: number) => string): string {
  return typeof value === 'number' ? format(value) : '';
}

function parseShare(text: string): number {
  const share = Number(text);
  if (text.trim() !== '' && share > 0 && share < 1) return share;
  throw new NokvError('NOKV_INVALID', `Cannot read share "${text}": write it like 0.5`, {
    hint: 'The value must be greater than 0 and less than 1',
  });
}

export const keyspaceEventsFlag = string({
  description: 'keyspace events to publish, in the notation of Redis, such as Ex or KEA (default none)',
  env: 'NOKV_REDIS_NOTIFY_KEYSPACE_EVENTS',
  helpValue: 'LETTERS',
});
