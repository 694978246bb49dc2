/** A replica may call a write new only if its table would have the id of every earlier attempt. */

import { describe, expect, it } from 'vitest';
import { KIB, MIB } from '../../../../src/base/limits.js';
import { Proposals, type Waiter } from '../../../../src/cluster/raftstore/mvcc/proposals.js';
import { encodeRegionEntry } from '../../../../src/cluster/raftstore/region/entry.js';
import type { RegionMeta } from '../../../../src/cluster/raftstore/region/metadata.js';
import { DeduplicationTable, loadDeduplicationTable } from '../../../../src/cluster/raftstore/write/deduplication.js';
import { RequestIds, StoredOutputs } from '../../../../src/cluster/raftstore/write/request-ids.js';
import { Entry, ENTRY_NORMAL } from '../../../../src/raft/core/index.js';
import { RaftLogStore } from '../../../../src/raft/log/raft-log-store.js';
import { createSimEnv } from '../../../../src/tools/sim/env/sim-env.js';
import { metaOf } from '../region-meta.js';

const LIFETIME_MS = 300_000;
const newIds = (): RequestIds => new RequestIds({ host: { bootId: '', pid: 1, name: 'test' } });
const coversAround = (table: DeduplicationTable, ms: number): boolean[] => [table.covers(ms), table.covers(ms + 1)];

describe('a deduplication table', () => {
  it('covers only the writes that were sent after its newest evicted id was applied', () => {
    const ids = newIds();
    const table = new DeduplicationTable(ids, -Infinity);
    table.add({ client: 7, number: 1, unmet: 2 }, 100);
    ids.expire(100 + LIFETIME_MS - 1);
    expect([table.find(7, 1), table.find(8, 1), table.covers(0)]).toEqual([2, undefined, true]);
    ids.expire(100 + LIFETIME_MS);
    expect([table.find(7, 1), ...coversAround(table, 100)]).toEqual([undefined, false, true]);
  });

  it.each([
    [100, 200],
    [200, 100],
  ])('keeps the later start of %i and %i through a merge and a split', (targetMs, sourceMs) => {
    const ids = newIds();
    const table = new DeduplicationTable(ids, targetMs);
    table.absorb(new DeduplicationTable(ids, sourceMs));
    for (const one of [table, table.split()]) expect(coversAround(one, 200)).toEqual([false, true]);
  });

  it('keeps an output for as long as its id', () => {
    const ids = newIds();
    // Each output fills a chunk.
    const outputs = [0, 1, 2].map((number) => new Uint8Array(64 * KIB).fill(number));
    for (const [number, output] of outputs.entries()) ids.add({ client: 7, number, unmet: -1, output }, number);
    ids.expire(LIFETIME_MS);
    expect([0, 1, 2].map((number) => ids.find(7, number))).toEqual([undefined, outputs[1], outputs[2]]);
  });

  it('never returns the output of another id for one that was dropped', async () => {
    const outputs = new StoredOutputs(MIB);
    const offsets = [1, 2].map((seq) => outputs.add(seq, new Uint8Array(MIB / 2).fill(seq)));
    expect(offsets.map((offset, i) => outputs.find(i + 1, offset)?.[0])).toEqual([undefined, 2]);
  });
});

it('finds every write in flight by its id, in whatever order the ids have arrived', () => {
  const proposals = new Proposals();
  const waiters = [2, 3, 1].map((number) => ({ client: 7, number }) as Waiter);
  for (const waiter of waiters) proposals.remember(waiter);
  proposals.forget(waiters[0]!);
  expect([1, 2, 3, 4].map((number) => proposals.find(7, number)?.number)).toEqual([1, undefined, 3, undefined]);
});

describe('the deduplication table after a restart', () => {
  const START_MS = 500;

  /**
   * The log has the entries after `offset` up to 6, each with its index as request number. The entries up to 5 are
   * applied.
   */
  async function load(offset: number, fields: Partial<RegionMeta> = {}): Promise<DeduplicationTable> {
    const env = createSimEnv(1);
    const log = await RaftLogStore.open(env, '/', undefined);
    const head = {
      epochVersion: 4,
      version: 9,
      timeMs: 8,
      safePoint: 0,
      keepFrom: 0,
      operations: [],
    };
    for (let number = 1; number <= 6; number++) {
      const data = encodeRegionEntry({ ...head, commands: [{ client: 7, number, unmet: -1 }] });
      log.append(1, [new Entry(ENTRY_NORMAL, 1, number, data)], undefined);
    }
    log.truncate(1, offset);
    env.clock.advance(START_MS - env.clock.monotonicMs());
    return loadDeduplicationTable(newIds(), log.region(1), metaOf(1, '', '', { applied: 5, ...fields }), env.clock);
  }

  it('has the ids of exactly the applied entries', async () => {
    const table = await load(1);
    expect([1, 2, 3, 4, 5, 6].filter((number) => table.find(7, number) !== undefined)).toEqual([2, 3, 4, 5]);
    expect(table.covers(0)).toBe(true);
  });

  it.each([
    ['a truncation', 2, {}],
    ['a split', 1, { parents: [{ regionId: 2, version: 9 }] }],
    ['a merge', 1, { merged: [{ regionId: 2, version: 3 }] }],
  ])('covers no earlier write after %s', async (_, offset, fields) => {
    expect(coversAround(await load(offset, fields), START_MS)).toEqual([false, true]);
  });
});
