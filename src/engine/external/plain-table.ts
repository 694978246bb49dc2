/**
 * Plain tables: the external tables that a cluster can ingest. Such a table has the puts and deletes of one column
 * family, one entry for each key, and neither range deletes nor custom versions, because the cluster gives all its rows
 * one commit timestamp.
 */

import { compareBytes, copyBytes } from '../../base/bytes/bytes.js';
import type { Fs, FsFile } from '../../base/env.js';
import { CorruptionError, NokvError } from '../../base/errors.js';
import { ENCODED_KEY_BYTES_MAX, KEY_BYTES_MAX, KIB } from '../../base/limits.js';
import { BlockCache } from '../cache/block-cache.js';
import { KIND_DELETE, KIND_PUT } from '../entry.js';
import { MemoryFile } from '../files/memory-file.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { isEncodedKey, ROW_FAMILIES, userKeyLength, userKeyOf } from '../key.js';
import { FactCounter } from '../sst/external-facts.js';
import { EXTERNAL_FILE_NUMBER } from '../sst/format.js';
import { NEVER } from '../sst/garbage-forecast.js';
import { TableBuilder, type TableBuilderOptions } from '../sst/table-builder.js';
import type { TableMeta } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';
import { ROW_SEQ } from './table-writer.js';

/** The keys of one column family from `first` to `last`, both inclusive. */
export interface KeySpan {
  readonly family: number;
  readonly first: Uint8Array;
  readonly last: Uint8Array;
}

const PASS_OPTIONS = { readaheadBytes: 256 * KIB, fillCache: false, expectedBytes: Infinity };

/** Reads a plain table once, in key order. It checks every row, so the table may come from anywhere. */
export class PlainTable {
  readonly meta: TableMeta;
  readonly span: KeySpan;
  readonly #reader: TableReader;
  #cursor: EntryCursor | undefined;
  readonly #previous = new Uint8Array(ENCODED_KEY_BYTES_MAX);
  #previousLength = 0;
  #rows = 0;

  /**
   * Reads only the properties. @throws NokvError NOKV_INVALID if the table is not plain; CorruptionError, FormatError,
   * IoError
   */
  constructor(fs: Pick<Fs, 'open'>, path: string, cache = new BlockCache(0)) {
    this.#reader = TableReader.openAlone(fs, path, undefined, cache);
    this.meta = this.#reader.meta;
    try {
      this.span = spanOf(this.#reader);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** `name` stands for the table in errors. @throws as the constructor */
  static of(bytes: Uint8Array, name: string, cache?: BlockCache): PlainTable {
    return new PlainTable({ open: () => new MemoryFile(name, bytes) }, name, cache);
  }

  /**
   * Moves to the next row. Its buffers are valid until the next call. Returns undefined at the end. @throws
   * CorruptionError, IoError
   */
  next(): EntryCursor | undefined {
    let row = this.#cursor;
    if (row === undefined) {
      row = this.#cursor = this.#reader.newPass(PASS_OPTIONS);
      row.first();
    } else {
      row.next();
    }
    if (!row.valid) {
      if (this.#rows === this.meta.entries) return undefined;
      throw this.#corruption('number of entries differs from the description');
    }
    this.#check(row);
    this.#rows++;
    return row;
  }

  #check({ keyBytes, keyStart, keyLength, kind, expiresAt, version, seq }: EntryCursor): void {
    const { lower, upper } = this.meta;
    if (!isValidKey(keyBytes, keyStart, keyLength)) throw this.#corruption('key is no encoded key');
    const isInOrder =
      this.#rows === 0
        ? compareBytes(lower, 0, lower.length, keyBytes, keyStart, keyLength) <= 0
        : compareBytes(this.#previous, 0, this.#previousLength, keyBytes, keyStart, keyLength) < 0;
    if (!isInOrder || compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0) {
      throw this.#corruption('key is out of order or outside the range of its table');
    }
    const isPlain = (kind === KIND_PUT || kind === KIND_DELETE) && version === seq;
    if (!isPlain || !Number.isSafeInteger(expiresAt) || expiresAt < 0) {
      throw this.#corruption('entry differs from the table properties');
    }
    copyBytes(keyBytes, keyStart, this.#previous, 0, keyLength);
    this.#previousLength = keyLength;
  }

  #corruption(what: string): CorruptionError {
    return new CorruptionError(what, { file: this.#reader.path, offset: 0 });
  }

  /** Idempotent. */
  close(): void {
    this.#cursor?.close();
    this.#reader.close();
  }
}

function isValidKey(bytes: Uint8Array, start: number, length: number): boolean {
  if (!isEncodedKey(bytes, start, length)) return false;
  return length <= KEY_BYTES_MAX || userKeyLength(bytes, start, length) <= KEY_BYTES_MAX;
}

function spanOf(reader: TableReader): KeySpan {
  const { meta, external } = reader.properties();
  const refused = (why: string, hint: string): NokvError =>
    new NokvError('NOKV_INVALID', `Cannot ingest ${reader.path} into a cluster: ${why}`, {
      hint,
      details: { file: reader.path, offset: 0 },
    });
  const buildHint = 'Make tables with "nokv sst build", "nokv sst export" or openTableWriter';
  if (external === undefined) throw refused('it is a table of a database', buildHint);
  if (meta.rangeTombstones > 0) {
    throw refused('it has range deletes', 'Build the table without them, and call clear() instead');
  }
  if (external.managed !== null) {
    throw refused('it has custom versions', 'A cluster orders writes by itself. Build the table without versions');
  }
  // The upper bound of a table without range deletes is its last key and one more byte.
  const [first, last] = [meta.lower, meta.upper.subarray(0, -1)];
  const family = first[0] as number;
  const isOfUsers =
    [first, last].every((key) => key[0] === family && isValidKey(key, 0, key.length)) &&
    ROW_FAMILIES.includes(family) &&
    meta.upper.at(-1) === 0;
  if (!isOfUsers || meta.entries === 0) throw refused('it does not hold the rows of one column family', buildHint);
  return { family, first: userKeyOf(first), last: userKeyOf(last) };
}

type PlainEntry = Pick<
  EntryCursor,
  'keyBytes' | 'keyStart' | 'keyLength' | 'kind' | 'valueBytes' | 'valueStart' | 'valueLength'
>;

/** Builds an external table from rows of plain tables, in ascending order. */
export class PlainTableBuilder {
  readonly facts = new FactCounter();
  readonly #builder: TableBuilder;
  readonly #version: number;
  readonly #seq: number;

  /** All rows get the custom version `version`. Without one, the result is a plain table again. */
  constructor(file: FsFile, options: Omit<TableBuilderOptions, 'fileNumber'>, version?: number) {
    const external = () => this.facts.facts();
    this.#builder = new TableBuilder(file, {
      ...options,
      fileNumber: EXTERNAL_FILE_NUMBER,
      external,
    });
    // An entry whose sequence number equals its version would count as ordinary.
    this.#seq = version === ROW_SEQ ? ROW_SEQ + 1 : ROW_SEQ;
    this.#version = version ?? this.#seq;
    this.facts.noteStored(this.#version, this.#seq);
  }

  get rows(): number {
    return this.#builder.entries;
  }

  get bytes(): number {
    return this.#builder.estimatedBytes;
  }

  /** `expiresAt` replaces the expiry time of the row. @throws IoError */
  add(row: PlainEntry, expiresAt: number): void {
    const { keyBytes, keyStart, keyLength, kind, valueBytes, valueStart, valueLength } = row;
    const isPut = kind === KIND_PUT;
    this.#builder.add(
      keyBytes,
      keyStart,
      keyLength,
      this.#version,
      this.#seq,
      kind,
      isPut ? expiresAt : 0,
      valueBytes,
      valueStart,
      isPut ? valueLength : 0,
    );
    // The forecast tells compaction when a delete or an expired row can be dropped.
    if (isPut && expiresAt === 0) return;
    this.#builder.noteLeaving(keyLength + valueLength, isPut ? NEVER : this.#version, isPut ? expiresAt : NEVER);
  }

  /** Requires a row. @throws IoError */
  finish(): TableMeta {
    return this.#builder.finish();
  }
}
