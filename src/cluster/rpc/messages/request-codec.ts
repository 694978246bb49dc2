/**
 * The wire format of a request's envelope (docs/internals/formats/rpc.md). The codec of each group of calls encodes the
 * call itself.
 */

import { int, struct, union } from '../../../base/bytes/schema.js';
import { VERSIONS } from '../../../base/features.js';
import { KIND_REQUEST } from '../format.js';
import type { FrameWriter } from '../net/frame-writer.js';
import { ADMIN_CALLS } from './admin-codec.js';
import { BACKUP_CALLS } from './backup.js';
import { type Call, PREDECESSORS_MAX, type Request, type RequestId } from './calls.js';
import { CHANGES_CALLS } from './changes-codec.js';
import { CLIENTS_CALLS } from './clients.js';
import { RECORD_TRAILER, withRecordTrailer } from './cluster-record.js';
import { type ExecuteCall, readExecuteCall, writeExecuteCall } from './execute.js';
import type { FieldReader } from './field-reader.js';
import { FOLLOW_CALLS, SURVEY_TRAILER } from './follow-codec.js';
import { BULK_CALLS } from './ingest-codec.js';
import { readKvCall, writeKvCall } from './kv-codec.js';
import type { GetCall, KvCall, Witness } from './kv.js';
import { PD_CALLS, TIMESTAMP_TRAILER } from './pd-codec.js';
import { STATUS_TRAILER } from './status-codec.js';
import { CALL_AFTER, CALL_EXECUTE, CALL_OF_HOLDER, CALL_OF_RESTORE } from './tags.js';
import { Trailer } from './trailer.js';
import { readTxnCall, writeTxnCall } from './txn-codec.js';
import type { TxnCall } from './txn.js';

/** All calls except those on the hot path, which have hand-written codecs. */
const CALLS = union<Exclude<Call, KvCall | TxnCall | ExecuteCall>, 'kind'>('kind', {
  ...ADMIN_CALLS,
  ...BACKUP_CALLS,
  ...BULK_CALLS,
  ...CHANGES_CALLS,
  ...CLIENTS_CALLS,
  ...FOLLOW_CALLS,
  ...PD_CALLS,
});

const GET_TRAILER = new Trailer<Pick<GetCall, 'witness'>>({
  witness: [1, struct<Witness>({ term: int, peerId: int })],
});

/** `protocol` is the protocol version of the connection. */
export function writeRequest(
  writer: FrameWriter,
  id: number,
  request: Request,
  protocol: number = VERSIONS.wire.newest,
): void {
  writer.begin(KIND_REQUEST);
  writer.varint(id);
  writer.varint(Math.max(0, Math.ceil(request.leftMs)));
  writer.varint(request.regionId);
  writer.varint(request.rangeVersion);
  writer.varint(request.term);
  const { requestId } = request;
  writer.bool(requestId !== undefined);
  if (requestId !== undefined) {
    writer.varint(requestId.client);
    writer.varint(requestId.number);
    writer.clock(requestId.sentMs);
    writer.bool(requestId.isRepeated);
    writePredecessors(writer, requestId.predecessors);
  }
  if (request.restoreRun !== undefined) {
    writer.u8(CALL_OF_RESTORE);
    writer.varint(request.restoreRun);
  }
  const { call } = request;
  if ((call.kind === 'write' || call.kind === 'prewrite') && call.holder !== undefined) {
    writer.u8(CALL_OF_HOLDER);
    writer.varint(call.holder);
  }
  writeCall(writer, call);
  if (call.kind === 'get' && call.witness !== undefined) GET_TRAILER.write(writer, call, protocol);
  else if (call.kind === 'report') STATUS_TRAILER.write(writer, call.status, protocol);
  else if (call.kind === 'timestamp') TIMESTAMP_TRAILER.write(writer, call, protocol);
  else if (call.kind === 'survey') SURVEY_TRAILER.write(writer, call, protocol);
  else if (call.kind === 'record' && call.merge !== undefined) RECORD_TRAILER.write(writer, call.merge, protocol);
  writer.end();
}

function writePredecessors(writer: FrameWriter, numbers: readonly number[] | undefined): void {
  if (numbers === undefined) return;
  writer.u8(CALL_AFTER);
  writer.varint(numbers.length);
  for (const number of numbers) writer.varint(number);
}

function writeCall(writer: FrameWriter, call: Call): void {
  switch (call.kind) {
    case 'write':
    case 'get':
    case 'scan':
    case 'estimate':
      writeKvCall(writer, call);
      return;
    case 'execute':
      writeExecuteCall(writer, call);
      return;
    case 'prewrite':
    case 'resolve':
    case 'validate':
    case 'reserve':
    case 'region-timestamp':
      writeTxnCall(writer, call);
      return;
    default:
      CALLS.write(writer, call);
  }
}

/** Reads a request. The caller has already read its id. */
export function readRequest(reader: FieldReader): Request {
  const leftMs = reader.read();
  const regionId = reader.read();
  const rangeVersion = reader.read();
  const term = reader.read();
  let requestId = reader.bool() ? readCommand(reader) : undefined;
  let tag = reader.u8();
  if (tag === CALL_AFTER && requestId !== undefined) {
    const { client, number, sentMs, isRepeated } = requestId;
    requestId = { client, number, sentMs, isRepeated, predecessors: readPredecessors(reader) };
    tag = reader.u8();
  }
  const restoreRun = tag === CALL_OF_RESTORE ? reader.read() : undefined;
  const call = withTrailer(readCall(reader, restoreRun === undefined ? tag : reader.u8()), reader);
  // The server fills in the trace. Adding the field only then would allocate.
  return { leftMs, regionId, rangeVersion, term, requestId, call, restoreRun, trace: undefined };
}

function withTrailer(call: Call, reader: FieldReader): Call {
  if (reader.isDone) return call;
  if (call.kind === 'get') return GET_TRAILER.read(reader, call);
  if (call.kind === 'report') return { ...call, status: STATUS_TRAILER.read(reader, call.status) };
  if (call.kind === 'timestamp') return TIMESTAMP_TRAILER.read(reader, call);
  if (call.kind === 'survey') return SURVEY_TRAILER.read(reader, call);
  if (call.kind !== 'record' || call.merge === undefined) return call;
  return { kind: 'record', merge: withRecordTrailer(call.merge, reader) };
}

function readCommand(reader: FieldReader): RequestId {
  return {
    client: reader.read(),
    number: reader.read(),
    sentMs: reader.clock(),
    isRepeated: reader.bool(),
  };
}

function readPredecessors(reader: FieldReader): number[] {
  const count = reader.read();
  if (count === 0 || count > PREDECESSORS_MAX) reader.ok = false;
  const numbers: number[] = [];
  while (reader.ok && numbers.length < count) numbers.push(reader.read());
  return numbers;
}

function readCallOfHolder(reader: FieldReader): Call {
  const holder = reader.read();
  const tag = reader.u8();
  const call = readKvCall(reader, tag) ?? readTxnCall(reader, tag);
  if (call?.kind === 'write' || call?.kind === 'prewrite') return { ...call, holder };
  reader.ok = false;
  return { kind: 'status' };
}

function readCall(reader: FieldReader, tag: number): Call {
  if (tag === CALL_EXECUTE) return readExecuteCall(reader);
  if (tag === CALL_OF_HOLDER) return readCallOfHolder(reader);
  const call = readKvCall(reader, tag) ?? readTxnCall(reader, tag) ?? CALLS.readBody(reader, tag);
  if (call === undefined) reader.ok = false;
  return call ?? { kind: 'status' };
}
