/** Each replica computes a digest of its own rows at a given snapshot. */

import { describe, expect, it } from 'vitest';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import type { DigestCall } from '../../../../src/cluster/rpc/messages/admin.js';
import type { RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import { NO_ROWS, type RowTotals, sumOf } from '../../../../src/engine/digest/row-digest.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM, FAMILY_WRITE } from '../../../../src/engine/key.js';
import { REDIS_EMPTY_KEY } from '../../../../src/engine/read/empty-key.js';
import { requestFor } from '../../rpc/request-for.js';
import { IDS, startGroup, type StoreGroup } from '../store-group.js';
import { put, TwoRegions } from '../two-regions.js';

const LONG = 'x'.repeat(30_000);
const ANY = 1e9;

const appliedOf = (group: StoreGroup, storeId: number): number =>
  [...(group.stores.get(storeId)?.store.peers ?? [])][0]?.region.applied ?? 0;

function page(group: StoreGroup, storeId: number, call: Partial<DigestCall>): Promise<RpcResponse> {
  const opened = group.stores.get(storeId);
  if (opened === undefined) throw new Error('not there');
  const all = { family: FAMILY_DEFAULT, start: undefined, end: undefined, rowsMax: ANY };
  const at = { version: 1, timeMs: 1, regionId: 0 };
  return group.ask(opened, { kind: 'digest', ...all, applied: 0, at, ...call });
}

/** Returns the digest of all pages, and the number of pages. */
async function digestOf(
  group: StoreGroup,
  storeId: number,
  call: Partial<DigestCall>,
): Promise<RowTotals & { readonly pages: number }> {
  let [sum, start, pages]: [RowTotals, Uint8Array | undefined, number] = [NO_ROWS, undefined, 0];
  do {
    const { result } = await page(group, storeId, { ...call, start });
    if (result?.kind !== 'digest') throw new Error('no digest');
    sum = sumOf(sum, result.totals);
    start = result.next;
    pages++;
  } while (start !== undefined);
  return { ...sum, pages };
}

describe('digests of replicas', () => {
  it('are equal at one snapshot, across pages and despite later writes', async () => {
    await using group = await startGroup(1);
    for (let i = 0; i < 60; i++) await group.put(`k${i}`, `${i}${LONG}`, i % 3 === 0 ? 500_000 : 0);
    const at = await group.snapshot();
    const applied = appliedOf(group, group.leader()?.store.options.storeId ?? 0);
    await group.put('k7', 'later');
    await group.put('new', 'row');
    await group.until(() => IDS.every((id) => appliedOf(group, id) >= applied));
    const expected = await digestOf(group, 1, { at, applied });
    expect(expected).toMatchObject({ rows: 60, maxVersion: at.version });
    expect(expected.pages).toBeGreaterThan(1);
    for (const id of IDS) {
      expect(await digestOf(group, id, { at, applied })).toEqual(expected);
      const small = await digestOf(group, id, { at, applied, rowsMax: 7 });
      expect(small).toEqual({ ...expected, pages: 9 });
      const later = { version: at.version, timeMs: at.timeMs + 1e6, regionId: 0 };
      expect(await digestOf(group, id, { at: later, applied })).toMatchObject({ rows: 40 });
      expect(await digestOf(group, id, { at, family: FAMILY_WRITE })).toMatchObject({ rows: 0 });
    }
  });

  it('wait for a lagging replica, and are refused for a snapshot whose rows may have been dropped', async () => {
    await using group = await startGroup(2);
    await group.put('a', '1');
    const at = await group.snapshot();
    expect(await page(group, 1, { at, applied: 1e6 })).toMatchObject({
      outcome: 'none',
      failure: { code: 'NOKV_BUSY', isRetryable: true },
    });
    expect(await page(group, 1, { at, family: 0xf0 })).toMatchObject({
      failure: { code: 'NOKV_INVALID' },
    });
    await group.pass(1000);
    await group.put('a', '2');
    await group.pass(700_000);
    expect(await page(group, 1, { at })).toMatchObject({
      failure: { code: 'NOKV_CHANGED', isRetryable: false },
    });
    const now = await group.snapshot();
    expect(await page(group, 1, { at: now })).toMatchObject({ outcome: 'done' });
    expect(await page(group, 1, { at: { ...now, timeMs: at.timeMs } })).toMatchObject({
      failure: { code: 'NOKV_CHANGED' },
    });
  });

  it('wait for the locks of transactions that may commit before the snapshot', async () => {
    await using two = await new TwoRegions(4).start();
    const { group } = two;
    const id = two.transaction(await two.timestamp(), 'a');
    await two.lock(id, 'a', 'new');
    const version = await two.timestamp();
    const at = { version: await two.timestamp(), timeMs: group.clock.nowMs(), regionId: 0 };
    const storeId = await two.leaderOf(1);
    expect(await page(group, storeId, { at })).toMatchObject({
      failure: { code: 'NOKV_BUSY', isRetryable: true },
    });
    expect(await two.settle(id, 'a', 'commit', version)).toBe('committed');
    const { result } = await page(group, storeId, { at });
    expect(result).toMatchObject({ kind: 'digest', totals: { rows: 1, maxVersion: version } });
  });

  it('count the empty Redis key in the region that stores it', async () => {
    await using two = await new TwoRegions(5).start();
    const { group } = two;
    const operations = [{ ...put('', 'value'), family: FAMILY_REPLICATED_SYSTEM, key: REDIS_EMPTY_KEY }];
    await two.ask('redis/empty', { kind: 'write', conditions: [], operations });
    const opened = group.stores.get(await two.leaderOf(2)) as OpenedStore;
    const at = { version: await two.timestamp(), timeMs: group.clock.nowMs(), regionId: 0 };
    const rowsOf = async (regionId: number, start?: Uint8Array): Promise<number | undefined> => {
      const all = { family: FAMILY_DEFAULT, start, end: undefined, rowsMax: ANY };
      const call: DigestCall = { kind: 'digest', ...all, applied: 0, at };
      const { result } = await group.ask(opened, call, undefined, 2000, 0, regionId);
      return result?.kind === 'digest' ? result.totals.rows : undefined;
    };
    expect([await rowsOf(1), await rowsOf(2), await rowsOf(2, Buffer.from('n'))]).toEqual([0, 1, 0]);
  });

  it('are refused for a range that the region no longer covers', async () => {
    await using two = await new TwoRegions(3).start();
    await two.write('a', '1');
    const at = await two.group.snapshot();
    expect(await two.merge()).toBe('');
    await two.group.until(() => two.isOne);
    const all = { family: FAMILY_DEFAULT, start: undefined, end: undefined, rowsMax: ANY };
    const call: DigestCall = { kind: 'digest', ...all, applied: 0, at };
    const codes = [];
    for (const rangeVersion of [0, 1]) {
      const request = requestFor(call, { rangeVersion });
      const { store } = two.group.stores.get(1) as OpenedStore;
      const { outcome, failure } = await store.handle(request, () => false);
      codes.push(failure?.code ?? outcome);
    }
    expect(codes).toEqual(['done', 'NOKV_EPOCH']);
  });
});
