/**
 * Estimates the value-log bytes that single deletes hide in older tables, by looking up a sample of the deleted keys.
 * The average row of a table says little about these bytes, because a few large values may lie among many small rows.
 * An estimate only decides when to flush or compact, so a table that cannot be read counts as hiding nothing.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { KIND_DELETE, KIND_VALUE_POINTER } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { hashEncodedKey } from '../key.js';
import type { Memtable } from '../memtable/memtable.js';
import type { TableMeta } from '../sst/table-meta.js';
import type { TableReader } from '../sst/table-reader.js';
import type { Tree } from '../tree/tree.js';
import { pointerLength } from '../value-pointer.js';
import { thinned } from './sample.js';

/**
 * The number of keys that stand for a memtable or table. It is small, because each may cost the main thread a read of a
 * block.
 */
const KEYS_MAX = 32;
/** The keys of a table come from at most this many blocks. */
const BLOCKS_MAX = 16;
/**
 * A memtable is examined again when its deletes have grown by this factor, so that not every pause in the writes costs
 * reads.
 */
const GROWTH = 1.125;
const ONCE = { readaheadBytes: 0, fillCache: false } as const;

export class DeletedValues {
  readonly #tree: Tree;
  readonly #ofMemtables = new WeakMap<Memtable, { deletes: number; bytes: number }>();
  /** Tables never change, so each is sampled once, and each pair is examined once. */
  readonly #ofTables = new WeakMap<TableMeta, { keys: readonly Uint8Array[]; bytes: WeakMap<TableMeta, number> }>();

  constructor(tree: Tree) {
    this.#tree = tree;
  }

  /** Estimates what `deletes` deletes of a memtable hide in all tables. `keys` is a sample of their keys. */
  ofMemtable(memtable: Memtable, deletes: number, keys: readonly Uint8Array[]): number {
    const known = this.#ofMemtables.get(memtable);
    if (known !== undefined && deletes < GROWTH * known.deletes) return known.bytes;
    const sample = thinned(keys, KEYS_MAX);
    let bytes = 0;
    for (const { meta } of this.#tree.current.tables()) bytes += deletes * this.#meanIn(meta, sample);
    this.#ofMemtables.set(memtable, { deletes, bytes });
    return bytes;
  }

  /**
   * Takes a sample of the keys that a flushed table deletes from its memtable. A sample of its blocks could miss a few
   * tombstones.
   */
  inherit(table: TableMeta, keys: readonly Uint8Array[]): void {
    const copies = thinned(keys, KEYS_MAX).map((key) => new Uint8Array(key));
    this.#ofTables.set(table, { keys: copies, bytes: new WeakMap() });
  }

  /** Estimates what the tombstones of `table` hide in the table `older`. */
  readonly ofTable = (table: TableMeta, older: TableMeta): number => {
    const known = this.#ofTables.get(table) ?? {
      keys: this.#read(table, deletedKeysOf) ?? [],
      bytes: new WeakMap<TableMeta, number>(),
    };
    const bytes = known.bytes.getOrInsertComputed(older, () => table.tombstones * this.#meanIn(older, known.keys));
    this.#ofTables.set(table, known);
    return bytes;
  };

  /** Returns the mean size of the value-log records that a table has for these keys. */
  #meanIn(table: TableMeta, keys: readonly Uint8Array[]): number {
    if (table.valueLog.length === 0) return 0;
    let bytes = 0;
    for (const key of keys) {
      if (compareArrays(key, table.lower) < 0 || compareArrays(key, table.upper) >= 0) continue;
      bytes += (this.#read(table, (reader) => valueBytesOf(reader, key)) ?? 0) / keys.length;
    }
    return bytes;
  }

  #read<T>({ fileNumber }: TableMeta, read: (reader: TableReader) => T): T | undefined {
    const reader = this.#tree.readerOf(fileNumber);
    try {
      return reader && read(reader);
    } catch (error) {
      if (error instanceof NokvError) return undefined;
      throw error;
    }
  }
}

const keyAt = ({ keyBytes, keyStart, keyLength }: EntryCursor): Uint8Array =>
  keyBytes.subarray(keyStart, keyStart + keyLength);

/**
 * Returns the size of the value-log record of a key's newest entry, or 0 if it has none. @throws CorruptionError,
 * IoError
 */
function valueBytesOf(table: TableReader, key: Uint8Array): number {
  if (!table.mayContain(hashEncodedKey(key, 0, key.length))) return 0;
  const cursor = table.newCursor(ONCE);
  try {
    cursor.seek(key, 0, key.length);
    const isSeparated = cursor.valid && cursor.kind === KIND_VALUE_POINTER;
    return isSeparated && compareArrays(keyAt(cursor), key) === 0
      ? pointerLength(cursor.valueBytes, cursor.valueStart)
      : 0;
  } finally {
    cursor.close();
  }
}

/** Returns a sample of the keys of a table's tombstones. @throws CorruptionError, IoError */
function deletedKeysOf(table: TableReader): readonly Uint8Array[] {
  const { meta, blockCount } = table;
  const index = table.holdIndex();
  const pieces = Math.min(blockCount, BLOCKS_MAX);
  const starts = Array.from({ length: pieces }, (_, i) =>
    i === 0 ? meta.lower : index.blocks.separator(Math.floor((i * blockCount) / pieces) - 1),
  );
  index.release();
  const keys: Uint8Array[] = [];
  const cursor = table.newCursor(ONCE);
  try {
    for (const start of starts) {
      cursor.seek(start, 0, start.length);
      for (let left = meta.entries / blockCount; left > 0 && cursor.valid; left--) {
        if (cursor.kind === KIND_DELETE) keys.push(new Uint8Array(keyAt(cursor)));
        cursor.next();
      }
    }
  } finally {
    cursor.close();
  }
  return thinned(keys, KEYS_MAX);
}
