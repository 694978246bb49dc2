/** A write clears key ranges atomically. */

import { expect, it } from 'vitest';
import type { RowRange } from '../../../../src/base/key-range.js';
import type { RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import { CLEAR_REFUSED, CLEAR_ROWS_MAX } from '../../../../src/cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { utf8 } from '../../../support/utf8.js';
import { putCall, startGroup, type StoreGroup } from '../store-group.js';

const family = FAMILY_DEFAULT;

function clear(stores: StoreGroup, start?: string, end?: string): Promise<RpcResponse> {
  const [from, to] = [start, end].map((key) => (key === undefined ? key : utf8(key)));
  const clears: RowRange[] = [{ family, start: from, end: to }];
  const row = { family, key: utf8('last'), value: utf8('there') };
  const operations = [{ type: 'put', ...row, ttlMs: 0, expiresAt: 0 } as const];
  return stores.do({ kind: 'write', conditions: [], clears, operations }, stores.name());
}

it('a write clears a range, including writes in flight, before its own operations', async () => {
  await using stores = await startGroup(4);
  for (const key of ['a', 'b', 'last']) await stores.put(key, 'first');
  const leader = stores.leader();
  if (leader === undefined) throw new Error('no leader');
  void stores.ask(leader, putCall('b-in-flight', 'first'), stores.name());
  await clear(stores, 'b');
  const values = await Promise.all(['a', 'b', 'b-in-flight', 'last'].map((key) => stores.get(key)));
  expect(values).toEqual(['first', undefined, undefined, 'there']);
});

it('refuses to clear more rows than fit in one write, and changes nothing', async () => {
  await using stores = await startGroup(5);
  const value = new Uint8Array(0);
  const operations = Array.from({ length: CLEAR_ROWS_MAX + 1 }, (_, i) => {
    const key = utf8(`k${String(i).padStart(6, '0')}`);
    return { type: 'put', family, key, value, ttlMs: 0, expiresAt: 0 } as const;
  });
  await stores.do({ kind: 'write', conditions: [], operations }, stores.name());
  const refused = await clear(stores);
  expect(refused.outcome).toBe('none');
  expect(refused.failure?.details).toMatchObject({ reason: CLEAR_REFUSED });
  expect(await stores.get('last')).toBeUndefined();
  // The limit counts for all ranges of a write together.
  const half = { family, start: utf8('k02'), end: undefined };
  const twice = { kind: 'write', conditions: [], clears: [half, half], operations: [] } as const;
  expect((await stores.do(twice, stores.name())).failure?.details['reason']).toBe(CLEAR_REFUSED);
  expect((await clear(stores, 'k000001')).outcome).toBe('done');
  expect([await stores.get('k000000'), await stores.get('k000001')]).toEqual(['', undefined]);
});
