/** The wire format of transaction calls and results (docs/internals/formats/rpc.md). */

import type { ByteReader } from '../../../base/bytes/byte-reader.js';
import type { ByteWriter } from '../../../base/bytes/byte-writer.js';
import type { FrameWriter } from '../net/frame-writer.js';
import type { FieldReader } from './field-reader.js';
import { readUnchanged, readWrite, writeUnchanged, writeWrite } from './kv-codec.js';
import {
  CALL_LOCK,
  CALL_REGION_TIMESTAMP,
  CALL_RESERVE,
  CALL_SETTLE,
  CALL_VALIDATE,
  RESULT_LOCK,
  RESULT_SETTLE,
} from './tags.js';
import type { ResolveStep, TransactionId, TxnCall, TxnResult, TxnStatusResult } from './txn.js';

/** In these lists, the index is the value on the wire. */
const SETTLE_STEPS: readonly ResolveStep[] = ['commit', 'roll-back', 'ask', 'extend', 'commit-above'];
const TRANSACTION_STATES = ['open', 'committed', 'rolled-back'] as const;
/** The states with locks that remain. They follow the other states on the wire. */
const PARTIAL_STATES = ['committed', 'rolled-back'] as const;
const WIRE_STATES = [
  ...TRANSACTION_STATES.map((state) => ({ state })),
  ...PARTIAL_STATES.map((state) => ({ state, hasMore: true })),
];

export function writeTxnCall(writer: FrameWriter, call: TxnCall): void {
  switch (call.kind) {
    case 'prewrite':
      writer.u8(CALL_LOCK);
      writeTransaction(writer, call.transaction);
      writeWrite(writer, call);
      return;
    case 'resolve':
      writer.u8(CALL_SETTLE);
      writeTransaction(writer, call.transaction);
      writer.sized(call.key);
      writer.u8(SETTLE_STEPS.indexOf(call.step));
      writer.varint(call.commitTs);
      writer.bool(call.isExpired);
      return;
    case 'reserve':
      writer.u8(CALL_RESERVE);
      writer.varint(call.holder);
      writer.varint(call.leaseMs);
      writer.varint(call.waitedMs);
      writeUnchanged(writer, call.reads);
      return;
    case 'region-timestamp':
      writer.u8(CALL_REGION_TIMESTAMP);
      return;
    case 'validate':
      writer.u8(CALL_VALIDATE);
      writer.varint(call.startTs);
      writer.varint(call.commitTs);
      writeUnchanged(writer, call.unchanged);
  }
}

/** Reads the call that follows `tag`, or returns undefined if the tag belongs to another group. */
export function readTxnCall(reader: FieldReader, tag: number): TxnCall | undefined {
  switch (tag) {
    case CALL_LOCK:
      return { transaction: readTransaction(reader), ...readWrite(reader), kind: 'prewrite' };
    case CALL_SETTLE:
      return {
        kind: 'resolve',
        transaction: readTransaction(reader),
        key: reader.sized(),
        step: reader.oneOf(SETTLE_STEPS),
        commitTs: reader.read(),
        isExpired: reader.bool(),
      };
    case CALL_RESERVE:
      return {
        kind: 'reserve',
        holder: reader.read(),
        leaseMs: reader.read(),
        waitedMs: reader.read(),
        reads: reader.list(readUnchanged),
      };
    case CALL_REGION_TIMESTAMP:
      return { kind: 'region-timestamp' };
    case CALL_VALIDATE:
      return {
        kind: 'validate',
        startTs: reader.read(),
        commitTs: reader.read(),
        unchanged: reader.list(readUnchanged),
      };
    default:
      return undefined;
  }
}

export function writeTxnResult(writer: FrameWriter, result: TxnResult): void {
  switch (result.kind) {
    case 'prewrite':
      writer.u8(RESULT_LOCK);
      writer.varint(result.unmet + 1);
      writer.varint(result.version);
      return;
    case 'resolve':
      writer.u8(RESULT_SETTLE);
      writer.u8(stateCodeOf(result));
      writer.varint(result.commitTs);
  }
}

function stateCodeOf({ state, hasMore }: TxnStatusResult): number {
  if (state === 'open' || hasMore !== true) return TRANSACTION_STATES.indexOf(state);
  return TRANSACTION_STATES.length + PARTIAL_STATES.indexOf(state);
}

/** Reads the result that follows `tag`, or returns undefined if the tag belongs to another group. */
export function readTxnResult(reader: FieldReader, tag: number): TxnResult | undefined {
  switch (tag) {
    case RESULT_LOCK:
      return { kind: 'prewrite', unmet: reader.read() - 1, version: reader.read() };
    case RESULT_SETTLE:
      return { kind: 'resolve', ...reader.oneOf(WIRE_STATES), commitTs: reader.read() };
    default:
      return undefined;
  }
}

export function writeTransaction(writer: ByteWriter, { startTs, primary }: TransactionId): void {
  writer.varint(startTs);
  writer.u8(primary.family);
  writer.sized(primary.key);
}

export function readTransaction(reader: ByteReader): TransactionId {
  return { startTs: reader.read(), primary: { family: reader.u8(), key: reader.sized() } };
}
