/** Builds the tables that the tests ingest into clusters. */

import { KIND_DELETE, KIND_PUT } from '../../../src/engine/entry.js';
import { PlainTableBuilder } from '../../../src/engine/external/plain-table.js';
import { MemoryFile } from '../../../src/engine/files/memory-file.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../src/engine/key.js';

/** A value of undefined is a delete. */
export type Row = readonly [key: string, value: string | Uint8Array | undefined, expiresAt?: number];

/** The rows must ascend. */
export function tableOf(rows: readonly Row[], family = FAMILY_DEFAULT): Uint8Array {
  const file = new MemoryFile('table', new Uint8Array(0));
  const builder = new PlainTableBuilder(file, { identity: '0123456789abcdef', createdMs: 1 });
  for (const [key, value, expiresAt = 0] of rows) {
    const keyBytes = encodeKey(family, key);
    const valueBytes = typeof value === 'object' ? value : Buffer.from(value ?? '');
    const row = {
      ...{ keyBytes, keyStart: 0, keyLength: keyBytes.length },
      ...{ valueBytes, valueStart: 0, valueLength: valueBytes.length },
      kind: value === undefined ? KIND_DELETE : KIND_PUT,
    };
    builder.add(row, expiresAt);
  }
  builder.finish();
  return file.bytes;
}
