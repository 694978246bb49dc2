/** A program that uses the database types. installed.long.built.test.ts compiles it, but never runs it. */
export const TYPED_PROGRAM = `
import type { BatchInput, Collection, Codec, Db, DbIterator, OrderedKey, Row, Scan, ScanOptions, Transaction } from 'nokv';
import { attach, open, startMetricsServer } from 'nokv';
import { type ClusterClient, connect, type Database } from 'nokv/client';

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
const same = <A, B>(_: Same<A, B>): void => undefined;

interface Session { readonly user: string; readonly at: number }
declare const session: Session;

// Bytes, as ever.
interface Named extends Db { readonly label: string }
interface Strict extends Db { get(key: string): Uint8Array | undefined }
class Store {
  constructor(readonly db: Db) {}
  read(key: string): Uint8Array | undefined { return this.db.get(key); }
  list(options: ScanOptions): Row[] { return this.db.scan(options).take(5); }
  write(batch: BatchInput[]): Promise<void> { return this.db.batch(batch, { durability: 'disk' }); }
}
export async function bytes(named: Named, strict: Strict): Promise<void> {
  const db: Db = await open('data', { cacheBytes: 1e6 });
  const scan: Scan = db.scan({ prefix: 'a' });
  const iterator: DbIterator = db.iterator();
  const value = db.get('a');
  same<typeof value, Uint8Array | undefined>(true);
  same<ReturnType<Db['get']>, Uint8Array | undefined>(true);
  await db.put('a', new Uint8Array(1), { ifValue: 'b', ttlMs: 5 });
  await db.put('a', 'b', { ifValue: value });
  await db.batch([{ type: 'del', key: 'a', ifValue: value }]);
  await db.transaction((txn: Transaction) => txn.put('a', 'b'));
  void [new Store(named), new Store(strict), scan.next()?.key, iterator.seek('a')];
  // @ts-expect-error a number is no key
  db.get(5);
  // @ts-expect-error an object is no value
  await db.put('a', session);
}

// Encodings of a call.
export function calls(db: Db): void {
  const json = db.get('a', { valueEncoding: 'json' });
  same<typeof json, unknown>(true);
  const text = db.get(['a', 1], { keyEncoding: 'ordered', valueEncoding: 'utf8' });
  same<typeof text, string | undefined>(true);
  const row = db.scan({ keyEncoding: 'ordered', valueEncoding: 'utf8', prefix: ['a'] }).next();
  same<typeof row, Row<OrderedKey, string> | undefined>(true);
  const codec: Codec<Session> = { encode: JSON.stringify, decode: (bytes) => JSON.parse(String(bytes)) as Session };
  const own = db.get('a', { valueEncoding: codec });
  same<typeof own, Session | undefined>(true);
  void db.put('a', session, { valueEncoding: codec });
  // @ts-expect-error no key of bytes
  db.get(['a', 1], { valueEncoding: 'json' });
}

// A database with types, and collections.
export async function typed(): Promise<void> {
  const db = await open<string, Session>('data', { keyEncoding: 'utf8', valueEncoding: 'json' });
  same<typeof db, Db<string, Session>>(true);
  const one = db.get('a');
  same<typeof one, Session | undefined>(true);
  await db.put('a', session, { ifValue: session });
  for (const { key, value } of db.scan({ gte: 'a' })) same<typeof key | typeof value, string | Session>(true);
  const raw = await open('data', { valueEncoding: 'utf8' });
  same<typeof raw, Db<Uint8Array, string>>(true);
  const visits = db.collection<[string, number], Date>('visits', { keyEncoding: 'ordered', valueEncoding: 'msgpack' });
  same<typeof visits, Collection<[string, number], Date>>(true);
  visits.scan({ prefix: ['ada'] });
  const inner = db.collection('inner');
  same<typeof inner, Collection<string, Session>>(true);
  await db.batch([
    { type: 'put', key: 'a', value: session, ttlMs: 5 },
    { type: 'put', in: visits, key: ['ada', 1], value: new Date() },
    { type: 'del', in: inner, key: 'a' },
    { type: 'deleteRange', start: 'b', end: 'c' },
  ]);
  const many: BatchInput<string, Session>[] = [{ type: 'del', key: 'a' }];
  many.push({ type: 'put', in: visits, key: ['ada', 1], value: new Date() });
  await db.batch(many);
  await db.batch([1, 2].map((n) => ({ type: 'put', in: visits, key: ['ada', n], value: new Date() }) as const));
  await db.transaction((txn) => {
    const when = txn.in(visits).get(['ada', 1]);
    same<typeof when, Date | undefined>(true);
    txn.put('a', session);
  });
  for await (const change of visits.watch({ prefix: ['ada'] })) {
    if (change.type === 'put') same<typeof change.value, Date>(true);
    if (change.type === 'deleteRange') change.includes(['ada', 1]);
  }
  await startMetricsServer(db);
  const encodings = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
  const read = attach<string, Session>(db.handle, encodings).collection('inner').get('a');
  same<typeof read, Session | undefined>(true);
  const cluster = await connect<string, Session>('node:1', encodings);
  const far = await cluster.view((txn) => txn.in(cluster.collection('a', { valueEncoding: 'utf8' })).get('a'));
  same<typeof far, string | undefined>(true);
  const plain = await connect('node:1', { timeoutMs: 5 });
  same<typeof plain, ClusterClient>(true);
  const text = await plain.get('a', { valueEncoding: 'utf8' });
  same<typeof text, string | undefined>(true);
  const shapes: [Database<string, Session>[], Database[]] = [[db, cluster], [await open('bytes'), plain]];
  void shapes;
  // @ts-expect-error the key is a string
  db.get(new Uint8Array(1));
  // @ts-expect-error half a session
  await db.put('a', { user: 'ada' });
  // @ts-expect-error a tuple begins with a string
  visits.scan({ prefix: [1] });
  // @ts-expect-error a number is no text
  await open<number, string>('data', { keyEncoding: 'utf8', valueEncoding: 'utf8' });
  // @ts-expect-error keys would be bytes
  await open<string, string>('data', { valueEncoding: 'utf8' });
  // @ts-expect-error of its collection
  await db.batch([{ type: 'put', in: visits, key: ['ada', 1], value: session }]);
}

// Code for any types.
export class Cache<K, V> {
  constructor(readonly db: Db<K, V>, readonly part: Collection<K, V>) {}
  async get(key: K, make: () => V): Promise<V> {
    const found = this.db.get(key) ?? this.part.get(key);
    if (found !== undefined) return found;
    const value = make();
    await this.db.put(key, value);
    await this.db.transaction((txn) => txn.in(this.part).put(key, value));
    return value;
  }
}
export const caches = (db: Db, texts: Db<string, Session>): unknown[] => [
  new Cache(db, db.collection('a')),
  new Cache(texts, texts.collection('a')),
];
`;
