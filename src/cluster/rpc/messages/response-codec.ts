/**
 * The wire format of a response's envelope (docs/internals/formats/rpc.md). The codec of each group of calls encodes
 * the result itself.
 */

import { union } from '../../../base/bytes/schema.js';
import type { Details, NokvErrorCode } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import { KIND_RESPONSE } from '../format.js';
import type { FrameWriter } from '../net/frame-writer.js';
import { ADMIN_RESULTS, COMPACT_TRAILER } from './admin-codec.js';
import { BACKUP_RESULTS } from './backup.js';
import type { Failure, Result, RpcResponse } from './calls.js';
import { CHANGES_RESULTS } from './changes-codec.js';
import { CLIENTS_RESULTS } from './clients.js';
import { RECORD_TRAILER, withRecordTrailer } from './cluster-record.js';
import { type ExecuteResult, writeExecuteResult } from './execute.js';
import type { FieldReader } from './field-reader.js';
import { FOLLOW_RESULTS } from './follow-codec.js';
import { BULK_RESULTS } from './ingest-codec.js';
import { readKvResult, writeKvResult } from './kv-codec.js';
import type { KvResult } from './kv.js';
import { PD_RESULTS } from './pd-codec.js';
import { STATUS_TRAILER, STORES_TRAILER } from './status-codec.js';
import { withDiskList, withoutDiskList } from './store-disks.js';
import { RESULT_EXECUTE, RESULT_FAILURE } from './tags.js';
import { readTxnResult, writeTxnResult } from './txn-codec.js';
import type { TxnResult } from './txn.js';

/** All results except those on the hot path, which have hand-written codecs. */
const RESULTS = union<Exclude<Result, KvResult | TxnResult | ExecuteResult>, 'kind'>('kind', {
  ...ADMIN_RESULTS,
  ...BACKUP_RESULTS,
  ...BULK_RESULTS,
  ...CHANGES_RESULTS,
  ...CLIENTS_RESULTS,
  ...FOLLOW_RESULTS,
  ...PD_RESULTS,
});

/** The index is the value on the wire. */
const OUTCOMES = ['done', 'none', 'unknown'] as const;

const NO_FAILURE: Failure = {
  code: 'NOKV_IO',
  message: 'Cannot answer: no reason was given',
  hint: '',
  isRetryable: false,
  details: {},
};

/** `protocol` is the protocol version of the connection. */
export function writeResponse(
  writer: FrameWriter,
  id: number,
  response: RpcResponse,
  protocol: number = VERSIONS.wire.newest,
): void {
  writer.begin(KIND_RESPONSE);
  writer.varint(id);
  writer.u8(OUTCOMES.indexOf(response.outcome));
  writer.clock(response.clockMs);
  writer.varint(response.leaderStore);
  writer.varint(response.term);
  if (response.result === undefined) writeFailure(writer, response.failure ?? NO_FAILURE);
  else writeResult(writer, response.result, protocol);
  writer.end();
}

function writeFailure(writer: FrameWriter, failure: Failure): void {
  writer.u8(RESULT_FAILURE);
  writer.text(failure.code);
  writer.text(failure.message);
  writer.text(failure.hint);
  writer.bool(failure.isRetryable);
  writer.text(JSON.stringify(failure.details));
}

function writeResult(writer: FrameWriter, result: Result, protocol: number): void {
  switch (result.kind) {
    case 'write':
    case 'get':
    case 'scan':
    case 'estimate':
      writeKvResult(writer, result);
      return;
    case 'execute':
      writeExecuteResult(writer, result);
      return;
    case 'prewrite':
    case 'resolve':
      writeTxnResult(writer, result);
      return;
    case 'status':
      RESULTS.write(writer, result);
      STATUS_TRAILER.write(writer, result.status, protocol);
      return;
    case 'stores':
      RESULTS.write(writer, result);
      STORES_TRAILER.write(writer, withDiskList(result), protocol);
      return;
    case 'compact':
      RESULTS.write(writer, result);
      COMPACT_TRAILER.write(writer, result, protocol);
      return;
    case 'record':
      RESULTS.write(writer, result);
      RECORD_TRAILER.write(writer, result.record, protocol);
      return;
    default:
      RESULTS.write(writer, result);
  }
}

/** Reads a response. The caller has already read its id. */
export function readResponse(reader: FieldReader): RpcResponse {
  const outcome = reader.oneOf(OUTCOMES);
  const clockMs = reader.clock();
  const leaderStore = reader.read();
  const term = reader.read();
  const kind = reader.u8();
  // A response has a result exactly if its outcome is `done`.
  if ((outcome === 'done') !== (kind !== RESULT_FAILURE)) reader.ok = false;
  const isFailure = kind === RESULT_FAILURE;
  const result = isFailure ? undefined : readResult(reader, kind);
  const failure = isFailure ? readFailure(reader) : undefined;
  return { outcome, clockMs, leaderStore, term, result, failure };
}

function readFailure(reader: FieldReader): Failure {
  const code = reader.text();
  if (!/^NOKV_[A-Z_]+$/.test(code)) reader.ok = false;
  return {
    code: code as NokvErrorCode,
    message: reader.text(),
    hint: reader.text(),
    isRetryable: reader.bool(),
    details: readDetails(reader),
  };
}

function readDetails(reader: FieldReader): Details {
  try {
    const details: unknown = JSON.parse(reader.text());
    const isFlat =
      typeof details === 'object' &&
      details !== null &&
      Object.values(details).every((value) => typeof value !== 'object' || value === null);
    if (isFlat) return details as Details;
  } catch {
    // Text that is not JSON makes the message invalid, like any other malformed field.
  }
  reader.ok = false;
  return {};
}

function readResult(reader: FieldReader, tag: number): Result {
  if (tag === RESULT_EXECUTE) return { kind: 'execute', output: reader.optional() };
  const result = readKvResult(reader, tag) ?? readTxnResult(reader, tag) ?? RESULTS.readBody(reader, tag);
  if (result === undefined) reader.ok = false;
  else if (result.kind === 'status') return { ...result, status: STATUS_TRAILER.read(reader, result.status) };
  else if (result.kind === 'compact') return COMPACT_TRAILER.read(reader, result);
  else if (result.kind === 'stores') return withoutDiskList(STORES_TRAILER.read(reader, result));
  else if (result.kind === 'record') return { ...result, record: withRecordTrailer(result.record, reader) };
  return result ?? { kind: 'write', unmet: -1 };
}
