/**
 * Decides which writes need a newer workdir format. A workdir keeps its format, so that its owner can go back to an older build, until
 * the owner upgrades it or a write needs more. The gate then raises the format durably before the write reaches any file, so an older
 * build refuses the workdir instead of reporting corruption. Page: docs/internals/formats/manifest.md.
 */
import { ENCODED_KEY_BYTES_MIN } from '../../base/limits.js';
import type { BatchOperation } from '../batch.js';
import { KIND_RANGE_DELETE } from '../entry.js';
import type { KeyBuffer } from '../key.js';
import type { Compression, Options } from '../options.js';
import { nothingWritten } from './nothing-written.js';
import type { TableMeta } from '../table-meta.js';
import type { Tree } from '../tree.js';

/** The first format with empty keys, and with range deletes that reach the end of a column family. Cluster nodes use both. */
export const FORMAT_OPEN_RANGES = 4;
/** The first format with Redis collections and numbered databases, whose rows an older gateway would serve as strings. */
export const FORMAT_REDIS_TYPES = 4;
/** The first format with compressed value-log records. No write raises a workdir to it: only its owner or the cluster version does. */
export const FORMAT_COMPRESSED_VALUES = 5;
/** The first format with the Redis layouts for features after Redis 7.0, such as hash field expiry. No write raises a workdir to it. */
export const FORMAT_REDIS_7_4 = 5;

/** The `admit` methods throw IoError or ReadOnlyError when the format cannot be raised; the write has had no effect then. */
export class FormatGate {
  readonly #tree: Tree;
  readonly #compression: Options['compression'];

  constructor(tree: Tree, { compression }: Options) {
    this.#tree = tree;
    this.#compression = compression;
  }

  /** True if new value-log segments may hold compressed records. */
  get allowsCompressedValues(): boolean {
    return this.#tree.formatVersion >= FORMAT_COMPRESSED_VALUES;
  }

  /** The compression of new files. Every format allows compressed tables, but with `auto` an older workdir stays as it was. */
  get compression(): Compression {
    if (this.#compression !== 'auto') return this.#compression;
    return this.allowsCompressedValues ? 'lz4' : 'none';
  }

  admitKey(key: KeyBuffer): void {
    if (key.length === ENCODED_KEY_BYTES_MIN) this.#raise();
  }

  admitBatch(operations: readonly BatchOperation[]): void {
    if (this.#tree.manifest.formatVersion >= FORMAT_OPEN_RANGES) return;
    for (const { kind, key, value } of operations) {
      if (key.length === 0 || (kind === KIND_RANGE_DELETE && isFamilyEnd(value))) this.#raise();
    }
  }

  /** For an ingest. The bounds of a table include its range deletes. */
  admitTable({ lower, upper }: TableMeta): void {
    if (lower.length <= ENCODED_KEY_BYTES_MIN || isFamilyEnd(upper)) this.#raise();
  }

  #raise(): void {
    try {
      this.#tree.requireFormat(FORMAT_OPEN_RANGES, 'an empty key or an unbounded range delete');
    } catch (error) {
      throw nothingWritten(error);
    }
  }
}

/** The end of a column family is encoded as the next family byte alone. */
function isFamilyEnd(bound: Uint8Array): boolean {
  return bound.length < ENCODED_KEY_BYTES_MIN;
}
