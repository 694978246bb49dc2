/** The encryption rule reaches only the peers that can read it, and is stored only from cluster version 4 on. */

import { expect, it } from 'vitest';
import { decodeRecordRow, encodeRecordRow } from '../../../src/cluster/raftstore/cluster/record-row.js';
import { FRAME_HEADER_BYTES, MESSAGE_HEADER_BYTES } from '../../../src/cluster/rpc/format.js';
import { checkRemote, mergeRecords, newClusterRecord } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { FieldReader } from '../../../src/cluster/rpc/messages/field-reader.js';
import { encryptionRuleOf, withEncryptionRule } from '../../../src/cluster/rpc/messages/key-rule.js';
import { readRequest, writeRequest } from '../../../src/cluster/rpc/messages/request-codec.js';
import { readResponse, writeResponse } from '../../../src/cluster/rpc/messages/response-codec.js';
import { FrameWriter } from '../../../src/cluster/rpc/net/frame-writer.js';

const PLAIN = newClusterRecord(7);
const RULED = withEncryptionRule(PLAIN, 'all');

/** Returns a reader of the message that `write` composes, after its id. */
function sent(write: (writer: FrameWriter) => void): FieldReader {
  const writer = new FrameWriter();
  write(writer);
  const frame = Buffer.concat(writer.take());
  const fields = new FieldReader(frame, FRAME_HEADER_BYTES + MESSAGE_HEADER_BYTES, frame.length);
  fields.read();
  return fields;
}

it.each([
  [7, PLAIN],
  [8, RULED],
])('a record call and its result at protocol %i', (protocol, expected) => {
  const call = { kind: 'record', merge: RULED } as const;
  const request = { leftMs: 1, regionId: 0, rangeVersion: 0, term: 0, requestId: undefined, call };
  const asked = sent((writer) => writeRequest(writer, 1, request, protocol));
  expect(readRequest(asked).call).toEqual({ kind: 'record', merge: expected });
  const result = { kind: 'record', record: RULED, versionMax: 4, nokvVersion: '1.0.0' } as const;
  const response = {
    outcome: 'done',
    clockMs: 0,
    leaderStore: 0,
    term: 0,
    result,
    failure: undefined,
  } as const;
  const answered = sent((writer) => writeResponse(writer, 1, response, protocol));
  expect(readResponse(answered).result).toEqual({ ...result, record: expected });
  expect([asked.isDone, answered.isDone]).toEqual([true, true]);
});

it('the row keeps its format until the cluster version is raised', () => {
  const records = [{ ...PLAIN, version: 3 }, PLAIN, RULED];
  const rows = records.map((record) => encodeRecordRow({ record, proposal: 5 }));
  expect(rows.map((bytes) => bytes[0])).toEqual([1, 2, 2]);
  expect(rows.map((bytes) => decodeRecordRow(bytes, 'row'))).toEqual(
    records.map((record) => ({ record, proposal: 5 })),
  );
});

it('a store only advances the rule, and an administrator overrules it', () => {
  const merged = (a: typeof PLAIN, b: typeof PLAIN) => [mergeRecords(a, b), mergeRecords(b, a)].map(encryptionRuleOf);
  expect(merged(PLAIN, RULED)).toEqual(['all', 'all']);
  expect(merged(withEncryptionRule(PLAIN, 'backups'), RULED)).toEqual(['all', 'all']);
  expect(merged(withEncryptionRule(PLAIN, 'unset', 1), RULED)).toEqual(['unset', 'unset']);
  expect(mergeRecords(RULED, PLAIN)).toBe(RULED);
});

it('cluster version 4 refuses a node that would drop the rule', () => {
  const remote = { storeId: 2, protocol: 7, record: PLAIN };
  expect(() => checkRemote(PLAIN, remote)).toThrow('refuses nodes of protocol version 7');
  expect(() => checkRemote({ ...PLAIN, version: 3 }, remote)).not.toThrow();
});
