/** The wire format of calls to PD and their results (docs/internals/formats/rpc.md). */
import type { FrameWriter } from '../net/frame-writer.js';
import type { FieldReader } from './field-reader.js';
import type {
  OperatorState,
  PdCall,
  PdResult,
  ReportedOperator,
  ReportedStore,
  StoresReport,
  StoresStep,
  StoreState,
} from './pd.js';
import { readReportedStatus, withStatusTrailer, writeStatus } from './status-codec.js';
import {
  CALL_IDS,
  CALL_REPORT,
  CALL_STORES,
  CALL_TIMESTAMP,
  CALL_VIEW,
  RESULT_NUMBERS,
  RESULT_REPORT,
  RESULT_STORES,
  RESULT_VIEW,
} from './tags.js';

/** In these lists, the index is the value on the wire. */
const STORES_STEPS: readonly StoresStep[] = ['look', 'drain', 'return', 'remove'];
const STORE_STATES: readonly StoreState[] = ['up', 'silent', 'dead', 'draining', 'drained'];
const OPERATOR_STATES: readonly OperatorState[] = [
  'planned',
  'running',
  'done',
  'failed',
  'refused',
];
const KINDS: readonly ReportedOperator['kind'][] = ['lead', 'move', 'add', 'remove', 'merge'];

export function writePdCall(writer: FrameWriter, call: PdCall): void {
  switch (call.kind) {
    case 'timestamp':
      writer.u8(CALL_TIMESTAMP);
      for (const number of [call.count, call.above, call.oldest]) writer.varint(number);
      return;
    case 'ids':
      writer.u8(CALL_IDS);
      writer.varint(call.count);
      return;
    case 'report':
      writer.u8(CALL_REPORT);
      writeStatus(writer, call.status);
      writer.varint(call.oldest);
      return;
    case 'stores':
      writer.u8(CALL_STORES);
      writer.u8(STORES_STEPS.indexOf(call.step));
      writer.varint(call.storeId);
      return;
    case 'view':
      writer.u8(CALL_VIEW);
      writer.text(call.name);
  }
}

/** Reads the call that follows `tag`, or returns undefined if the tag belongs to another group. */
export function readPdCall(reader: FieldReader, tag: number): PdCall | undefined {
  switch (tag) {
    case CALL_TIMESTAMP:
      return {
        kind: 'timestamp',
        count: reader.read(),
        above: reader.read(),
        oldest: reader.read(),
      };
    case CALL_IDS:
      return { kind: 'ids', count: reader.read() };
    case CALL_REPORT: {
      const [status, oldest] = [readReportedStatus(reader), reader.read()];
      return { kind: 'report', status: withStatusTrailer(status, reader), oldest };
    }
    case CALL_STORES:
      return { kind: 'stores', step: reader.oneOf(STORES_STEPS), storeId: reader.read() };
    case CALL_VIEW:
      return { kind: 'view', name: reader.text() };
    default:
      return undefined;
  }
}

export function writePdResult(writer: FrameWriter, result: PdResult): void {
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
    case 'view':
      writer.u8(RESULT_VIEW);
      writer.text(result.json);
  }
}

/** Reads the result that follows `tag`, or returns undefined if the tag belongs to another group. */
export function readPdResult(reader: FieldReader, tag: number): PdResult | undefined {
  switch (tag) {
    case RESULT_NUMBERS:
      return { kind: 'numbers', first: reader.read() };
    case RESULT_REPORT:
      return { kind: 'report', safePoint: reader.read(), released: reader.read() };
    case RESULT_STORES:
      return { kind: 'stores', ...readStores(reader) };
    case RESULT_VIEW:
      return { kind: 'view', json: reader.text() };
    default:
      return undefined;
  }
}

function writeStores(writer: FrameWriter, { stores, operators }: StoresReport): void {
  writer.varint(stores.length);
  for (const store of stores) {
    writer.varint(store.storeId);
    writer.text(store.address);
    writer.text(store.host);
    writer.u8(STORE_STATES.indexOf(store.state));
    for (const number of [store.replicas, store.leaders, store.bytes, store.freeBytes]) {
      writer.varint(number);
    }
    writer.varint(Math.round(store.silentMs));
  }
  writer.varint(operators.length);
  for (const operator of operators) {
    writer.u8(OPERATOR_STATES.indexOf(operator.state));
    writer.u8(KINDS.indexOf(operator.kind));
    const { regionId, regions, from, to } = operator;
    for (const number of [regionId, regions, from, to]) writer.varint(number);
    writer.text(operator.reason);
    writer.text(operator.problem);
    writer.varint(Math.round(operator.agoMs));
    writer.varint(Math.round(operator.tookMs));
  }
}

const readStores = (reader: FieldReader): StoresReport => ({
  stores: reader.list(readStore),
  operators: reader.list(readOperator),
});

const readStore = (reader: FieldReader): ReportedStore => ({
  storeId: reader.read(),
  address: reader.text(),
  host: reader.text(),
  state: reader.oneOf(STORE_STATES),
  replicas: reader.read(),
  leaders: reader.read(),
  bytes: reader.read(),
  freeBytes: reader.read(),
  silentMs: reader.read(),
});

const readOperator = (reader: FieldReader): ReportedOperator => ({
  state: reader.oneOf(OPERATOR_STATES),
  kind: reader.oneOf(KINDS),
  regionId: reader.read(),
  regions: reader.read(),
  from: reader.read(),
  to: reader.read(),
  reason: reader.text(),
  problem: reader.text(),
  agoMs: reader.read(),
  tookMs: reader.read(),
});
