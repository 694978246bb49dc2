/** Transactions on a cluster keep what their isolation promises. */

import { describe, expect, it, vi } from 'vitest';
import { ConflictError } from '../../../../src/base/errors.js';
import { RegionReader } from '../../../../src/cluster/raftstore/mvcc/region-reader.js';
import type { ClusterIsolation } from '../../../../src/library/types/cluster-options.js';
import { judge } from '../../../../src/tools/sim/check/transactions.js';
import { repetitions, seeds } from '../../../support/depth.js';
import { FakeCluster } from '../support/fake-cluster.js';
import { TransactionRun } from '../support/transaction-run.js';

async function seedsWrong(isolation: ClusterIsolation, tried = seeds(4, 15)): Promise<string[]> {
  const wrong: string[] = [];
  for (const seed of tried) {
    const { history } = await new TransactionRun(seed, isolation).record();
    const [reason] = judge(history)[isolation];
    if (reason !== undefined) wrong.push(`${seed}: ${reason}`);
  }
  return wrong;
}

describe('transactions of many clients', () => {
  it('that are serializable leave histories that are', async () => {
    expect(await seedsWrong('serializable')).toEqual([]);
  });

  it('in snapshots leave nothing worse than write skew', async () => {
    expect(await seedsWrong('snapshot')).toEqual([]);
    const { conflicts } = await new TransactionRun(3, 'snapshot').record();
    expect(conflicts).toBeGreaterThan(3);
  });

  it('would be seen to break their promise', async () => {
    vi.spyOn(RegionReader.prototype, 'isUnchanged').mockReturnValue(true);
    const tried = Array.from({ length: repetitions(3, 15) }, (_, i) => i + 1);
    expect((await seedsWrong('snapshot', tried)).length).toBeGreaterThan(tried.length / 5);
    vi.restoreAllMocks();
  });
});

describe('a transaction', () => {
  it('sees its own writes, takes some back, and is one write at the end', async () => {
    const run = new TransactionRun(9, 'snapshot');
    await run.stores.startAll();
    const during = async <T>(work: Promise<T>): Promise<T> => {
      let isDone = false;
      void work.finally(() => (isDone = true)).catch(() => undefined);
      await run.stores.until(() => isDone);
      return work;
    };
    for (const key of ['a', 'b', 'c', 'd']) await run.stores.put(key, `${key}1`);
    const txn = run.begin();
    const rows = async (options: object): Promise<string[]> =>
      (await during(txn.scan(options).take(99))).map(({ key, value }) =>
        [key, value].map((bytes) => Buffer.from(bytes).toString()).join('='),
      );
    txn.put('b', 'mine');
    txn.del('c');
    txn.put('bb', 'new');
    const savepoint = txn.savepoint();
    txn.put('a', 'no');
    txn.del('bb');
    expect(await rows({})).toEqual(['a=no', 'b=mine', 'd=d1']);
    txn.rollbackTo(savepoint);
    expect(await rows({})).toEqual(['a=a1', 'b=mine', 'bb=new', 'd=d1']);
    expect(await rows({ reverse: true, limit: 3 })).toEqual(['d=d1', 'bb=new', 'b=mine']);
    expect(await rows({ gte: 'b', lt: 'd', limit: 1 })).toEqual(['b=mine']);
    // Later writes of others are not seen, and in the way only when it writes there, too.
    await run.stores.put('d', 'd2');
    expect(await rows({ gte: 'd' })).toEqual(['d=d1']);
    expect(await during(txn.has('c'))).toBe(false);
    await during(txn.commit());
    expect(await run.stores.get('b')).toBe('mine');
    expect(await run.stores.get('c')).toBeUndefined();
    const late = run.begin();
    await during(late.get('a'));
    await run.stores.put('a', 'first');
    late.put('a', 'second');
    await expect(during(late.commit())).rejects.toBeInstanceOf(ConflictError);
    expect(await run.stores.get('a')).toBe('first');
    await run.stores.closeAll();
  });

  it('is run again after a conflict, and rolled back when its function throws', async () => {
    const cluster = await new FakeCluster(5).start();
    const db = await cluster.connect();
    let calls = 0;
    const raced = db.transaction(async (txn) => {
      calls++;
      const before = await txn.get('n');
      if (calls === 1) await db.put('n', '10');
      txn.put('n', String(Number(before === undefined ? 0 : Buffer.from(before).toString()) + 1));
    });
    await cluster.rpc.settled(raced, 60_000);
    const value = await cluster.rpc.settled(db.get('n'));
    expect([calls, Buffer.from((value as Uint8Array) ?? []).toString()]).toEqual([2, '11']);
    const thrown = db.transaction((txn) => {
      txn.put('n', 'never');
      throw new Error('stop');
    });
    expect(await cluster.rpc.settled(thrown.catch(String), 60_000)).toBe('Error: stop');
    expect(await cluster.rpc.settled(db.view((txn) => txn.has('n')))).toBe(true);
    await cluster.rpc.settled(db.close());
  });
});

describe('the scan option reuse', () => {
  it.each(['client', 'transaction'])('is accepted by a %s, whose rows stay valid', async (kind) => {
    const cluster = await new FakeCluster(5).start();
    const db = await cluster.connect();
    await cluster.rpc.settled(Promise.all([db.put('a', '1'), db.put('b', '2')]));
    const reader = kind === 'client' ? db : db.begin({ readOnly: true });
    const rows = await cluster.rpc.settled(reader.scan({ reuse: true }).take(3));
    const texts = rows.map(({ key, value }) => Buffer.concat([key, value]).toString());
    expect(texts).toEqual(['a1', 'b2']);
    await cluster.rpc.settled(db.close());
  });
});
