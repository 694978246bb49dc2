/** What the control plane does with the stores, as fields of an answer (docs/internals/formats/rpc.md). */
import type {
  OperatorState,
  ReportedOperator,
  ReportedStore,
  StoresReport,
  StoreState,
} from './stores-report.js';
import type { FieldReader } from './field-reader.js';
import type { FrameWriter } from '../net/frame-writer.js';

/** By their numbers on the wire. */
const STORE_STATES: readonly StoreState[] = ['up', 'silent', 'dead', 'draining', 'drained'];
const OPERATOR_STATES: readonly OperatorState[] = [
  'planned',
  'running',
  'done',
  'failed',
  'refused',
];
const KINDS: readonly ReportedOperator['kind'][] = ['lead', 'move', 'add', 'remove', 'merge'];

export function writeStores(writer: FrameWriter, { stores, operators }: StoresReport): void {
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

export const readStores = (reader: FieldReader): StoresReport => ({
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
