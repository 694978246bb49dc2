/**
 * Decides which writes need a newer workdir format. A workdir keeps its format, so that its owner can go back to an
 * older build, until the owner upgrades it or a write needs more. The gate then raises the format durably before the
 * write reaches any file, so an older build refuses the workdir instead of reporting corruption. Page:
 * docs/internals/formats/manifest.md.
 */

import { ENCODED_KEY_BYTES_MIN } from '../../base/limits.js';
import type { BatchOperation } from '../batch.js';
import { KIND_RANGE_DELETE } from '../entry.js';
import type { KeyBuffer } from '../key.js';
import type { Compression, Options } from '../options.js';
import type { TableMeta } from '../sst/table-meta.js';
import type { Tree } from '../tree/tree.js';
import { nothingWritten } from './nothing-written.js';

/**
 * The first format with empty keys, and with range deletes that reach the end of a column family. Cluster nodes use
 * both.
 */
export const FORMAT_OPEN_RANGES = 4;
/**
 * The first format with Redis collections and numbered databases, whose rows an older gateway would serve as strings.
 */
export const FORMAT_REDIS_TYPES = 4;
/**
 * The first format with compressed value-log records. No write raises a workdir to it: only its owner or the cluster
 * version does.
 */
export const FORMAT_COMPRESSED_VALUES = 5;
/**
 * The first format with the Redis layouts for features after Redis 7.0, such as hash field expiry. No write raises a
 * workdir to it.
 */
export const FORMAT_REDIS_7_4 = 5;

/**
 * Each `until` method returns undefined if the format allows the write, and otherwise a promise that the write must
 * wait for. That promise rejects with IoError or ReadOnlyError if the format cannot be raised.
 */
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

  /**
   * The compression of new files. Every format allows compressed tables, but with `auto` an older workdir stays as it
   * was.
   */
  get compression(): Compression {
    if (this.#compression !== 'auto') return this.#compression;
    return this.allowsCompressedValues ? 'lz4' : 'none';
  }

  untilKeyFits(key: KeyBuffer): Promise<void> | undefined {
    return key.length === ENCODED_KEY_BYTES_MIN ? this.#raise() : undefined;
  }

  untilBatchFits(operations: readonly BatchOperation[]): Promise<void> | undefined {
    if (this.#hasOpenRanges) return undefined;
    const needsFormat = ({ kind, key, value }: BatchOperation): boolean =>
      key.length === 0 || (kind === KIND_RANGE_DELETE && isFamilyEnd(value));
    return operations.some(needsFormat) ? this.#raise() : undefined;
  }

  /** For an ingest. The bounds of a table include its range deletes. */
  untilTableFits({ lower, upper }: TableMeta): Promise<void> | undefined {
    return lower.length <= ENCODED_KEY_BYTES_MIN || isFamilyEnd(upper) ? this.#raise() : undefined;
  }

  /** Does on this thread what the promise of an `until` method waits for. @throws IoError, ReadOnlyError */
  raiseBlocking(): void {
    const { manifest } = this.#tree;
    // The rewrite that raises the format may have had to wait for an ordinary one.
    for (let rewrites = 0; rewrites < 2 && !this.#hasOpenRanges; rewrites++) {
      this.#raise()?.catch(() => undefined);
      manifest.finishRewrite();
    }
  }

  get #hasOpenRanges(): boolean {
    return this.#tree.manifest.formatVersion >= FORMAT_OPEN_RANGES;
  }

  #raise(): Promise<void> | undefined {
    if (this.#hasOpenRanges) return undefined;
    const reason = 'an empty key or an unbounded range delete';
    return this.#tree.requireFormat(FORMAT_OPEN_RANGES, reason).catch((error: unknown) => {
      throw nothingWritten(error);
    });
  }
}

/** The end of a column family is encoded as the next family byte alone. */
function isFamilyEnd(bound: Uint8Array): boolean {
  return bound.length < ENCODED_KEY_BYTES_MIN;
}
