/**
 * The format of `changes/ledger.json`, which stores the spans of sequence-ledger.ts. It has one line with a checksum,
 * like the index (index-file.ts). The spans are not a part of the index, because releases up to 0.7.0 discard an index
 * that has an unknown field.
 *
 *   {"version":1,"database":"499a7c0a612254de","spans":[{"log":7,"previousSeq":40,"startSeq":41,"endSeq":96}]} 5a055f23
 *
 * Those releases leave this file in place while they write. It may therefore lack the newest segments, or belong to a
 * deleted database.
 */

import { fieldsOf } from '../../base/json-fields.js';
import { FILE_NUMBER_MAX, SEQ_MAX } from '../../base/limits.js';
import { LOG_BYTES_MAX } from '../../base/record-log/record-log.js';
import { decodeLine, encodeLine } from './index-file.js';
import type { Span } from './sequence-ledger.js';

export const LEDGER_NAME = 'ledger.json';

/** `database` is the identity of the manifest. */
export function encodeLedger(database: string, spans: readonly Span[]): string {
  return encodeLine({ version: 1, database, spans });
}

/** Returns undefined if the file is malformed or belongs to another database. */
export function decodeLedger(database: string, bytes: Uint8Array): readonly Span[] | undefined {
  return decodeLine(bytes, (json) => {
    const fields = fieldsOf(json, 'ledger');
    fields.number('version', 1, 1);
    return fields.string('database') === database ? fields.list('spans', spanOf) : undefined;
  });
}

function spanOf(json: unknown): Span {
  const fields = fieldsOf(json, 'span');
  return {
    log: fields.number('log', 1, FILE_NUMBER_MAX),
    previousSeq: fields.number('previousSeq', 0, SEQ_MAX),
    startSeq: fields.number('startSeq', 0, SEQ_MAX),
    endSeq: fields.number('endSeq', 0, SEQ_MAX),
    ...(fields.has('gapAt') ? { gapAt: fields.number('gapAt', 0, LOG_BYTES_MAX) } : {}),
  };
}
