/** The types of defined collections and indexes. Only the type check reads this file. */

import { type Database, type Db, type DefinedCollection, endOf } from '../../../src/index.js';
import type { ClusterClient, TypedClient } from '../../../src/library/client/index.js';

interface User {
  readonly email: string;
  readonly joined: number;
  readonly nickname?: string;
  readonly tags: string[];
  readonly address?: { readonly city: string };
}
interface Tree {
  readonly name: string;
  readonly parent?: Tree;
}
const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;

export async function onFields(db: Database): Promise<unknown[]> {
  const users = await db.define<string, User>('users', ENCODINGS);
  const byEmail = await users.index('email', { fields: ['email'], unique: true });
  const byCity = await users.index('city', { fields: ['address.city', 'joined'] });
  // @ts-expect-error there is no such field
  await users.index('a', { fields: ['emial'] });
  // @ts-expect-error an object cannot be indexed
  await users.index('a', { fields: ['address'] });
  // @ts-expect-error an array cannot be indexed
  await users.index('a', { fields: ['tags'] });
  // @ts-expect-error an index needs a field
  await users.index('a', { fields: [] });
  // @ts-expect-error the address is no number
  await byEmail.get([5]);
  // @ts-expect-error the address is never missing
  await byEmail.get([null]);
  // @ts-expect-error a lookup needs all fields
  await byCity.get(['London']);
  // @ts-expect-error the first field is the city
  await byCity.page({ prefix: [1843] });
  // @ts-expect-error utf8 cannot store a number
  await db.define<number, User>('users', ENCODINGS);
  // @ts-expect-error the values must be object, json or msgpack
  await db.define('users', { keyEncoding: 'utf8', valueEncoding: 'utf8' });
  const trees = await db.define<number, Tree>('trees', { ...ENCODINGS, keyEncoding: 'ordered' });
  await trees.index('grandparent', { fields: ['parent.parent.name'] });
  const untyped: DefinedCollection<string, unknown> = await db.define('any', ENCODINGS);
  await (await untyped.index('a', { fields: ['a.b', 'c'] })).get([1, 'x']);
  const found: User | undefined = (await byEmail.get(['ada@example.com']))?.value;
  const range = { gte: ['London', 1800], lt: endOf(['London']) } as const;
  return [found, byCity.get([null, 1843]), byCity.page({ prefix: ['London'] }), byCity.page(range)];
}

export async function onTransactions(db: Db<string, number>): Promise<unknown[]> {
  const users = await db.define<string, User>('users', ENCODINGS);
  const trees = await db.collection('forest').define<string, Tree>('trees', ENCODINGS);
  const byEmail = await users.index('email', { fields: ['email'], unique: true });
  const counters = db.collection('counters');
  db.begin().in(users);
  await db.batch([{ type: 'del', in: users, key: 'a' }]);
  const total: number = await users.transaction((txn) => {
    txn.in(trees).put('oak', { name: 'oak' });
    // @ts-expect-error the value is no tree
    txn.in(trees).put('oak', 5);
    txn.in(counters).add('left', 1);
    return (txn.in(counters).get('left') ?? 0) + (txn.in(byEmail).get(['a'])?.value.joined ?? 0);
  });
  const synchronous: (number | undefined)[] = [users.get('a')?.joined, byEmail.get(['a'])?.value.joined];
  const either: DefinedCollection<string, User> = users;
  return [total, synchronous, either, [...users.scan()]];
}

export async function onClients(client: ClusterClient, typed: TypedClient<string, number>): Promise<unknown[]> {
  const users = await client.define<string, User>('users', ENCODINGS);
  const later: Promise<User | undefined> = users.get('a');
  const either: DefinedCollection<string, User> = await typed.collection('a').define<string, User>('b', ENCODINGS);
  client.begin().in(users);
  return [later, either];
}
