/** Builds an external table in memory, for `ingestIntoCluster`. */

import type { Env } from '../../../base/env.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { PlainTableBuilder } from '../../../engine/external/plain-table.js';
import { MemoryFile } from '../../../engine/files/memory-file.js';
import { newIdentity } from '../../../engine/files/unique-identity.js';
import { KeyBuffer } from '../../../engine/key.js';

export interface PlainRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Wall time in milliseconds, or NO_EXPIRY. */
  readonly expiresAt: number;
}

/** Requires at least one row, and ascending keys. */
export function tableOfRows(env: Env, family: number, rows: Iterable<PlainRow>): Uint8Array {
  const file = new MemoryFile('a table in memory', new Uint8Array(0));
  const identity = newIdentity(env.random);
  const builder = new PlainTableBuilder(file, { identity, createdMs: env.clock.nowMs() });
  const encoded = new KeyBuffer();
  for (const { key, value, expiresAt } of rows) {
    encoded.encode(family, key);
    const row = {
      keyBytes: encoded.bytes,
      keyStart: 0,
      keyLength: encoded.length,
      kind: KIND_PUT,
      valueBytes: value,
      valueStart: 0,
      valueLength: value.length,
    };
    builder.add(row, expiresAt);
  }
  builder.finish();
  return file.bytes;
}
