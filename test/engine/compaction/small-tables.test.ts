import { expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { ALL, smallNeighbours, WORTH_IT } from '../../../src/engine/compaction/small-tables.js';
import type { TableMeta } from '../../../src/engine/sst/table-meta.js';

function groupsOf(bytes: number, fields: Partial<TableMeta>, rule = WORTH_IT): number {
  const table = { bytes, rawBytes: bytes, entries: 1, rangeTombstones: 0, ...fields } as TableMeta;
  return [...smallNeighbours(new Array<TableMeta>(8).fill(table), [], 64 * MIB, rule)].length;
}

it('merges the large tables of a bulk load only on request', () => {
  expect(groupsOf(7 * MIB, { seqBase: 0 })).toBe(0);
  expect(groupsOf(7 * MIB, { seqBase: 0 }, ALL)).toBeGreaterThan(0);
  expect(groupsOf(MIB, { seqBase: 0 })).toBe(1);
  expect(groupsOf(7 * MIB, {})).toBe(1);
});
