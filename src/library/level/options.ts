/**
 * The options of a `Level`: those of abstract-level, those of NoKV's `open`, and the applicable ones of classic-level.
 * Unknown options are ignored, as usual in the Level ecosystem, where one options object may serve several databases.
 * Only those that begin with `encrypt` are refused.
 */

import type { AbstractDatabaseOptions, AbstractOpenOptions } from 'abstract-level';
import { NokvError } from '../../base/errors.js';
import { GIB, KIB, MIB } from '../../base/limits.js';
import { OPTION_RULES, type OpenOptions } from '../../engine/options.js';

/**
 * The options of `open` (docs/reference/options.md), and those of classic-level that apply to NoKV. Unknown options are
 * ignored.
 */
export interface LevelOpenOptions
  extends Omit<OpenOptions, 'compression' | 'createIfMissing' | 'errorIfExists'>, AbstractOpenOptions {
  /** The compression of new files. `true` stands for `lz4`, and `false` for `none`. Default `auto`. */
  readonly compression?: OpenOptions['compression'] | boolean | undefined;
  /** An alias of `cacheBytes`. */
  readonly cacheSize?: number | undefined;
  /** An alias of `memtableBytes`. */
  readonly writeBufferSize?: number | undefined;
  /** An alias of `blockBytes`. */
  readonly blockSize?: number | undefined;
  /** An alias of `tableBytes`. */
  readonly maxFileSize?: number | undefined;
  /**
   * Lets several `Level` instances of one thread open the same location. The options of the first apply. Default false.
   */
  readonly multithreading?: boolean | undefined;
}

/** The `LevelOpenOptions`, and the options of abstract-level such as `keyEncoding` and `valueEncoding`. */
export type LevelOptions<K, V> = AbstractDatabaseOptions<K, V> & Omit<LevelOpenOptions, 'passive'>;

/** The options that `put`, `del` and `batch` of a `Level` take besides those of abstract-level. */
export interface LevelWriteOptions {
  /** `true` selects the durability `disk`, and `false` selects `os`. Default: the durability of the database. */
  readonly sync?: boolean | undefined;
}

/** Translates the given options to those of `open`. */
export function openOptionsOf(given: LevelOpenOptions): OpenOptions {
  const { compression, cacheSize, writeBufferSize, blockSize, maxFileSize } = given;
  const options: Record<string, unknown> = {
    cacheBytes: within(cacheSize, 0, 1024 * GIB),
    memtableBytes: within(writeBufferSize, 64 * KIB, GIB),
    blockBytes: within(blockSize, 256, 4 * MIB),
    tableBytes: within(maxFileSize, 16 * KIB, 2 * GIB),
  };
  for (const name of Object.keys(OPTION_RULES)) {
    const value = (given as Readonly<Record<string, unknown>>)[name];
    if (value !== undefined) options[name] = value;
  }
  for (const name of Object.keys(given)) {
    if (name === 'encryptionKey') options[name] = given.encryptionKey;
    else if (/^encrypt/i.test(name)) throw unknownKeyOption(name);
  }
  if (compression === true) options['compression'] = 'lz4';
  if (compression === false) options['compression'] = 'none';
  return options;
}

/** Ignoring a misspelled key would silently give plain files. */
function unknownKeyOption(option: string): NokvError {
  const message = `Cannot open: unknown option "${option}"; did you mean "encryptionKey"?`;
  return new NokvError('NOKV_INVALID', message, {
    details: { option, suggestion: 'encryptionKey' },
  });
}

/** Clamps a size to NoKV's limits, which differ from LevelDB's. */
function within(size: number | undefined, min: number, max: number): number | undefined {
  return size === undefined ? undefined : Math.min(Math.max(size, min), max);
}
