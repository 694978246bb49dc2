/** How the encryption rule of the cluster record is stored and merged. */

import { expect, it } from 'vitest';
import { decodeRecordRow, encodeRecordRow } from '../../../src/cluster/raftstore/cluster/record-row.js';
import { mergeRecords, newClusterRecord } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { encryptionRuleOf, withEncryptionRule } from '../../../src/cluster/rpc/messages/key-rule.js';

const PLAIN = newClusterRecord(7);
const RULED = withEncryptionRule(PLAIN, 'all');

it('the row has room for the rule from cluster version 4 on', () => {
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
