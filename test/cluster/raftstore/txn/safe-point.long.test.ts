/** How long old versions stay readable, and that no read is cut off before its time. */

import { describe, expect, it } from 'vitest';
import type { RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import type { ReadSnapshot } from '../../../../src/cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { startGroup, type StoreGroup } from '../store-group.js';

const MINUTE_MS = 60_000;

/** Reads the first row as one page of a scan. */
async function page(group: StoreGroup, at?: ReadSnapshot): Promise<RpcResponse> {
  const leader = group.leader();
  if (leader === undefined) throw new Error('no leader');
  const range = { start: undefined, end: undefined, isReverse: false, isKeysOnly: false };
  const asked = group.ask(leader, {
    kind: 'scan',
    family: FAMILY_DEFAULT,
    ...range,
    rowsMax: 1,
    bytesMax: 1000,
    at,
  });
  await group.pass();
  return asked;
}

const snapshotOf = ({ result }: RpcResponse): ReadSnapshot => {
  if (result?.kind !== 'scan') throw new Error('no rows');
  return result.at;
};

describe('the safe point', () => {
  it('gives a scan ten minutes, also after a long time without writes', async () => {
    const group = await startGroup(1);
    await group.put('a', '1');
    await group.pass(15 * MINUTE_MS);
    const at = snapshotOf(await page(group));
    await group.put('a', '2');
    await group.pass(9 * MINUTE_MS);
    const { result } = await page(group, at);
    expect(result?.kind === 'scan' && String(result.rows[0]?.value)).toBe('49');
    await group.pass(3 * MINUTE_MS);
    expect((await page(group, at)).failure).toMatchObject({ code: 'NOKV_CHANGED' });
    await group.closeAll();
  });
});
