/** Answers as fields of a message (docs/internals/formats/rpc.md). What is decoded has views of the frame. */
import type { Details, NokvErrorCode } from '../../base/errors.js';
import type { Answer, Failure, FoundRow, FoundValue, Result } from './calls.js';
import { readChanges, writeChanges } from './changes-codec.js';
import { readRecord, writeRecord } from './cluster-record.js';
import type { DigestTotals } from './digest-totals.js';
import type { FieldReader } from './field-reader.js';
import { KIND_ANSWER, VERSION_MAX } from '../format.js';
import type { FrameWriter } from '../net/frame-writer.js';
import {
  readMoment,
  readStatus,
  withNodeClock,
  writeMoment,
  writeNodeClock,
  writeStatus,
} from './status-codec.js';
import { readStores, writeStores } from './stores-codec.js';

/** By their numbers on the wire. */
const OUTCOMES = ['done', 'none', 'unknown'] as const;
const TRANSACTION_STATES = ['open', 'committed', 'rolled-back'] as const;

const RESULT_FAILURE = 0;
const RESULT_WRITE = 1;
const RESULT_GET = 2;
const RESULT_SCAN = 3;
const RESULT_STATUS = 4;
const RESULT_DIGEST = 5;
const RESULT_LOCK = 6;
const RESULT_SETTLE = 7;
const RESULT_NUMBERS = 8;
const RESULT_REPORT = 9;
const RESULT_STORES = 10;
const RESULT_VIEW = 11;
const RESULT_CHANGES = 12;
const RESULT_ESTIMATE = 13;
const RESULT_RECORD = 14;

const NO_FAILURE: Failure = {
  code: 'NOKV_IO',
  message: 'Cannot answer: no reason was given',
  hint: '',
  isRetryable: false,
  details: {},
};

/** `protocol`: the version of the connection. */
export function writeAnswer(
  writer: FrameWriter,
  id: number,
  answer: Answer,
  protocol = VERSION_MAX,
): void {
  writer.begin(KIND_ANSWER);
  writer.varint(id);
  writer.u8(OUTCOMES.indexOf(answer.outcome));
  writer.clock(answer.clockMs);
  writer.varint(answer.leaderStore);
  writer.varint(answer.term);
  if (answer.result === undefined) writeFailure(writer, answer.failure ?? NO_FAILURE);
  else writeResult(writer, answer.result);
  if (answer.result?.kind === 'status') writeNodeClock(writer, answer.result.status, protocol);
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

function writeResult(writer: FrameWriter, result: Result): void {
  switch (result.kind) {
    case 'write':
      writer.u8(RESULT_WRITE);
      writer.varint(result.unmet + 1);
      return;
    case 'get':
      writer.u8(RESULT_GET);
      writeMoment(writer, result.at);
      writer.varint(result.nowMs);
      writer.varint(result.values.length);
      for (const found of result.values) {
        writer.bool(found !== undefined);
        if (found !== undefined) writeFound(writer, found);
      }
      return;
    case 'scan':
      writer.u8(RESULT_SCAN);
      writeMoment(writer, result.at);
      writer.varint(result.nowMs);
      writer.bool(result.isEnd);
      writer.varint(result.rows.length);
      for (const row of result.rows) {
        writer.sized(row.key);
        writeFound(writer, row);
      }
      return;
    case 'estimate':
      writer.u8(RESULT_ESTIMATE);
      writer.varint(result.rows);
      writer.varint(result.bytes);
      writer.optional(result.next);
      return;
    case 'changes':
      writer.u8(RESULT_CHANGES);
      writeChanges(writer, result);
      return;
    case 'status':
      writer.u8(RESULT_STATUS);
      writeStatus(writer, result.status);
      return;
    case 'digest': {
      const { low, high, rows, bytes, maxVersion } = result.totals;
      writer.u8(RESULT_DIGEST);
      for (const number of [low, high, rows, bytes, maxVersion]) writer.varint(number);
      writer.optional(result.next);
      return;
    }
    case 'lock':
      writer.u8(RESULT_LOCK);
      writer.varint(result.unmet + 1);
      writer.varint(result.version);
      return;
    case 'settle':
      writer.u8(RESULT_SETTLE);
      writer.u8(TRANSACTION_STATES.indexOf(result.state));
      writer.varint(result.version);
      return;
    default:
      writePdResult(writer, result);
  }
}

type PdResult = Extract<
  Result,
  { readonly kind: 'numbers' | 'report' | 'stores' | 'view' | 'record' }
>;

function writePdResult(writer: FrameWriter, result: PdResult): void {
  switch (result.kind) {
    case 'numbers':
      writer.u8(RESULT_NUMBERS);
      writer.varint(result.first);
      return;
    case 'report':
      writer.u8(RESULT_REPORT);
      writer.varint(result.safePoint);
      writer.varint(result.released);
      return;
    case 'stores':
      writer.u8(RESULT_STORES);
      writeStores(writer, result);
      return;
    case 'record':
      writer.u8(RESULT_RECORD);
      writeRecord(writer, result.record);
      writer.varint(result.versionMax);
      writer.text(result.nokvVersion);
      return;
    case 'view':
      writer.u8(RESULT_VIEW);
      writer.text(result.json);
  }
}

function writeFound(writer: FrameWriter, { value, expiresAt }: FoundValue): void {
  writer.sized(value);
  writer.varint(expiresAt);
}

/** Behind its id. */
export function readAnswer(reader: FieldReader): Answer {
  const outcome = reader.oneOf(OUTCOMES);
  const clockMs = reader.clock();
  const leaderStore = reader.read();
  const term = reader.read();
  const kind = reader.u8();
  // What is done has a result, and nothing else has.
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
    // Not JSON: no field either.
  }
  reader.ok = false;
  return {};
}

function readResult(reader: FieldReader, kind: number): Result {
  switch (kind) {
    case RESULT_WRITE:
      return { kind: 'write', unmet: reader.read() - 1 };
    case RESULT_GET:
      return {
        kind: 'get',
        at: readMoment(reader),
        nowMs: reader.read(),
        values: reader.list((from) => (from.bool() ? readFound(from) : undefined)),
      };
    case RESULT_SCAN:
      return {
        kind: 'scan',
        at: readMoment(reader),
        nowMs: reader.read(),
        isEnd: reader.bool(),
        rows: reader.list(readRow),
      };
    case RESULT_ESTIMATE:
      return {
        kind: 'estimate',
        rows: reader.read(),
        bytes: reader.read(),
        next: reader.optional(),
      };
    case RESULT_CHANGES:
      return readChanges(reader);
    case RESULT_STATUS:
      return { kind: 'status', status: withNodeClock(readStatus(reader), reader) };
    case RESULT_DIGEST:
      return { kind: 'digest', totals: readTotals(reader), next: reader.optional() };
    case RESULT_LOCK:
      return { kind: 'lock', unmet: reader.read() - 1, version: reader.read() };
    case RESULT_SETTLE:
      return { kind: 'settle', state: reader.oneOf(TRANSACTION_STATES), version: reader.read() };
    case RESULT_NUMBERS:
      return { kind: 'numbers', first: reader.read() };
    case RESULT_REPORT:
      return { kind: 'report', safePoint: reader.read(), released: reader.read() };
    case RESULT_STORES:
      return { kind: 'stores', ...readStores(reader) };
    case RESULT_RECORD:
      return {
        kind: 'record',
        record: readRecord(reader),
        versionMax: reader.read(),
        nokvVersion: reader.text(),
      };
    case RESULT_VIEW:
      return { kind: 'view', json: reader.text() };
    default:
      reader.ok = false;
      return { kind: 'write', unmet: -1 };
  }
}

function readTotals(reader: FieldReader): DigestTotals {
  return {
    low: reader.read(),
    high: reader.read(),
    rows: reader.read(),
    bytes: reader.read(),
    maxVersion: reader.read(),
  };
}

function readFound(reader: FieldReader): FoundValue {
  return { value: reader.sized(), expiresAt: reader.read() };
}

function readRow(reader: FieldReader): FoundRow {
  return { key: reader.sized(), value: reader.sized(), expiresAt: reader.read() };
}
