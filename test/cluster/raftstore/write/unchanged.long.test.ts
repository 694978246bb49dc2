/** A write that depends on earlier reads is refused if the rows have been written since. */

import { describe, expect, it } from 'vitest';
import type { RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import type { ReadSnapshot, RowOperation, Unchanged } from '../../../../src/cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { utf8 } from '../../../support/utf8.js';
import { putCall, startGroup, type StoreGroup } from '../store-group.js';

const family = FAMILY_DEFAULT;
const NEVER = 0;

async function group(): Promise<StoreGroup> {
  const stores = await startGroup(3, { engine: { memtableBytes: 64 * 1024 } });
  for (const key of ['a', 'b', 'c']) await stores.put(key, 'first');
  return stores;
}

const snapshotOf = (stores: StoreGroup) => stores.snapshot([utf8('a')], 1e6);

const row = (key: string, { version: since }: ReadSnapshot, expiresAt = NEVER): Unchanged => ({
  family,
  rows: { key: utf8(key) },
  since,
  expiresAt,
});

/** Writes `d` if the rows that were read are unchanged. Returns the index of the first changed read, or -1. */
async function write(stores: StoreGroup, ...unchanged: Unchanged[]): Promise<number> {
  const { operations } = putCall('d', 'last') as Extract<ReturnType<typeof putCall>, { kind: 'write' }>;
  const call = { kind: 'write', conditions: [], unchanged, operations } as const;
  const { result } = await stores.do(call, stores.name());
  if (result?.kind !== 'write') throw new Error('no answer');
  return result.unmet;
}

describe('a write that depends on earlier reads', () => {
  it('succeeds as long as those rows have not been written', async () => {
    await using stores = await group();
    const at = await snapshotOf(stores);
    await stores.put('c', 'elsewhere');
    expect(await write(stores, row('a', at), row('b', at), row('not there', at))).toBe(-1);
    expect(await write(stores, row('a', at), row('c', at))).toBe(1);
    // The first of the two writes above counts as a change too.
    expect(await write(stores, row('d', at))).toBe(0);
  });

  it('detects deletes, also of absent keys, and changes that were flushed', async () => {
    await using stores = await group();
    const at = await snapshotOf(stores);
    const keys = [utf8('b'), utf8('absent')];
    const operations = keys.map((key) => ({ type: 'del', family, key }) as const);
    await stores.do({ kind: 'write', conditions: [], operations }, stores.name());
    for (const { db } of stores.stores.values()) await db.db.flush();
    expect(await write(stores, row('absent', at))).toBe(0);
    expect(await write(stores, row('b', at))).toBe(0);
    const range = (start?: string, end?: string): Unchanged => {
      const [from, to] = [start, end].map((key) => (key === undefined ? key : utf8(key)));
      return { ...row('a', at), rows: { start: from, end: to } };
    };
    expect(await write(stores, range('a', 'ab'), range('b', 'c'))).toBe(1);
    expect(await write(stores, range('c'), range(undefined, 'a'))).toBe(-1);
    expect(await write(stores, range())).toBe(0);
  });

  it('is refused if a row that it read has expired since', async () => {
    await using stores = await group();
    const at = await snapshotOf(stores);
    expect(await write(stores, row('a', at, at.timeMs + 60_000))).toBe(-1);
    await stores.pass(60_000);
    expect(await write(stores, row('b', at, at.timeMs + 60_000))).toBe(0);
  });

  it('is checked against writes in flight, so that only one of many concurrent writes succeeds', async () => {
    await using stores = await group();
    const at = await snapshotOf(stores);
    const answers: RpcResponse[] = [];
    const leader = stores.leader();
    if (leader === undefined) throw new Error('no leader');
    const { operations } = putCall('a', 'mine') as Extract<ReturnType<typeof putCall>, { kind: 'write' }>;
    for (let i = 0; i < 50; i++) {
      const call = {
        kind: 'write',
        conditions: [],
        unchanged: [row('a', at)],
        operations,
      } as const;
      void stores.ask(leader, call, stores.name()).then((answer) => answers.push(answer));
      if (i % 10 === 0) await stores.clock.nextTurn();
    }
    await stores.until(() => answers.length === 50);
    const won = answers.filter(({ result }) => result?.kind === 'write' && result.unmet === -1);
    expect(won).toHaveLength(1);
  });
});

describe('a write that depends on a set of keys', () => {
  const keySet = ({ version: since, timeMs }: ReadSnapshot): Unchanged => {
    const rows = { start: undefined, end: utf8('d') };
    return { family, rows, since, expiresAt: NEVER, listedAtMs: timeMs };
  };
  const [PAST, FUTURE] = [1, 2 ** 45];
  const put = (key: string, expiresAt = NEVER): RowOperation => {
    return {
      type: 'put',
      family,
      key: utf8(key),
      value: utf8('new'),
      ttlMs: 0,
      expiresAt,
    };
  };
  const del = (key: string): RowOperation => ({ type: 'del', family, key: utf8(key) });

  describe.each(['in flight', 'applied', 'flushed'])('beside changes that are %s', (state) => {
    it.each([
      ['updates', [put('a'), put('c', FUTURE)], -1],
      ['an update that has expired', [put('a', PAST)], 0],
      ['an insert outside the range', [put('e')], -1],
      ['an insert', [put('a'), put('b\0')], 0],
      ['a delete', [put('a'), del('b')], 0],
    ])('after %s', async (_name, operations, unmet) => {
      await using stores = await group();
      const at = await snapshotOf(stores);
      const changing = stores.do({ kind: 'write', conditions: [], operations }, stores.name());
      if (state !== 'in flight') await changing;
      if (state === 'flushed') for (const { db } of stores.stores.values()) await db.db.flush();
      expect((await Promise.all([write(stores, keySet(at)), changing]))[0]).toBe(unmet);
    });
  });

  it('fails a validation at a commitTs by which an update has expired', async () => {
    await using stores = await group();
    const at = await snapshotOf(stores);
    await stores.do({ kind: 'write', conditions: [], operations: [put('a', PAST)] }, stores.name());
    const { version } = await snapshotOf(stores);
    const times = { startTs: version + 1, commitTs: version + 2 };
    const { result } = await stores.do({ kind: 'validate', unchanged: [keySet(at)], ...times });
    expect(result).toEqual({ kind: 'write', unmet: 0 });
  });

  it.each([
    ['an update', put('a'), undefined],
    ['an update that expires later', put('a', FUTURE), undefined],
    ['an update that has expired', put('a', PAST), 'NOKV_KEY_LOCKED'],
    ['an insert', put('aa'), 'NOKV_KEY_LOCKED'],
    ['a delete', del('a'), 'NOKV_KEY_LOCKED'],
  ])('meets the lock of %s', async (_name, operation, code) => {
    await using stores = await group();
    const at = await snapshotOf(stores);
    const transaction = { startTs: at.version + 1, primary: { family, key: operation.key } };
    const prewrite = {
      kind: 'prewrite',
      transaction,
      conditions: [],
      operations: [operation],
    } as const;
    expect((await stores.do(prewrite)).result).toMatchObject({ unmet: -1 });
    const unchanged = [keySet(at)];
    const [startTs, commitTs] = [at.version + 2, at.version + 3];
    const validated = await stores.do({ kind: 'validate', unchanged, startTs, commitTs });
    const written = await stores.do(
      { kind: 'write', conditions: [], unchanged, operations: [put('d')] },
      stores.name(),
    );
    for (const { failure, result } of [validated, written]) {
      expect(failure?.code ?? result).toEqual(code ?? { kind: 'write', unmet: -1 });
    }
  });
});
