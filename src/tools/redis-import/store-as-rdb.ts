/**
 * Produces the libraries and keys of an embedded store as an RDB stream without a checksum. It holds one whole value in
 * memory.
 */

import { MIB } from '../../base/limits.js';
import { lastMsOf } from '../../redis/arguments/expiry-time.js';
import { ALL_KEYS, type Backend, NO_EXPIRY } from '../../redis/backend.js';
import { wholeValueOf } from '../../redis/commands/object.js';
import { Keyspace } from '../../redis/keyspace/keyspace.js';
import { OPCODE, VERSION_WRITTEN } from '../../redis/rdb/format.js';
import { writeLibraries } from '../../redis/rdb/function-payload.js';
import { RdbOutput } from '../../redis/rdb/rdb-output.js';
import { writeValue } from '../../redis/rdb/write-value.js';
import { DATABASES, keyOfRow } from '../../redis/rows/row-keys.js';
import { readCatalog, readCode } from '../../redis/scripting/functions/library-rows.js';
import { beginFile, endFile } from './scan-as-rdb.js';

const CHUNK_BYTES = MIB;

/** Nothing may write to the store meanwhile. */
export async function* storeAsRdb(backend: Backend, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const head = beginFile(VERSION_WRITTEN);
  await backend.update([], (view) => {
    const keyspace = new Keyspace(view, 0, 2);
    const names = readCatalog(keyspace).map(({ name }) => name);
    writeLibraries(head, readCode(keyspace, names));
  });
  yield head.written;
  for (let db = 0; db < DATABASES; db++) {
    let last: Uint8Array | undefined;
    do {
      signal.throwIfAborted();
      const [output, after] = [new RdbOutput(), last];
      last = await backend.update(ALL_KEYS, (view) => writeKeys(output, new Keyspace(view, db, 2), after));
      yield output.written;
    } while (last !== undefined);
  }
  yield endFile(new RdbOutput());
}

/**
 * Writes the keys after a row until a chunk is full. Returns the last row that it has written, or undefined at the end.
 */
function writeKeys(output: RdbOutput, keyspace: Keyspace, after: Uint8Array | undefined): Uint8Array | undefined {
  output.u8(OPCODE.select);
  output.number(keyspace.db);
  const value = new RdbOutput();
  for (const row of keyspace.view.keysAfter(keyspace.db, after)) {
    const key = Buffer.from(keyOfRow(row));
    const expiresAt = keyspace.facts(key)?.expiresAt ?? NO_EXPIRY;
    if (expiresAt !== NO_EXPIRY) {
      output.u8(OPCODE.expiryMs);
      output.int64(lastMsOf(expiresAt));
    }
    value.reset();
    writeValue(value, wholeValueOf(keyspace, key) ?? new Uint8Array(0));
    // In a file, the key stands between the type and the value.
    output.raw(value.written.subarray(0, 1));
    output.string(key);
    output.raw(value.written.subarray(1));
    if (output.length >= CHUNK_BYTES) return row;
  }
  return undefined;
}
