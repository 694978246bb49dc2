/**
 * The payload of FUNCTION DUMP and FUNCTION RESTORE. Its body has the same records as an RDB file.
 *
 *   for each library: OPCODE.functions | code string     then the trailer of payload.ts
 */

import { MIB } from '../../base/limits.js';
import { RedisError } from '../protocol/reply.js';
import { OPCODE, RdbError } from './format.js';
import { requirePayload, sealPayload } from './payload.js';
import { RdbInput } from './rdb-input.js';
import { RdbOutput } from './rdb-output.js';

/** The opcode that release candidates of Redis 7.0 wrote. */
const PRE_RELEASE_FUNCTION = 246;
/** A compressed payload can expand to many times its size, so the expanded code is limited. */
const CODE_BYTES_MAX = 512 * MIB;
/** Charged for each library beside its code, which bounds their number. */
const RECORD_BYTES = 4096;

export function writeLibraries(output: RdbOutput, texts: readonly Uint8Array[]): void {
  for (const text of texts) {
    output.u8(OPCODE.functions);
    output.string(text);
  }
}

export function dumpLibraries(texts: readonly Uint8Array[]): Buffer {
  const output = new RdbOutput();
  writeLibraries(output, texts);
  return sealPayload(output);
}

/** Returns the code of each library. @throws RedisError */
export function librariesInDump(bytes: Buffer): Buffer[] {
  const payload = requirePayload(bytes);
  try {
    return readLibraries(new RdbInput(payload.body));
  } catch (error) {
    throw error instanceof RdbError ? new RedisError('ERR Failed loading library payload') : error;
  }
}

function readLibraries(input: RdbInput): Buffer[] {
  const texts: Buffer[] = [];
  let bytes = 0;
  while (!input.isAtEnd) {
    const code = input.u8();
    if (code === PRE_RELEASE_FUNCTION) throw new RedisError('ERR Pre-GA function format not supported');
    if (code !== OPCODE.functions) throw new RedisError('ERR given type is not a function');
    const text = input.string();
    bytes += text.length + RECORD_BYTES;
    if (bytes > CODE_BYTES_MAX) throw new RedisError('ERR the payload has too many libraries');
    texts.push(text);
  }
  return texts;
}
