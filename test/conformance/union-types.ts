/**
 * Programs that choose their shape at run time, and so call the methods of a union of an embedded database and a
 * client. Only the type check reads this file. It also covers the types of collections and batches on each shape.
 */

import { endOf } from '../../src/index.js';
import type { Database, DatabaseOperation, Db, KeyRange, Page, Reader } from '../../src/index.js';
import type {
  ClusterClient,
  ClusterCollection,
  ClusterScan,
  TypedBatchInput,
  TypedClient,
} from '../../src/library/client/index.js';

export async function onBytes(db: Db | ClusterClient): Promise<unknown[]> {
  await db.put('a', 'b', { ttlMs: 5 });
  await db.del('a', { ifValue: 'b' });
  await db.deleteRange('a', 'b');
  await db.batch([{ type: 'put', key: 'a', value: 'b' }], { durability: 'disk' });
  await db.clear({ prefix: 'a' });
  for await (const { key } of db.scan({ prefix: 'a', reuse: true })) key.at(0);
  const txn = db.begin();
  txn.put('a', 'b', { ttlMs: 5 });
  txn.del('a');
  txn.deleteRange('a', 'b');
  txn.clear();
  txn.add('n', 1);
  await txn.scan({ limit: 1 }).next();
  const value: Uint8Array | undefined = (await db.get('a')) ?? (await txn.get('a'));
  const reads = [db.getMany(['a']), db.getEntry('a'), db.getAsync('a'), db.getManyAsync(['a'])];
  const others = [db.has('a'), db.count({ prefix: 'a' }), db.estimate(), db.add('n', 1)];
  return [value, reads, others, txn.has('a'), txn.getMany(['a']), db.watch(), txn.commit()];
}

export async function onTypedRows(db: Db<string, number> | TypedClient<string, number>): Promise<unknown[]> {
  await db.put('a', 1);
  await db.del('a');
  await db.batch([
    { type: 'put', key: 'a', value: 1 },
    { type: 'del', key: 'b' },
  ]);
  // @ts-expect-error the value is not a number
  await db.batch([{ type: 'put', key: 'a', value: 'one' }]);
  for await (const { key, value } of db.scan({ prefix: 'a' })) key.repeat(value);
  const txn = db.begin();
  txn.put('a', (await txn.get('a')) ?? (await db.get('a')) ?? 0);
  return [db.getMany(['a']), db.has('a'), db.count(), db.estimate(), db.clear(), db.watch()];
}

export async function onPages(
  bytes: Db | ClusterClient,
  typed: Db<string, number> | TypedClient<string, number>,
  cursor: string | null,
): Promise<[Page, Page, Page<string, number>, Page<string, number>]> {
  return [
    await bytes.page({ prefix: 'a', cursor }),
    await bytes.begin().page({ lte: endOf(Uint8Array.of(1)), gt: endOf('a') }),
    await typed.page({ lte: endOf('a'), reverse: true, limit: 5, cursor }),
    await typed.begin().page(),
  ];
}

type Sale = [day: string, id: number, line: number];

/** A bound from `endOf` has the type of a key, and the compiler checks the elements of its prefix. */
export function onPrefixEnds(
  db: Db<Sale, number>,
  client: TypedClient<Readonly<Sale>, number>,
  common: Database<[string, ...number[]], number>,
  bytes: Db,
  day: string,
): unknown[] {
  const end = endOf([day]);
  const range: KeyRange<Sale> = { gt: endOf([day, 1]), lte: end };
  // @ts-expect-error the first element is not a number
  db.scan({ lte: endOf([1]) });
  // @ts-expect-error the keys are not strings
  db.scan({ lte: endOf(day) });
  return [
    [db.page(range), db.count({ lt: end }), db.watch({ gte: end }), db.exportTables(range, 'to')],
    [client.page({ lte: end }), client.clear({ lte: end }), client.estimate({ lte: end })],
    [common.page({ lte: end }), common.begin().scan({ gt: endOf([day, 1]) })],
    bytes.page({ keyEncoding: 'ordered', lte: endOf([day, new Date(0)]) }),
  ];
}

/** The common signatures must not change what a client alone returns. */
export const scanOf = (db: ClusterClient): ClusterScan => db.scan({ prefix: 'a' });
export const keyOf = (operation: TypedBatchInput<string, number>): unknown => operation.key;

declare function valueIn<K, V>(rows: ClusterCollection<K, V>): V;
export const inferred = (db: TypedClient<string, number>): number => valueIn(db.collection('a'));

interface User {
  readonly name: string;
}

/** A collection inherits an encoding only if its type is that of its parent, or narrower. */
export async function onCollections(
  db: Database<string, unknown>,
  embedded: Db<string, unknown>,
  client: TypedClient<string, unknown>,
  reader: Reader<string, unknown>,
  bytes: Database,
): Promise<(User | undefined)[]> {
  // @ts-expect-error the keys would be strings
  db.collection<number, User>('users');
  // @ts-expect-error the values would be bytes
  bytes.collection<string, User>('users', { keyEncoding: 'utf8' });
  // @ts-expect-error utf8 cannot store a number
  db.collection<number, User>('users', { keyEncoding: 'utf8' });
  return [
    await db.collection<string, User>('users').get('a'),
    await db.collection<number, User>('users', { keyEncoding: 'ordered' }).get(1),
    await bytes.collection<Uint8Array, User>('users', { valueEncoding: 'json' }).get('a'),
    embedded.collection<string, User>('users').get('a'),
    await client.collection<string, User>('users').get('a'),
    reader.collection<string, User>('users').get('a'),
  ];
}

export async function onBatches(
  db: Database<string, number>,
  declared: DatabaseOperation<string, number>[],
): Promise<void> {
  const users = db.collection<string, User>('users', { valueEncoding: 'json' });
  await db.batch([
    { type: 'put', key: 'a', value: 1 },
    { type: 'put', in: users, key: 'a', value: { name: 'Ada' } },
  ]);
  await db.batch(declared, { durability: 'disk' });
  await db.batch([...declared, { type: 'del', in: users, key: 'a' }]);
  await db.batch(['a'].map((key) => ({ type: 'del', in: users, key })));
  // @ts-expect-error the value is not a user
  await db.batch([{ type: 'put', in: users, key: 'a', value: 5 }]);
  // @ts-expect-error the key is not a string
  await db.batch([{ type: 'del', in: users, key: 5 }], { durability: 'disk' });
}
