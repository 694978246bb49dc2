import { describe, expect, it } from 'vitest';
import { TransactionChanges } from '../../../../src/cluster/raftstore/mvcc/lock-table.js';
import { type Proposal, Proposals } from '../../../../src/cluster/raftstore/mvcc/proposals.js';
import { encodeRegionEntry } from '../../../../src/cluster/raftstore/region/entry.js';
import { KIND_PUT } from '../../../../src/engine/entry.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { Entry, ENTRY_NORMAL } from '../../../../src/raft/core/index.js';
import { utf8 } from '../../../support/utf8.js';
import { metaOf } from '../region-meta.js';

const KEY = utf8('key');

/** An entry that sets one row to its name. */
function propose(proposals: Proposals, name: string, term = 2): Proposal {
  const operation = { kind: KIND_PUT, family: FAMILY_DEFAULT, key: KEY, expiresAt: 0, version: 1 };
  const entry = {
    epochVersion: 1,
    version: 1,
    timeMs: 1,
    safePoint: 0,
    keepFrom: 0,
    commands: [],
    operations: [{ ...operation, value: utf8(name) }],
  };
  const proposal = {
    data: encodeRegionEntry(entry),
    entry,
    waiters: [],
    changes: new TransactionChanges(),
    names: [],
    index: 0,
    term,
  };
  proposals.add(proposal);
  return proposal;
}

const place = (proposals: Proposals, { data }: Proposal, index: number, term: number): void =>
  proposals.place([new Entry(ENTRY_NORMAL, term, index, data)]);

const pending = (proposals: Proposals): string | undefined => {
  const value = proposals.row(FAMILY_DEFAULT, KEY)?.value;
  return value === undefined ? undefined : new TextDecoder().decode(value);
};

describe('Proposals', () => {
  it('drops what an overruled leadership left, when an entry of a later term is applied', () => {
    const proposals = new Proposals();
    const old = propose(proposals, 'old');
    place(proposals, old, 20, 5);
    expect(pending(proposals)).toBe('old');
    // Another leader cut the log back to 8; then this store leads again.
    const settled = proposals.settle(9, 7, () => 7);
    expect(settled).toEqual([{ proposal: old, isApplied: false }]);
    expect([pending(proposals), proposals.count]).toEqual([undefined, 0]);
  });

  it('decides a new proposal whose log index is below that of an older one', () => {
    const proposals = new Proposals();
    const [old, later] = [propose(proposals, 'old'), propose(proposals, 'new')];
    place(proposals, old, 10, 5);
    place(proposals, later, 9, 7);
    const settled = proposals.settle(9, 7, (index) => (index === 9 ? 7 : Number.NaN));
    expect(settled.map(({ isApplied }) => isApplied)).toEqual([false, true]);
  });

  it('continues after a proposal that never got into the log', () => {
    const proposals = new Proposals();
    const [lost, kept] = [propose(proposals, 'lost'), propose(proposals, 'kept')];
    place(proposals, kept, 4, 2);
    expect(proposals.settle(4, 2, () => 2)).toEqual([
      { proposal: lost, isApplied: false },
      { proposal: kept, isApplied: true },
    ]);
  });

  it('drops the last proposal if a new leader overwrote it before it reached the log', () => {
    const proposals = new Proposals();
    const lost = propose(proposals, 'lost', 4);
    expect(proposals.settle(8, 4, () => 4)).toEqual([]);
    expect(proposals.settle(9, 5, () => 5)).toEqual([{ proposal: lost, isApplied: false }]);
    expect([pending(proposals), proposals.count]).toEqual([undefined, 0]);
  });

  it('does not take the entry of another term at its index for a proposal', () => {
    const proposals = new Proposals();
    const proposal = propose(proposals, 'lost');
    place(proposals, proposal, 4, 2);
    expect(proposals.settle(4, 3, () => 3)).toEqual([{ proposal, isApplied: false }]);
  });

  it.each([
    ['is the next entry', 2, {}, 1],
    ['was overwritten', 3, {}, 0],
    ['follows an entry that is not applied', 2, { applied: 2 }, 0],
    ['has another epoch', 2, { epochVersion: 2 }, 0],
  ])('answers at the commit only if the effect is certain: the proposal %s', (_, term, fields, count) => {
    const proposals = new Proposals();
    const proposal = propose(proposals, 'new');
    place(proposals, proposal, 4, 2);
    const region = metaOf(1, '', '', { applied: 3, epochVersion: 1, ...fields });
    expect(proposals.answer([new Entry(ENTRY_NORMAL, term, 4, proposal.data)], region)).toHaveLength(count);
  });

  it('forgets rows that are in the engine, while others are in flight', () => {
    const proposals = new Proposals();
    const [first, second] = [propose(proposals, 'first'), propose(proposals, 'second')];
    place(proposals, first, 4, 2);
    place(proposals, second, 5, 2);
    expect(pending(proposals)).toBe('second');
    proposals.settle(4, 2, () => 2);
    expect(pending(proposals)).toBe('second');
    const third = propose(proposals, 'third');
    proposals.settle(5, 2, () => 2);
    expect(pending(proposals)).toBe('third');
    place(proposals, third, 6, 2);
    proposals.settle(6, 2, () => 2);
    expect(pending(proposals)).toBeUndefined();
  });
});
