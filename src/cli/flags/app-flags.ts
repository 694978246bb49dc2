/** The flags that make a data command see the rows as an application does. */

import { custom, integer, option, string } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import type { TextFormat } from '../format/key-format.js';
import type { JsonEncodings } from '../io/export-checksum.js';
import { inGroup, toggle } from './flag-builders.js';

export const ENCODINGS = {
  'key-encoding': ['bytes', 'utf8', 'json', 'msgpack', 'ordered'],
  'value-encoding': ['bytes', 'utf8', 'json', 'msgpack', 'object', 'ordered'],
} as const;
const GROUP = 'APPLICATION DATA';

export const encodingFlags = inGroup(GROUP, {
  collection: string({
    description: 'collection that holds the keys; repeat it for a nested collection (default none)',
    env: 'NOKV_COLLECTION',
    helpValue: 'NAME',
    multiple: true,
    multipleNonGreedy: true,
  }),
  'key-encoding': option({
    description:
      'key encoding of the application; json, msgpack and ordered keys are written as JSON (default: as recorded or defined, or bytes)',
    env: 'NOKV_KEY_ENCODING',
    options: ENCODINGS['key-encoding'],
  })(),
  'value-encoding': option({
    description:
      'value encoding of the application; json, msgpack, object and ordered values are written as JSON ' +
      '(default: as recorded or defined, or bytes)',
    env: 'NOKV_VALUE_ENCODING',
    options: ENCODINGS['value-encoding'],
  })(),
});

/** For the commands that write to a collection. */
export const assumePlainFlag = toggle({
  description: 'write although you may not read whether the collection is defined, because you know that it is plain',
  env: 'NOKV_ASSUME_PLAIN',
  helpGroup: GROUP,
});

/** `--collection` of the `index` commands. `fallback` describes the default, if the flag is optional. */
export function definedCollectionFlag(fallback?: string) {
  return custom({
    description: `defined collection; repeat it for a nested collection${fallback === undefined ? '' : ` (default: ${fallback})`}`,
    env: 'NOKV_COLLECTION',
    helpValue: 'NAME',
    multiple: true,
    multipleNonGreedy: true,
  });
}

/** For the commands that read. */
export const viewFlags = {
  ...encodingFlags,
  redis: toggle({
    description: 'show the keys as Redis clients see them, with their types and elements',
    env: 'NOKV_AS_REDIS',
    helpGroup: GROUP,
  }),
  'redis-db': integer({
    description: 'number of the Redis database; implies --redis (default 0)',
    env: 'NOKV_REDIS_DB',
    helpGroup: GROUP,
    min: 0,
    max: 15,
  }),
};

/** For the commands that change keys without reading their values. */
export const redisDatabaseFlag = integer({
  description: 'Redis database that holds the keys (default: the rows that `nokv scan` shows)',
  env: 'NOKV_REDIS_DB',
  helpGroup: GROUP,
  min: 0,
  max: 15,
});

/**
 * Returns the format in which keys or values are read and printed: `json` if the encoding is shown as JSON, and
 * otherwise the one that the user has chosen. @throws NokvError NOKV_INVALID if the user has chosen a format for JSON
 */
export function formatFor<F extends string | undefined>(
  part: 'key' | 'value',
  chosen: F,
  isJson: boolean | undefined,
): F | Extract<TextFormat, 'json'> {
  if (isJson !== true) return chosen;
  if (chosen === undefined || chosen === 'auto') return 'json';
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot use --${part}-format ${chosen}: this --${part}-encoding is written as JSON`,
    {
      hint: `Omit --${part}-format, or give --${part}-encoding bytes to work with the stored bytes`,
    },
  );
}

/** Returns `formatFor` of the keys and of the values. */
export function formatsFor(
  flags: { readonly 'key-format': TextFormat; readonly 'value-format': TextFormat },
  view: { readonly isKeyJson?: boolean; readonly isValueJson?: boolean },
): { key: TextFormat; value: TextFormat } {
  return {
    key: formatFor('key', flags['key-format'], view.isKeyJson),
    value: formatFor('value', flags['value-format'], view.isValueJson),
  };
}

/** Returns the encodings that are written as JSON, for the checksum file of an export. */
export function jsonEncodingsOf(
  flags: {
    readonly 'key-encoding': string | undefined;
    readonly 'value-encoding': string | undefined;
  },
  view: { readonly isKeyJson?: boolean; readonly isValueJson?: boolean },
): JsonEncodings {
  return {
    key_encoding: view.isKeyJson === true ? flags['key-encoding'] : undefined,
    value_encoding: view.isValueJson === true ? flags['value-encoding'] : undefined,
  };
}
