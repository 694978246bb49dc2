/** Tests the change feed of a region, one request at a time. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { StoredChanges } from '../../../../src/cluster/raftstore/changefeed/stored-changes.js';
import type { ChangePosition, ChangesCall, ChangesResult } from '../../../../src/cluster/rpc/messages/changes.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { wrapMethod } from '../../../support/patch.js';
import { utf8 } from '../../../support/utf8.js';
import type { StoreGroup } from '../store-group.js';
import { TwoRegions } from '../two-regions.js';

const text = (key: Uint8Array | undefined): string => new TextDecoder().decode(key);
const NOWHERE: ChangePosition = { version: 0, key: undefined };

function changesCall(after: ChangePosition, more: Partial<ChangesCall> = {}): ChangesCall {
  const range = { family: FAMILY_DEFAULT, start: undefined, end: utf8('m') };
  const limits = { sinceMs: 0, upTo: 0, waitMs: 0, bytesMax: 1e6 };
  return { kind: 'changes', ...range, after, ...limits, ...more };
}

/** Returns the changes of the first region, or an error code. */
async function ask(
  group: StoreGroup,
  after: ChangePosition,
  more: Partial<ChangesCall> = {},
): Promise<ChangesResult | string> {
  const { result, failure } = await group.do(changesCall(after, more));
  return result?.kind === 'changes' ? result : (failure?.code ?? '');
}

const shown = (found: ChangesResult | string): string =>
  typeof found === 'string'
    ? found
    : found.rows.map((row) => `${text(row.key)}${row.value ? `=${text(row.value)}` : '-'}`).join();

async function changesAfter(world: TwoRegions, after = NOWHERE): Promise<ChangesResult> {
  const found = await ask(world.group, after);
  if (typeof found === 'string') throw new Error(found);
  return found;
}

describe('changes of a region', () => {
  it('are returned in pages, which may end in the middle of a version', async () => {
    await using world = await new TwoRegions(1).start();
    const { group } = world;
    await world.write('a', '1');
    const { to } = await changesAfter(world);
    const operations = ['d', 'b', 'c'].map((key) => {
      const row = { family: FAMILY_DEFAULT, key: utf8(key), value: utf8('2') };
      return { type: 'put', ...row, ttlMs: 0, expiresAt: 0 } as const;
    });
    await group.do({ kind: 'write', conditions: [], operations }, group.name());
    await world.write('b', '3');
    const pages: string[] = [];
    for (let after = to; pages.length < 6;) {
      const page = await ask(group, after, { bytesMax: 1 });
      if (typeof page === 'string' || page.rows.length === 0) break;
      pages.push(`${shown(page)} ${text(page.to.key)}`);
      after = page.to;
    }
    expect(pages).toEqual(['b=2 b', 'c=2 c', 'd=2 ', 'b=3 ']);
    // With no byte budget, the response contains no rows.
    expect(await ask(group, to, { bytesMax: 0 })).toMatchObject({ rows: [], to });
  });

  it('are read from the stored rows after log truncation, until their history is dropped', async () => {
    await using world = await new TwoRegions(2, {
      limits: { keptBytes: 1, keptBytesMax: 1 },
    }).start();
    const { group } = world;
    await world.write('a', '1');
    const { to } = await changesAfter(world);
    for (const [key, value] of [
      ['b', '1'],
      ['a', '2'],
      ['b', '2'],
    ] as const) {
      await world.write(key, value);
    }
    const del = { type: 'del', family: FAMILY_DEFAULT, key: utf8('a') } as const;
    await group.do({ kind: 'write', conditions: [], operations: [del] }, group.name());
    const all = 'b=1,a=2,b=2,a-';
    expect(shown(await ask(group, to))).toBe(all);
    await group.pass(3_000);
    // The new leader has no changes in memory.
    const leader = await world.leaderOf(1);
    group.kill(leader);
    await group.until(() => group.leader(1) !== undefined);
    await world.compactAll();
    expect(shown(await ask(group, to))).toBe(all);
    const safePoint = await world.timestamp();
    world.pd.points = { safePoint, released: safePoint };
    await group.pass(5_000);
    await world.compactAll();
    expect(shown(await ask(group, to))).toBe('NOKV_HISTORY_GONE');
  });

  it('are not read from a replica that was removed while the scan was queued', async () => {
    await using world = await new TwoRegions(2, {
      limits: { keptBytes: 1, keptBytesMax: 1 },
    }).start();
    const { group } = world;
    await world.write('a', '1');
    const { to } = await changesAfter(world);
    for (let i = 0; i < 5; i++) await world.write('b', String(i));
    await group.pass(3_000);
    await world.compactAll();
    for (const id of [1, 2, 3]) group.kill(id);
    await group.startAll();
    await world.lead(1, 1);
    const queued: (() => void)[] = [];
    const undo = wrapMethod(StoredChanges.prototype, 'read', async function (original, ...args) {
      await new Promise<void>((resolve) => queued.push(resolve));
      return original.apply(this, args);
    });
    onTestFinished(undo);
    const asked = group.ask(group.stores.get(1)!, changesCall(to), undefined, 20_000);
    await group.until(() => queued.length > 0);
    await world.lead(1, 2);
    await group.do({ kind: 'members', isAdded: false, storeId: 1, peerId: 0, address: '' });
    await group.until(() => group.logs.get(1)!.lines.some(({ event }) => event === 'orphaned data deleted'));
    queued[0]?.();
    await group.pass(500);
    const { result, failure } = await asked;
    expect(result ?? failure?.code).toBe('NOKV_NOT_LEADER');
  });

  it('are refused as retryable if the store shuts down during the scan', async () => {
    await using world = await new TwoRegions(2, {
      limits: { keptBytes: 1, keptBytesMax: 1 },
    }).start();
    const { group } = world;
    await world.write('a', '1');
    const { to } = await changesAfter(world);
    for (let i = 0; i < 5; i++) await world.write('b', String(i));
    await group.pass(3_000);
    for (const id of [1, 2, 3]) group.kill(id);
    await group.startAll();
    await world.lead(1, 1);
    const queued: (() => void)[] = [];
    const undo = wrapMethod(StoredChanges.prototype, 'read', async function (original, ...args) {
      await new Promise<void>((resolve) => queued.push(resolve));
      return original.apply(this, args);
    });
    onTestFinished(undo);
    const store = group.stores.get(1)!;
    const asked = group.ask(store, changesCall(to), undefined, 20_000);
    await group.until(() => queued.length > 0);
    group.stores.delete(1);
    await store.close();
    queued[0]?.();
    const { outcome, failure } = await group.settled(asked);
    expect({ outcome, ...failure }).toMatchObject({
      outcome: 'none',
      code: 'NOKV_NOT_LEADER',
      isRetryable: true,
    });
  });

  it('wait for a transaction that is committing, and report a long wait', async () => {
    await using world = await new TwoRegions(3).start();
    const { group } = world;
    await world.write('a', '1');
    const { to } = await changesAfter(world);
    const transaction = world.transaction(await world.timestamp(), 'b');
    await world.lock(transaction, 'b', 'x');
    await world.write('c', '2');
    expect(shown(await ask(group, to, { waitMs: 1_000 }))).toBe('NOKV_KEY_LOCKED');
    const version = await world.timestamp();
    await world.settle(transaction, 'b', 'commit', version);
    const found = await changesAfter(world, to);
    expect(shown(found)).toBe('c=2,b=x');
    expect(found.rows[1]?.version).toBe(version);
  });

  it('are resolved up to a timestamp from another region, across leader changes and clock skew', async () => {
    await using world = await new TwoRegions(4).start();
    const { group, pd } = world;
    await world.write('a', '1');
    await world.write('z', '1');
    const goal = (await world.timestamp()) + 5;
    expect(await ask(group, NOWHERE, { upTo: goal, waitMs: 2_000 })).toMatchObject({
      to: { version: goal },
    });
    // The next leader cannot reach PD and assigns its own timestamps, which must still exceed the resolved one.
    pd.isAway = true;
    group.kill(await world.leaderOf(1));
    await group.until(() => group.leader(1) !== undefined);
    await world.write('a', '2');
    const found = await changesAfter(world, { version: goal, key: undefined });
    expect(shown(found)).toBe('a=2');
    expect(found.rows[0]?.version).toBeGreaterThan(goal);
    // No response can have returned this position.
    const late = { version: goal + 2 ** 40, key: undefined };
    // Only PD can prove that.
    expect(await ask(group, late)).toBe('NOKV_BUSY');
    pd.isAway = false;
    await group.pass(2_000);
    expect([await ask(group, late), await ask(group, late)]).toEqual(['NOKV_BUSY', 'NOKV_INVALID']);
  });
});
