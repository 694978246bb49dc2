/**
 * Builds tables outside of any database, to be taken in by `Db.ingest`. Rows come in order; memory is bounded by
 * the table size (external-outputs.ts). Values stay in the table, whatever their size: there is no value log here.
 *
 * One owner. Rows are written synchronously, in pieces; `finish` waits for the disk. A row that was refused for its
 * order was not added, and the writer goes on; after an I/O error only `abort` is of use.
 */

import { checkVersion, expiryOf, valueBytes } from '../../base/arguments/checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { checkNames, NAMES } from '../../base/arguments/option-names.js';
import type { Key, PutOptions, Value } from '../../base/arguments/types.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { Env, FileAccess, Fs } from '../../base/env.js';
import { ClosedError, NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { KIND_DELETE, KIND_PUT, NO_EXPIRY } from '../entry.js';
import { settledPath } from '../files/settled-path.js';
import { FAMILY_DEFAULT, KeyBuffer } from '../key.js';
import type { Compression, FamilyName } from '../options.js';
import { rangeToDelete } from '../requests.js';
import { BLOCK_BYTES_DEFAULT, FILTER_BITS_PER_KEY_DEFAULT, TABLE_BYTES_LIMIT } from '../sst/format.js';
import { type BuiltTable, builtTableOf } from './built-table.js';
import { ExternalOutputs, type OutputPlan } from './external-outputs.js';

/** The options of `openTableWriter`. */
export interface TableWriterOptions {
  /** The files are named NAME-000001.sst and so on, and must not exist yet. Default `table`. */
  readonly name?: string | undefined;
  /** A new table starts at the first key after this many bytes, from 4 KiB to 2 GiB. Default 64 MiB. */
  readonly tableBytes?: number | undefined;
  /**
   * Target size of a data block, from 256 bytes to 1 MiB. Blocks that compress hold twice as much data, and
   * uncompressed blocks of large rows half as much (docs/reference/options.md#block-size). Default 4 KiB.
   */
  readonly blockBytes?: number | undefined;
  /** Bloom filter bits per key, 0 to 32; 0 writes no filter. Default 10. */
  readonly filterBitsPerKey?: number | undefined;
  /** Block compression. `auto` means `lz4`, so `db.options.compression` is a valid value. Default `none`. */
  readonly compression?: Compression | 'auto' | undefined;
}

/**
 * The options of `TableWriter.put`.
 * @interface
 */
export type TablePutOptions = Omit<PutOptions, 'durability'>;

/** The options of `TableWriter.del` and `TableWriter.deleteRange`. */
export interface TableDeleteOptions {
  /** A custom version for the delete. */
  readonly version?: number | undefined;
  /** The column family. Default: `default`. */
  readonly columnFamily?: FamilyName | undefined;
}

/** Relative numbers: a range delete lies below all rows of its table, a row above it. */
const RANGE_DELETE_SEQ = 1;
export const ROW_SEQ = 2;

const TABLE_BYTES_DEFAULT = 64 * MIB;
export const TABLE_OPTION_NAMES: ReadonlySet<string> = new Set([
  'name',
  'tableBytes',
  'blockBytes',
  'filterBitsPerKey',
  'compression',
]);
const NAME_PATTERN = /^[\w.-]{1,100}$/;

/** Implements the public interface of the same name, which documents the methods (library/types/embedded.ts). */
export class TableWriter {
  readonly #env: Env;
  readonly #outputs: ExternalOutputs;
  readonly #key = new KeyBuffer();
  #isDone = false;

  /** Use `openTableWriter`. @throws NokvError NOKV_INVALID for a bad option, TypeError for an unknown one */
  constructor(env: Env, directory: string, options: TableWriterOptions = {}, limit?: FileAccess) {
    checkNames(options, TABLE_OPTION_NAMES);
    this.#env = env;
    this.#outputs = new ExternalOutputs(env, {
      ...outputPlanOf(env.fs, directory, options),
      limit,
    });
  }

  get entries(): number {
    return this.#outputs.entries;
  }

  get bytes(): number {
    return this.#outputs.bytes;
  }

  put(key: Key, value: Value, options?: TablePutOptions): void {
    this.#mustBeOpen('put');
    const bytes = valueBytes(value);
    if (options === undefined) {
      this.#add(FAMILY_DEFAULT, key, undefined, KIND_PUT, NO_EXPIRY, bytes);
      return;
    }
    const family = familyOf(options, NAMES.tablePut);
    const expiresAt = expiryOf(options, this.#env.clock.nowMs());
    this.#add(family, key, checkVersion(options.version), KIND_PUT, expiresAt, bytes);
  }

  del(key: Key, options: TableDeleteOptions = {}): void {
    this.#mustBeOpen('del');
    const family = familyOf(options, NAMES.laterDelete);
    const version = checkVersion(options.version);
    this.#add(family, key, version, KIND_DELETE, NO_EXPIRY, EMPTY_BYTES);
  }

  deleteRange(start: Key, end: Key, options: TableDeleteOptions = {}): void {
    this.#mustBeOpen('deleteRange');
    const family = familyOf(options, NAMES.laterDelete);
    const { lower, upper } = rangeToDelete(family, start, end);
    const version = checkVersion(options.version);
    const seq = version === RANGE_DELETE_SEQ ? ROW_SEQ : RANGE_DELETE_SEQ;
    this.#outputs.addRangeTombstone({ lower, upper, version: version ?? seq, seq });
  }

  async finish(): Promise<BuiltTable[]> {
    this.#mustBeOpen('finish');
    this.#isDone = true;
    try {
      return (await this.#outputs.finish()).map(builtTableOf);
    } catch (error) {
      await this.#outputs.abort();
      throw error;
    }
  }

  async abort(): Promise<void> {
    if (this.#isDone) return;
    this.#isDone = true;
    await this.#outputs.abort();
  }

  #add(
    family: number,
    key: Key,
    version: number | undefined,
    kind: number,
    expiresAt: number,
    value: Uint8Array,
  ): void {
    const buffer = this.#key;
    buffer.encode(family, key);
    // A managed row whose version equals its number would be taken for an ordinary one.
    const seq = version === ROW_SEQ ? ROW_SEQ + 1 : ROW_SEQ;
    const { bytes, length } = buffer;
    this.#outputs.add(bytes, 0, length, version ?? seq, seq, kind, expiresAt, value, 0, value.length);
  }

  #mustBeOpen(call: string): void {
    if (this.#isDone) throw new ClosedError(`${call} (table writer)`);
  }
}

/** The plan that options mean. @throws NokvError NOKV_INVALID naming a bad one */
export function outputPlanOf(fs: Fs, directory: string, options: TableWriterOptions): OutputPlan {
  if (typeof directory !== 'string' || directory === '') throw badOption('the directory', 'a path');
  const { name = 'table', compression: given = 'none' } = options;
  const compression = given === 'auto' ? 'lz4' : given;
  if (!NAME_PATTERN.test(name)) throw badOption('name', 'letters, digits, ".", "_" and "-"');
  if (compression !== 'none' && compression !== 'lz4') throw badOption('compression', 'none or lz4, or auto for lz4');
  const tableBytesMax = Math.floor(TABLE_BYTES_LIMIT / 2);
  return {
    directory: settledPath(fs, directory),
    name,
    table: {
      blockBytes: numberIn(options, 'blockBytes', BLOCK_BYTES_DEFAULT, 256, MIB),
      filterBitsPerKey: numberIn(options, 'filterBitsPerKey', FILTER_BITS_PER_KEY_DEFAULT, 0, 32),
      compression,
    },
    tableBytes: numberIn(options, 'tableBytes', TABLE_BYTES_DEFAULT, 4096, tableBytesMax),
  };
}

function numberIn(
  options: TableWriterOptions,
  name: 'blockBytes' | 'filterBitsPerKey' | 'tableBytes',
  initial: number,
  min: number,
  max: number,
): number {
  const value = options[name] ?? initial;
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw badOption(name, `an integer from ${min} to ${max}`);
}

function badOption(name: string, rule: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot build tables: ${name} must be ${rule}`);
}
