/** The flags that select a key range, and their conversion to scan options. */

import { integer, string } from '@oclif/core/flags';
import { parseBound, parseKey, parseText, type TextFormat } from '../format/key-format.js';
import { columnFamilyFlag, keyFormatFlag } from './common-flags.js';
import { toggle } from './flag-builders.js';

export const rangeFlags = {
  prefix: string({
    description: 'only keys with this prefix (default: all)',
    env: 'NOKV_KEY_PREFIX',
  }),
  from: string({
    description: 'start of the key range, inclusive (default: the first key)',
    env: 'NOKV_FROM_KEY',
  }),
  to: string({
    description: 'end of the key range, exclusive (default: no end)',
    env: 'NOKV_TO_KEY',
  }),
  limit: integer({
    description: 'maximum number of rows (default: all)',
    env: 'NOKV_ROW_LIMIT',
    min: 0,
  }),
  'key-format': keyFormatFlag(),
  'column-family': columnFamilyFlag(),
};

/** For the commands that print one row per line. */
export const listingFlags = {
  reverse: toggle({ description: 'scan in descending order', env: 'NOKV_REVERSE' }),
  'keys-only': toggle({ description: 'do not read or print values', env: 'NOKV_KEYS_ONLY' }),
};

interface RangeFlagValues {
  readonly prefix: string | undefined;
  readonly from: string | undefined;
  readonly to: string | undefined;
  readonly limit: number | undefined;
  readonly 'key-format': TextFormat;
  readonly 'column-family': 'default' | 'lock' | 'write';
}

/** The subset of ScanOptions that the flags can express. */
export interface FlagRange {
  readonly prefix?: Uint8Array;
  readonly gte?: Uint8Array;
  readonly lt?: Uint8Array;
  readonly limit?: number;
  readonly columnFamily: 'default' | 'lock' | 'write';
}

/** @throws NokvError NOKV_INVALID for a key that does not match --key-format */
export function rangeOfFlags(flags: RangeFlagValues, format = flags['key-format']): FlagRange {
  const { prefix, from, to, limit } = flags;
  return {
    ...(prefix === undefined ? {} : { prefix: parseText(prefix, format) }),
    ...(from === undefined ? {} : { gte: parseKey(from, format) }),
    ...(to === undefined ? {} : { lt: parseBound(to, format) }),
    ...(limit === undefined ? {} : { limit }),
    columnFamily: flags['column-family'],
  };
}
