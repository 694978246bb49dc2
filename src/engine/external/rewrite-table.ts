/** Copies an external table with some of its values replaced. The copy has the same settings, and a new identity. */

import type { Env } from '../../base/env.js';
import { limitOfFile } from '../../base/files/file-access.js';
import { BUILT_IN_CODECS } from '../compression/codec.js';
import { newIdentity } from '../files/unique-identity.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { EXTERNAL_FILE_NUMBER } from '../sst/format.js';
import { TableBuilder } from '../sst/table-builder.js';
import type { TableReader } from '../sst/table-reader.js';

/** The copy yields to the event loop after this many rows, so that it can be aborted. */
const YIELD_ROWS = 10_000;

/**
 * Writes the copy to `path`. `newValueOf` returns the value that replaces that of the cursor's entry, or undefined to
 * keep it. @throws (rejects) CorruptionError, IoError; the reason of `signal`
 */
export async function rewriteTable(
  { fs, clock, random }: Env,
  reader: TableReader,
  path: string,
  newValueOf: (row: EntryCursor) => Uint8Array | undefined,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { meta, options, external } = reader.properties();
  const file = fs.open(path, 'create', limitOfFile(fs, reader.path));
  const row = reader.newCursor();
  try {
    const builder = new TableBuilder(file, {
      fileNumber: EXTERNAL_FILE_NUMBER,
      identity: newIdentity(random),
      createdMs: clock.nowMs(),
      blockBytes: options.blockBytes,
      filterBitsPerKey: options.filterBitsPerKey,
      codec: BUILT_IN_CODECS.find(({ name }) => name === options.codec),
      external: external && (() => external),
    });
    for (const { lower, upper, version, seq } of reader.rangeTombstones()) {
      builder.addRangeTombstone(lower, upper, version, seq);
    }
    for (row.first(); row.valid; row.next()) {
      const replaced = newValueOf(row);
      const [bytes, start, length] = replaced
        ? [replaced, 0, replaced.length]
        : [row.valueBytes, row.valueStart, row.valueLength];
      const { keyBytes, keyStart, keyLength, version, seq, kind, expiresAt } = row;
      builder.add(keyBytes, keyStart, keyLength, version, seq, kind, expiresAt, bytes, start, length);
      if (builder.entries % YIELD_ROWS !== 0) continue;
      await clock.nextTurn();
      signal?.throwIfAborted();
    }
    builder.finish(meta.lower, meta.upper);
  } finally {
    row.close();
    file.close();
  }
}
