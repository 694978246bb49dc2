import { describe, expect, it, vi } from 'vitest';
import { KIB, MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { paysFor } from '../../../src/engine/compaction/backstop.js';
import { fill, pass } from '../background/reclaim-fixture.js';
import { openSim } from '../db-fixture.js';

describe('the backstop', () => {
  it.each([KIB, MIB, 10 * MIB])('spends between a 32nd and a 16th of the writes on jobs of %i bytes', (jobBytes) => {
    const random = new Prng(1);
    let [afterSeq, jobs] = [0, 0];
    for (let flush = 0; flush < 20_000; flush++) {
      const count = 1 + random.below(10_000);
      if (paysFor({ afterSeq, lastSeq: afterSeq + count, bytes: 100 * count }, jobBytes, MIB)) jobs++;
      afterSeq += count;
    }
    const share = (jobs * (jobBytes + MIB / 16)) / (100 * afterSeq);
    expect(share).toBeGreaterThan(1 / 32);
    expect(share).toBeLessThanOrEqual(1 / 16);
  });

  it.each([
    { freeBytes: undefined, autoCompaction: true, runs: true },
    { freeBytes: 520 * KIB, autoCompaction: true, runs: false },
    { freeBytes: undefined, autoCompaction: false, runs: false },
  ])(
    'with $freeBytes free bytes and autoCompaction $autoCompaction, runs: $runs',
    async ({ freeBytes, autoCompaction, runs }) => {
      const triggers = { l0CompactionTrigger: 900, l0SlowdownTrigger: 900, l0StopTrigger: 901 };
      await using opened = await openSim({ memtableBytes: 64 * KIB, autoCompaction, ...triggers });
      await fill(opened.db, 'k', 100, 100);
      await opened.db.compact();
      vi.spyOn(opened.env.fs, 'freeBytes').mockReturnValue(freeBytes);
      for (let i = 0; i < 1000; i++) await fill(opened.db, 'k', 1, 1000);
      await pass(opened, 0);
      expect('oldest' in opened.db.stats().compaction.by_reason).toBe(runs);
    },
  );
});
