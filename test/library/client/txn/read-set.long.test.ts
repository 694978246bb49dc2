/** A read set of any size fits a commit request, and still covers all that was read. */

import { expect, it } from 'vitest';
import { containsKey } from '../../../../src/base/key-range.js';
import { Prng } from '../../../../src/base/prng.js';
import { checkWrite } from '../../../../src/cluster/raftstore/mvcc/write-evaluator.js';
import { type Unchanged, UNCHANGED_MAX } from '../../../../src/cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT, FAMILY_LOCK } from '../../../../src/engine/key.js';
import { ReadSet } from '../../../../src/library/client/txn/read-set.js';
import { startCluster } from '../../../support/simulated-cluster.js';

const covering = (reads: readonly Unchanged[], family: number, key: string): Unchanged[] =>
  reads.filter(({ family: other, rows }) => {
    const bytes = Buffer.from(key);
    return other === family && ('key' in rows ? bytes.equals(rows.key) : containsKey(rows, bytes));
  });

const mustFit = (unchanged: readonly Unchanged[]): number => checkWrite({ conditions: [], unchanged, operations: [] });

it('keeps single keys while they fit', () => {
  const reads = new ReadSet();
  reads.addKey(FAMILY_DEFAULT, Buffer.from('a'), 7);
  const written = ['a', 'c'].map((key) => ({ family: FAMILY_DEFAULT, key: Buffer.from(key) }));
  expect(reads.dependencies(written, 5)).toEqual([
    { family: FAMILY_DEFAULT, rows: { key: Buffer.from('a') }, since: 5, expiresAt: 7 },
    { family: FAMILY_DEFAULT, rows: { key: Buffer.from('c') }, since: 5, expiresAt: 0 },
  ]);
});

it('merges too many keys into ranges that leave the wide gaps out', () => {
  const random = new Prng(1);
  const reads = new ReadSet();
  const keys = Array.from({ length: UNCHANGED_MAX + 10 }, (_, i) => `${i % 2 ? 'a' : 'c'}:${i}`);
  for (const key of keys) reads.addKey(FAMILY_DEFAULT, Buffer.from(key), key === 'a:7' ? 99 : 0);
  reads.addRange(FAMILY_LOCK, { start: Buffer.from('x'), end: undefined });
  const all = reads.dependencies([{ family: FAMILY_DEFAULT, key: Buffer.from('w') }], 5);
  mustFit(all);
  for (let i = 0; i < 500; i++) {
    expect(covering(all, FAMILY_DEFAULT, keys[random.below(keys.length)]!)).not.toEqual([]);
  }
  expect(covering(all, FAMILY_DEFAULT, 'a:7')).toMatchObject([{ expiresAt: 99, since: 5 }]);
  expect(covering(all, FAMILY_DEFAULT, 'w')).toHaveLength(1);
  expect(covering(all, FAMILY_LOCK, 'z')).toHaveLength(1);
  expect([...covering(all, FAMILY_DEFAULT, 'b'), ...covering(all, FAMILY_LOCK, 'a:7')]).toEqual([]);
});

it('merges long keys until their bytes fit, also with the keys that are written', () => {
  const reads = new ReadSet();
  const keyOf = (i: number): string => `${i}`.padEnd(60_000, '-');
  for (let i = 0; i < 600; i++) reads.addKey(FAMILY_DEFAULT, Buffer.from(keyOf(i)), 0);
  const written = Array.from({ length: 270 }, (_, i) => {
    return { family: FAMILY_DEFAULT, key: Buffer.from(keyOf(600 + i)) };
  });
  const all = reads.dependencies(written, 5);
  mustFit(all);
  for (let i = 0; i < 870; i += 7) expect(covering(all, FAMILY_DEFAULT, keyOf(i))).not.toEqual([]);
});

it('lets a serializable transaction commit across regions after more reads than a request holds', async () => {
  const world = await startCluster({ cuts: ['m'] });
  const [db, other] = [await world.connect(), await world.connect()];
  const keys = Array.from({ length: UNCHANGED_MAX + 1 }, (_, i) => `${i % 2 ? 'a' : 'z'}${i}`);
  const [first, second] = [0, 1].map(() => db.begin({ isolation: 'serializable' }));
  await world.settled(first!.getMany(keys));
  first!.put('b', 'v');
  await world.settled(first!.commit());
  await world.settled(second!.getMany(keys));
  await world.settled(other.put('z1000', 'new'));
  second!.put('b', 'again');
  await expect(world.settled(second!.commit())).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
});

async function serializableTransaction() {
  const world = await startCluster({ cuts: ['n'] });
  const db = await world.connect();
  return { world, db, txn: db.begin({ isolation: 'serializable' }) };
}

it('changing the key of a scanned row does not change the read set', async () => {
  const { world, db, txn } = await serializableTransaction();
  await world.settled(db.put('k5', 'old'));
  (await world.settled(txn.scan({ prefix: 'k' }).next()))?.key.fill(0);
  await world.settled(db.put('k5', 'new'));
  txn.put('a', 'v');
  await expect(world.settled(txn.commit())).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
});

it('changing a large value that was read back does not change the buffered write', async () => {
  const { world, db, txn } = await serializableTransaction();
  txn.put('a', new Uint8Array(70_000));
  (await world.settled(txn.get('a')))?.fill(1);
  await world.settled(txn.commit());
  expect((await world.settled(db.get('a')))?.[0]).toBe(0);
});
