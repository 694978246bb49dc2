import { describe, expect, it } from 'vitest';
import { mergeRecords, newClusterRecord } from '../../../src/cluster/rpc/messages/cluster-record.js';

describe('mergeRecords', () => {
  const base = newClusterRecord(7);
  const one = { ...base, history: { value: 900, revision: 1 }, bannedStores: [2, 10] };
  const other = { ...base, history: { value: 5, revision: 2 }, bannedStores: [3] };

  it('takes the later setting and all banned stores, in either order', () => {
    const merged = { ...other, bannedStores: [2, 3, 10] };
    expect(mergeRecords(one, other)).toEqual(merged);
    expect(mergeRecords(other, one)).toEqual(merged);
  });

  it('lets the higher value win at the same revision', () => {
    const rival = { ...base, history: { value: 901, revision: 1 } };
    expect(mergeRecords(one, rival).history).toEqual(rival.history);
    expect(mergeRecords(rival, one).history).toEqual(rival.history);
  });

  it('returns the same object if the other copy adds nothing', () => {
    expect(mergeRecords(one, structuredClone(one))).toBe(one);
    expect(mergeRecords(one, base)).toBe(one);
  });
});
