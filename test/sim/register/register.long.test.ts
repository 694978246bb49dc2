/** The simulator, on a small store of its own: it finds nothing wrong with it, and every bug that is planted. */
import { describe, expect, it } from 'vitest';
import { Counts } from '../../../src/sim/counts.js';
import { FAULT_KINDS, type FaultKind } from '../../../src/sim/plan.js';
import { runSeed, type SeedResult } from '../../../src/sim/run-seed.js';
import { registerProgram } from './register-program.js';
import { REGISTER_BUGS, type RegisterBug } from './register-store.js';

const SEEDS_FOR_A_BUG = 15;

/** A stale read needs a deposed leader that still runs. That is rare among all faults. */
const faultsFor = (bug?: RegisterBug): readonly FaultKind[] =>
  bug === 'reads ask no quorum' ? ['cut', 'freeze'] : FAULT_KINDS;

const run = (seed: number, bug?: RegisterBug): Promise<SeedResult> =>
  runSeed(seed, registerProgram(bug), { faults: faultsFor(bug), stormMs: 20_000 });

/** A third of a second of CPU each seed, on a machine that others use, too. */
const TIMEOUT = { timeout: 300_000 };

describe('a simulated cluster', TIMEOUT, () => {
  it('keeps its promises when the program does, whatever strikes', async () => {
    const counts = new Counts();
    for (let seed = 1; seed <= 15; seed++) {
      const { violation, lines, counts: some } = await run(seed);
      expect(violation?.message, `seed ${seed}\n${lines.slice(-20).join('\n')}`).toBeUndefined();
      counts.add(some);
    }
    expect(counts.undecided).toBe(0);
    // The toy store has no transactions, log truncation, membership changes, migrations or multiple regions.
    const members = ['removals', 'additions', 'replacements', 'moves'];
    const migration = ['migrations', 'rollbacks'];
    const regions = [
      'ordered',
      'operators',
      'splits',
      'merges',
      'transactions',
      'pdFaults',
      'clientKills',
    ];
    // It also lacks the client API, and the faults that are aimed at the product's commits, PD and cluster time.
    const api = ['increments', 'flushes', 'changes', 'apiSeeds', 'knobSeeds'];
    const apiFaults = ['blackouts', 'replyLosses', 'pdOutages', 'pdRebuilds', 'clockLeaps'];
    // Only the scenarios count these.
    const scenarios = [
      'readOutages',
      'backups',
      'restores',
      'revocations',
      'locks',
      'lostLocks',
      'recoveredRegions',
      'emptyRegions',
      'rolledForward',
      'rolledBack',
    ];
    const none = new Set([
      ...scenarios,
      'undecided',
      'transfers',
      'copies',
      'flippedBytes',
      'oldImages',
      'lastingFaults',
      ...members,
      ...migration,
      ...regions,
      ...api,
      ...apiFaults,
    ]);
    for (const [name, count] of Object.entries(counts)) {
      if (!none.has(name)) expect(count, name).toBeGreaterThan(0);
    }
  });

  it('repeats itself event by event from the same seed, and differs from another one', async () => {
    const [first, again, other] = [await run(21), await run(21), await run(22)];
    expect(again.hash).toBe(first.hash);
    expect(again.counts).toEqual(first.counts);
    expect(other.hash).not.toBe(first.hash);
  });

  it.each(REGISTER_BUGS)('finds that %s', async (bug) => {
    for (let seed = 1; seed <= SEEDS_FOR_A_BUG; seed++) {
      const { violation } = await run(seed, bug);
      if (violation !== undefined) return;
    }
    expect.unreachable(`not found in ${SEEDS_FOR_A_BUG} seeds`);
  });
});
