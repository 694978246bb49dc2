/**
 * Builds one table of a cluster's backup in memory. The table is an ordinary external table whose rows have no
 * versions.
 */

import { detach } from '../../base/bytes/bytes.js';
import { crc32Of } from '../../base/bytes/crc32.js';
import { KIB } from '../../base/limits.js';
import type { TableSettings } from '../compaction/job-spec.js';
import { LZ4 } from '../compression/codec.js';
import { BackupDigest, type BackupTotals } from '../digest/backup-digest.js';
import { KIND_PUT } from '../entry.js';
import { ROW_SEQ } from '../external/table-writer.js';
import { MemoryFile } from '../files/memory-file.js';
import { userKeyOf } from '../key.js';
import type { BuilderMemory } from '../sst/builder-memory.js';
import { EXTERNAL_FILE_NUMBER } from '../sst/format.js';
import { TableBuilder } from '../sst/table-builder.js';

/** A table with the facts that the backup's record needs (cluster-backup.ts). */
export interface TableContent extends BackupTotals {
  readonly content: Uint8Array;
  readonly first: Uint8Array;
  readonly last: Uint8Array;
  readonly crc32: number;
  readonly earliestExpiry: number;
}

/** Room for the headers of the rows, the filter, the index and the footer. The buffer grows if they need more. */
const OVERHEAD = 1.05;
const SPARE_BYTES = 16 * KIB;

export class TableInMemory {
  readonly #file: MemoryFile;
  readonly #digest = new BackupDigest();
  readonly #builder: TableBuilder;

  /**
   * `rowBytes` is the most that the keys and values will take. It sizes the buffer, whose pages cost nothing until they
   * are written.
   */
  constructor(settings: TableSettings, identity: string, createdMs: number, rowBytes: number, memory?: BuilderMemory) {
    // The builder writes every byte of the table, so the buffer need not be zeroed.
    const { buffer } = Buffer.allocUnsafeSlow(Math.ceil(rowBytes * OVERHEAD) + SPARE_BYTES);
    this.#file = new MemoryFile('a table of the backup', new Uint8Array(buffer), 0);
    this.#builder = new TableBuilder(this.#file, {
      fileNumber: EXTERNAL_FILE_NUMBER,
      identity,
      createdMs,
      blockBytes: settings.blockBytes,
      filterBitsPerKey: settings.filterBitsPerKey,
      codec: settings.compression === 'lz4' ? LZ4 : undefined,
      external: () => ({ maxOrdinarySeq: ROW_SEQ, managed: null }),
      memory,
    });
  }

  /** Adds a row behind the last one. `key` is an encoded key. */
  add(
    key: Uint8Array,
    keyStart: number,
    keyLength: number,
    expiresAt: number,
    value: Uint8Array,
    valueStart: number,
    valueLength: number,
  ): void {
    this.#digest.add(key, keyStart, keyLength, expiresAt, value, valueStart, valueLength);
    this.#builder.add(key, keyStart, keyLength, ROW_SEQ, ROW_SEQ, KIND_PUT, expiresAt, value, valueStart, valueLength);
  }

  /** Requires at least one row. */
  finish(): TableContent {
    const { lower, upper, earliestExpiry } = this.#builder.finish();
    const { bytes } = this.#file;
    // A view would keep the whole buffer in memory.
    const content = bytes.buffer.byteLength > 1.1 * bytes.length ? bytes.slice() : bytes;
    // The upper bound is the last key and one more byte.
    const [first, last] = [userKeyOf(lower), userKeyOf(detach(upper, 0, upper.length - 1))];
    return {
      content,
      first,
      last,
      crc32: crc32Of(content),
      earliestExpiry,
      ...this.#digest.totals,
    };
  }
}
