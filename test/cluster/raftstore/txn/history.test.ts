/** Tests which old versions the regions of a cluster with PD keep, and for how long. */

import { describe, expect, it } from 'vitest';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import { FAMILY_DEFAULT, commitRecordsOf } from '../../../../src/engine/key.js';
import { utf8 } from '../../../support/utf8.js';
import { TwoRegions } from '../two-regions.js';

const FOREVER = 1;

/** Returns, for each store, the value of "a" at a version and whether the commit record of a transaction exists. */
function storedAt(two: TwoRegions, version: number, start: number): string[] {
  return [...two.group.stores.values()].map(({ db: { reader } }: OpenedStore) => {
    const value = reader.get(FAMILY_DEFAULT, utf8('a'), FOREVER, version);
    const outcome = reader.get(commitRecordsOf(FAMILY_DEFAULT), utf8('a'), FOREVER, start);
    return `${Buffer.from(value ?? []).toString()} ${outcome === undefined ? 'no' : 'an'} outcome`;
  });
}

describe('history in a cluster with PD', () => {
  it('is kept until all regions have passed the safe point, and then dropped', async () => {
    await using two = await new TwoRegions(7).start();
    await two.write('a', '1');
    const old = await two.timestamp();
    const id = two.transaction(await two.timestamp(), 'a');
    await two.lock(id, 'a', '2');
    await two.lock(id, 'z', '2');
    const version = await two.timestamp();
    await two.settle(id, 'a', 'commit', version);
    await two.write('a', '3');
    const safePoint = await two.timestamp();
    await two.write('a', '4');
    // The safe point is announced but not released, because the lock on "z" still needs the commit record.
    two.pd.points = { safePoint, released: 0 };
    await two.group.pass(5_000);
    for (const { store } of two.group.stores.values()) {
      for (const { region: row } of store.peers) expect(row.safePoint).toBe(safePoint);
    }
    await two.compactAll();
    expect(storedAt(two, old, id.startTs)).toEqual(Array(3).fill('1 an outcome'));
    expect(await two.read('a', old)).toBe('NOKV_CONFLICT');
    expect(await two.lock(two.transaction(old, 'a'), 'b', 'late')).toBe('NOKV_CONFLICT');
    expect(await two.settle(id, 'a', 'ask')).toBe('committed');
    expect(await two.settle(id, 'z', 'commit', version)).toBe('committed');
    two.pd.points = { safePoint, released: safePoint };
    await two.group.pass(5_000);
    await two.compactAll();
    expect(storedAt(two, old, id.startTs)).toEqual(Array(3).fill(' no outcome'));
    expect(await two.read('a', safePoint)).toBe('3');
    expect([await two.read('a'), await two.read('z')]).toEqual(['4', '2']);
  });

  it('is dropped in a region without writes, which still serves reads and conditional writes', async () => {
    await using two = await new TwoRegions(8).start();
    await two.write('a', '1');
    const safePoint = await two.timestamp();
    two.pd.points = { safePoint, released: safePoint };
    await two.group.pass(60_000);
    const later = await two.timestamp();
    const get = { kind: 'get', family: FAMILY_DEFAULT, keys: [utf8('z')], bytesMax: 1e6 } as const;
    const { result } = await two.ask('z', { ...get, at: undefined });
    if (result?.kind !== 'get') throw new Error('no answer');
    const { at } = result;
    expect((await two.ask('z', { ...get, at })).result?.kind).toBe('get');
    const rows = { key: utf8('z') };
    const unchanged = [{ family: FAMILY_DEFAULT, rows, since: at.version, expiresAt: 0 }];
    // The safe point advances, and the recent read stays valid.
    two.pd.points = { safePoint: later, released: later };
    await two.group.pass(5_000);
    expect(await two.write('z', '1', unchanged)).toBe('done');
    expect(await two.write('z', '2', unchanged)).toBe('changed');
  });
});
