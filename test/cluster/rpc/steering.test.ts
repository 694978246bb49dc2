/** The merge and the encodings of the steering in the cluster record. */

import { expect, it } from 'vitest';
import { ByteWriter } from '../../../src/base/bytes/byte-writer.js';
import { VERSIONS } from '../../../src/base/features.js';
import { Prng } from '../../../src/base/prng.js';
import { decodeRecordRow, encodeRecordRow } from '../../../src/cluster/raftstore/cluster/record-row.js';
import { FRAME_BYTES_MAX_OPENING } from '../../../src/cluster/rpc/format.js';
import {
  BANNED_STORES_MAX,
  CLUSTER_RECORD,
  type ClusterRecord,
  mergeRecords,
  newClusterRecord,
  RECORD_TRAILER,
} from '../../../src/cluster/rpc/messages/cluster-record.js';
import { EVICTIONS_MAX, NO_STEERING } from '../../../src/cluster/rpc/messages/steering.js';

const RECORD = newClusterRecord(7);

const evicting = (storeId: number, value: number, revision: number): ClusterRecord => ({
  ...RECORD,
  steering: { ...NO_STEERING, evictions: [{ storeId, value, revision }] },
});

it('merges more evictions than it keeps to the same record in any order', () => {
  const random = new Prng(1);
  const records = Array.from({ length: 300 }, () => evicting(1 + random.below(100), random.below(3), random.below(40)));
  const merged = records.reduce(mergeRecords);
  expect(merged.steering?.evictions).toHaveLength(EVICTIONS_MAX);
  expect(records.toReversed().reduce(mergeRecords)).toEqual(merged);
  // Nodes pass a record on whenever a merge returns a new object.
  for (const other of [RECORD, structuredClone(merged), ...records]) expect(mergeRecords(merged, other)).toBe(merged);
});

it.each([{}, { encryption: { value: 2, revision: 1 } }])('stores the steering beside %j', (rule) => {
  const row = { record: { ...evicting(3, Date.UTC(2027, 0), 1), ...rule }, proposal: 0 };
  expect(decodeRecordRow(encodeRecordRow(row), 'file')).toEqual(row);
});

it('leaves room in the handshake when the record is as large as it can be', () => {
  const [large, revision] = [Number.MAX_SAFE_INTEGER, 2 ** 32];
  const setting = { value: large, revision };
  const evictions = Array.from({ length: EVICTIONS_MAX }, () => ({ storeId: large, ...setting }));
  const record = {
    ...RECORD,
    bannedStores: Array.from({ length: BANNED_STORES_MAX }, () => large),
    steering: { pause: setting, snapshotRate: setting, logLevel: setting, evictions },
  };
  const writer = new ByteWriter(64);
  CLUSTER_RECORD.write(writer, record);
  RECORD_TRAILER.write(writer, record, VERSIONS.wire.newest);
  expect(writer.copy().length).toBeLessThan(FRAME_BYTES_MAX_OPENING - 512);
});
