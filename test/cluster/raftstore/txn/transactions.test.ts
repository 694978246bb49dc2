/** Drives transactions over two regions step by step, as a client does. */

import { describe, expect, it } from 'vitest';
import { TwoRegions } from '../two-regions.js';

describe('a transaction over two regions', () => {
  it('is invisible before its commit, and completely visible afterwards', async () => {
    await using two = await new TwoRegions(1).start();
    await two.write('a', 'old');
    await two.write('z', 'old');
    const before = await two.timestamp();
    const id = two.transaction(await two.timestamp(), 'a');
    expect(await two.lock(id, 'a', 'new')).toMatchObject({ kind: 'prewrite', unmet: -1 });
    expect(await two.lock(id, 'z', 'new')).toMatchObject({ kind: 'prewrite', unmet: -1 });
    // The locks do not block a read at an earlier timestamp.
    expect([await two.read('a', before), await two.read('z', before)]).toEqual(['old', 'old']);
    expect([await two.read('a'), await two.write('z', 'x')]).toEqual(['NOKV_KEY_LOCKED', 'NOKV_KEY_LOCKED']);
    const version = await two.timestamp();
    expect(await two.settle(id, 'a', 'commit', version)).toBe('committed');
    // The secondary key is still locked, but a status check at the primary key reports the commit.
    expect(await two.read('z', await two.timestamp())).toBe('NOKV_KEY_LOCKED');
    expect(await two.settle(id, 'a', 'ask')).toBe('committed');
    expect(await two.settle(id, 'z', 'commit', version)).toBe('committed');
    const now = await two.timestamp();
    expect([await two.read('a', now), await two.read('z', now)]).toEqual(['new', 'new']);
    expect([await two.read('a', before), await two.read('z', before)]).toEqual(['old', 'old']);
    expect([await two.write('a', 'last'), await two.read('a')]).toEqual(['done', 'last']);
  });

  it('is rolled back if its client has died, and can never commit afterwards', async () => {
    await using two = await new TwoRegions(2).start();
    await two.write('a', 'old');
    const id = two.transaction(await two.timestamp(), 'a');
    await two.lock(id, 'a', 'new');
    await two.lock(id, 'z', 'new');
    expect(await two.settle(id, 'a', 'ask')).toBe('open');
    await two.group.pass(3_000);
    expect(await two.settle(id, 'a', 'extend')).toBe('open');
    await two.group.pass(3_000);
    expect(await two.settle(id, 'a', 'ask')).toBe('open');
    await two.group.pass(3_000);
    expect(await two.settle(id, 'a', 'ask')).toBe('rolled-back');
    expect(await two.settle(id, 'a', 'commit', await two.timestamp())).toBe('rolled-back');
    expect(await two.lock(id, 'a', 'late')).toBe('NOKV_CONFLICT');
    expect(await two.settle(id, 'z', 'roll-back')).toBe('rolled-back');
    expect([await two.read('a'), await two.read('z')]).toEqual(['old', '-']);
  });

  it('leaves no lock from a prewrite that was in flight during the rollback', async () => {
    await using two = await new TwoRegions(9).start();
    for (const [key, primary] of [
      ['a', 'a'],
      ['z', 'a'],
    ] as const) {
      const id = two.transaction(await two.timestamp(), primary);
      // The client does not wait for the prewrite, so both requests run in the same turn or in consecutive turns.
      const locking = two.lock(id, key, 'new');
      const ending = two.settle(id, key, 'roll-back');
      expect(await ending).toBe('rolled-back');
      await locking;
      expect(await two.read(key)).toBe('-');
    }
  });

  it('conflicts with an earlier write', async () => {
    await using two = await new TwoRegions(3).start();
    const id = two.transaction(await two.timestamp(), 'a');
    await two.write('z', 'first');
    expect(await two.lock(id, 'z', 'second')).toMatchObject({ kind: 'prewrite', unmet: 0 });
    expect(await two.read('z')).toBe('first');
  });

  it('keeps locks and commit records through power losses and leader changes', async () => {
    await using two = await new TwoRegions(4).start();
    const id = two.transaction(await two.timestamp(), 'a');
    await two.lock(id, 'a', 'new');
    await two.lock(id, 'z', 'new');
    const version = await two.timestamp();
    expect(await two.settle(id, 'a', 'commit', version)).toBe('committed');
    for (const storeId of [1, 2, 3]) two.group.kill(storeId, storeId);
    await two.group.startAll(false);
    expect(await two.read('z')).toBe('NOKV_KEY_LOCKED');
    expect(await two.settle(id, 'a', 'ask', 0, true)).toBe('committed');
    expect(await two.settle(id, 'z', 'commit', version)).toBe('committed');
    expect([await two.read('a'), await two.read('z')]).toEqual(['new', 'new']);
  });
});

describe('a region that cannot reach PD', () => {
  it('keeps accepting writes, and refuses transactions that might miss them', async () => {
    await using two = await new TwoRegions(5).start();
    await two.write('a', '1');
    const before = await two.timestamp();
    two.pd.isAway = true;
    expect([await two.write('a', '2'), await two.read('a')]).toEqual(['done', '2']);
    expect(await two.write('a', '3')).toBe('done');
    two.pd.isAway = false;
    expect(await two.write('a', '4')).toBe('done');
    await two.group.pass(1_000);
    expect(await two.read('a', before)).toBe('NOKV_CONFLICT');
    expect(await two.read('a', await two.timestamp())).toBe('4');
  });

  it('does the same after an election', async () => {
    const results = new Set<string>();
    for (let seed = 1; seed <= 8; seed++) {
      await using two = await new TwoRegions(seed).start();
      await two.write('a', '1');
      const seen = await two.timestamp();
      expect(await two.read('a', seen)).toBe('1');
      two.pd.isAway = true;
      two.group.kill(two.group.leader(1)?.store.options.storeId ?? 0);
      expect(await two.write('a', '2')).toBe('done');
      two.pd.isAway = false;
      await two.group.pass(1_000);
      results.add(await two.read('a', seen));
      expect(await two.read('a', await two.timestamp())).toBe('2');
    }
    // At that timestamp the key had 1, and no write may change that. A new leader can serve the read only if its store
    // has received a later timestamp from PD.
    results.delete('1');
    expect([...results]).toEqual(['NOKV_CONFLICT']);
  });
});
