/**
 * Runs random transactions of several clients against the engine, and checks the history of their reads.
 * The checker must also detect bugs that are planted in the engine's validation. Further histories bound the waits of
 * managed transactions.
 */

import { afterEach, describe, expect, it, vi } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { RecentWrites } from '../../../src/engine/concurrency/recent-writes.js';
import type { Isolation } from '../../../src/engine/txn/transaction.js';
import { WriteGroup } from '../../../src/engine/write/write-group.js';
import { WriteQueue } from '../../../src/engine/write/write-queue.js';
import { judge, type Verdict } from '../../../src/tools/sim/check/transactions.js';
import { checkWaits } from '../../../src/tools/sim/workloads/waiting.js';
import { startClusterForm, startEmbedded } from '../../conformance/forms.js';
import { IS_REPLAY, seeds } from '../../support/depth.js';
import { record } from './recorder.js';

const SEEDS = seeds(20, 60);
/** These seeds find each planted bug, so they are the same at every depth. */
const PLANTED_SEEDS = Array.from({ length: 30 }, (_, i) => i + 1);

interface Sum {
  committed: number;
  conflicts: number;
  skewed: number;
  /** The seeds whose history violates the isolation level, each with its first violation. */
  readonly wrong: string[];
}

async function runSeeds(isolation: Isolation, chosen = SEEDS): Promise<Sum> {
  const sum: Sum = { committed: 0, conflicts: 0, skewed: 0, wrong: [] };
  for (const seed of chosen) {
    const { history, committed, conflicts } = await record(seed, isolation);
    const verdict: Verdict = judge(history);
    sum.committed += committed;
    sum.conflicts += conflicts;
    if (isolation === 'snapshot' && verdict.serializable.length > 0) sum.skewed++;
    const [reason] = verdict[isolation];
    if (reason !== undefined) sum.wrong.push(`SEED=${seed}: ${reason}`);
  }
  return sum;
}

describe('random transactions', () => {
  it('produce serializable histories under serializable isolation', async () => {
    const sum = await runSeeds('serializable');
    expect(sum.wrong).toEqual([]);
    if (IS_REPLAY) return;
    expect(sum.committed).toBeGreaterThan(10 * SEEDS.length);
    expect(sum.conflicts).toBeGreaterThan(SEEDS.length);
  });

  it('produce write skew and nothing worse under snapshot isolation', async () => {
    const sum = await runSeeds('snapshot');
    expect(sum.wrong).toEqual([]);
    if (IS_REPLAY) return;
    expect(sum.committed).toBeGreaterThan(10 * SEEDS.length);
    expect(sum.skewed).toBeGreaterThan(SEEDS.length / 10);
  });
});

describe.each([
  ['one process', seeds(6, 40), () => startEmbedded('one process')],
  ['members', seeds(6, 40), () => startEmbedded('another member')],
  ['a cluster', seeds(2, 10), () => startClusterForm({ stores: [1] })],
] as const)('random transactions with pauses and new indexes, in %s,', (_, chosen, start) => {
  it.each(chosen)('wait only for a bounded number of their rivals (seed %i)', async (seed) => {
    const form = await start();
    const programs = [...new Set([form.db, form.other])].map((db) => ({
      db,
      clock: form.envOf(db).clock,
      pause: (ms: number) => form.block(db, ms),
    }));
    const observer = { nowMs: form.nowMs, sleep: form.advance };
    await expect(form.settled(checkWaits(programs, observer, new Prng(seed)))).resolves.toBe(undefined);
  });
});

describe('the checker detects a validation that', () => {
  afterEach(() => {
    vi.restoreAllMocks();
  });

  const broken = async (isolation: Isolation): Promise<number> =>
    (await runSeeds(isolation, PLANTED_SEEDS)).wrong.length;

  it('ignores keys', async () => {
    vi.spyOn(RecentWrites.prototype, 'findKey').mockReturnValue(undefined);
    expect(await broken('snapshot')).toBeGreaterThan(5);
  });

  it('ignores ranges', async () => {
    vi.spyOn(RecentWrites.prototype, 'findInSpans').mockReturnValue(undefined);
    expect(await broken('serializable')).toBeGreaterThan(5);
  });

  it('misses the writes that were in flight when the first transaction began', async () => {
    vi.spyOn(WriteGroup.prototype, 'noteAll').mockReturnValue(undefined);
    expect(await broken('serializable')).toBeGreaterThan(0);
  });

  it('forgets writes too early', async () => {
    const forget = RecentWrites.prototype.forget;
    vi.spyOn(RecentWrites.prototype, 'forget').mockImplementation(function (this: RecentWrites) {
      this.clear();
      forget.call(this, 0);
    });
    expect(await broken('serializable')).toBeGreaterThan(5);
  });

  it('runs before the wait for room in the write queue, and not with the write', async () => {
    const write = WriteQueue.prototype.writeBatch;
    vi.spyOn(WriteQueue.prototype, 'writeBatch').mockImplementation(async function (
      this: WriteQueue,
      operations,
      key,
      durability,
      guard,
    ) {
      guard?.validate?.();
      await new Promise(setImmediate);
      const late = { validate: () => undefined, placed: (seq: number) => guard?.placed?.(seq) };
      return write.call(this, operations, key, durability, guard === undefined ? undefined : late);
    });
    expect(await broken('serializable')).toBeGreaterThan(0);
  });
});
