/**
 * The types of an application with schemas. Nothing runs this file. The type check reads it, and
 * package/defined-types.long.built.test.ts compiles it against the package, with declaration output. That test expects
 * the text after each directive in the compiler's message.
 */

import { type } from 'arktype';
import * as v from 'valibot';
import { z } from 'zod';
import {
  type Database,
  type Db,
  type DefinedCollection,
  DuplicateError,
  hasCode,
  type IndexedCollection,
  type NokvError,
  rowType,
  SchemaError,
  type Index,
  type IndexOptions,
} from '../../../src/index.js';
import type { ClusterClient, TypedClient } from '../../../src/library/client/index.js';

type Same<A, B> = 0 extends 1 & A ? false : [A, B] extends [B, A] ? true : false;
/** `typeOf(value).is<T>(true)` compiles only if the value has exactly the type `T`. */
declare function typeOf<A>(value: A): { is<B>(proof: Same<A, B>): void };

const User = z.object({ email: z.string(), role: z.enum(['admin', 'user']).default('user') });
const Ticket = z.object({
  author: z.string(),
  status: z.enum(['open', 'closed']).default('open'),
  tags: z.array(z.string()).default([]),
  createdAt: z.date(),
  closedAt: z.date().nullish(),
});
type User = z.output<typeof User>;
type Ticket = z.output<typeof Ticket>;
type Uuid = `${string}-${string}-${string}-${string}-${string}`;
type UserId = string & { readonly brand: 'UserId' };
const draft = { createdAt: new Date(0) };

export async function tracker(db: Database, id: string) {
  const users = await db.define('users', { schema: User });
  const tickets = await db.define('tickets', { schema: Ticket });
  const byEmail = await users.index('email', {
    fields: ['email'],
    unique: true,
    ignoreCase: ['email'],
  });
  const byTag = await tickets.index('tag', { fields: ['tags', 'createdAt'], each: 'tags' });
  const byClosed = await tickets.index('closed', { fields: ['closedAt'], sparse: true });

  typeOf(await tickets.modify(id, (ticket) => ({ ...ticket, status: 'closed' }))).is<Ticket | undefined>(true);
  await tickets.modify(id, async (ticket) => ({ ...ticket, status: 'closed', tags: [`${await users.count()}`] }), {
    ttlMs: 5,
  });
  typeOf(await byTag.count({ prefix: ['bug'] })).is<number>(true);
  await db.transaction(async (txn) => {
    const author = await txn.in(byEmail).get(['Ada@Example.com']);
    if (author) txn.in(tickets).put(id, { ...draft, author: author.key });
    txn.in(tickets).rollbackTo(txn.in(users).savepoint());
  });
  await db.batch([
    { type: 'put', in: tickets, key: id, value: { ...draft, author: 'a', status: 'open' } },
    { type: 'del', in: users, key: id },
  ]);
  await (
    await users.lock('a')
  ).transaction((txn) => {
    txn.in(tickets).put(id, { ...draft, author: 'a' });
  });
  const snapshot = await db.snapshot();
  for await (const { value } of byClosed.scan({ lt: [new Date(0)], limit: 5, snapshot })) {
    typeOf(value).is<Ticket>(true);
  }
  tickets satisfies DefinedCollection<string, Ticket>;
  byTag satisfies Index<string, Ticket, readonly [string, Date]>;
  return {
    users,
    byTag,
    page: byTag.page({ snapshot }),
    scan: byTag.scan(),
    view: db.begin().in(byTag),
    txn: users.begin(),
  };
}

export async function timing(db: Db, client: ClusterClient, typed: TypedClient<string, number>): Promise<void> {
  const local = await db.define('users', { schema: User });
  const byRole = await local.index('role', { fields: ['role'] });
  typeOf(db.begin().in(local).get('a')).is<User | undefined>(true);
  typeOf(db.view((txn) => [...txn.in(byRole).scan()].map((row) => row.value))).is<User[]>(true);
  await db.batch([{ type: 'put', in: local, key: 'a', value: { email: 'a' } }]);
  const remote = await client.define('users', { schema: User });
  typeOf(client.begin().in(remote).get('a')).is<Promise<User | undefined>>(true);
  await client.batch([{ type: 'put', in: remote, key: 'a', value: { email: 'a' } }]);
  const nested = await typed.collection('a').define('users', { schema: User });
  typeOf(typed.begin().in(nested).get('a')).is<Promise<User | undefined>>(true);
  [local, remote] satisfies DefinedCollection<string, User>[];
}

export async function otherSchemas(db: Db): Promise<void> {
  const first = await db.define('a', { schema: v.object({ n: v.optional(v.number(), 0) }) });
  const second = await db.define('b', { schema: type({ n: 'number = 0' }) });
  await Promise.all([first.put('a', {}), second.put('a', {})]);
  typeOf(first.get('a')).is<{ n: number } | undefined>(true);
  typeOf(second.get('a')).is<{ n: number } | undefined>(true);
  const parsed = z.string().transform(Number);
  const spans = await db.define('c', { schema: z.object({ from: parsed, to: parsed }) });
  await spans.modify('a', (span) => ({ ...span, to: `${span.from + 1}` }));
}

export async function keys(db: Db): Promise<void> {
  const keyOf = <K, V, I>(rows: DefinedCollection<K, V, 'sync', I>) => typeOf(rows.page().rows.map((row) => row.key));
  keyOf(await db.define('a')).is<string[]>(true);
  keyOf(await db.define<number, User>('a')).is<number[]>(true);
  keyOf(await db.define<number, User>('a', { schema: User })).is<number[]>(true);
  keyOf(await db.define<Uuid, typeof User>('a', { schema: User, keyEncoding: 'utf8' })).is<Uuid[]>(true);
  keyOf(await db.define<UserId, User>('a', { keyEncoding: 'utf8' })).is<UserId[]>(true);
  const numbered = await db.define<number, typeof User>('a', { schema: User });
  await numbered.put(1, { email: 'a' });
  typeOf(numbered.get(1)).is<User | undefined>(true);
  db.collection<UserId, Uuid>('a', { keyEncoding: 'utf8', valueEncoding: 'utf8' });
}

type Links<T> = Record<`${'a' | 'b' | 'c' | 'd'}${1 | 2 | 3 | 4 | 5}`, T | null>;
type Json = string | number | null | Json[] | { [name: string]: Json };
interface Person extends Links<Team> {
  name: string;
  extra: Json;
}
interface Team extends Links<Person> {
  sizes: number[];
}

export async function recursiveRows(db: Db): Promise<void> {
  const people = await db.define<string, Person>('people');
  const index = await people.index('a', {
    fields: ['a1.b2.name', 'c3.sizes', 'extra.a'],
    each: 'c3.sizes',
  });
  index.get(['Ada', 5, 'a']);
  // @ts-expect-error Type 'number' is not assignable to type 'string'
  index.get([5, 5, 'a']);
}

/** The compiler infers a nested generic call only once, for the first overload of `batch` that it tries. */
export async function nestedCalls(
  db: Db<string, User>,
  either: Database<string, User>,
  ids: string[],
  logged: <T>(value: T) => T,
): Promise<void> {
  await db.batch(
    ids.map((key) => ({ type: 'put', key, value: 5, valueEncoding: 'json' })),
    { durability: 'disk' },
  );
  const users = db.collection('users');
  await db.batch([{ type: 'put', in: users, key: 'a', value: logged({ email: 'a', role: 'admin' }) }]);
  await either.batch([{ type: 'put', key: 'a', value: logged({ email: 'a', role: 'admin' }) }], {
    durability: 'disk',
  });
}

export const takenBy = (error: unknown): string | number | undefined =>
  error instanceof DuplicateError && error.details.index.startsWith('email') ? error.details.existingKey : undefined;

export const refusedPaths = (error: unknown): string[] =>
  error instanceof SchemaError ? error.details.issues.map(({ path }) => path) : [];

export async function helpers(db: Db): Promise<void> {
  type Tickets = Awaited<ReturnType<typeof db.define<string, Ticket>>>;
  const declareIndex = (rows: Tickets, more: Omit<IndexOptions, 'fields'>) =>
    rows.index('a', { ...more, fields: ['author'] });
  const declared = await declareIndex(await db.define<string, Ticket>('a'), { unique: true });
  const byText = await db.define('b', { keyEncoding: 'utf8', schema: Ticket });
  typeOf(byText.page().rows[0]!.key).is<string>(true);
  void declared.get(['ada']);
}

const Booking = z.object({
  tenant: z.string(),
  id: z.number().default(7),
  room: z.string(),
  start: z.date(),
  code: z.string().optional(),
  guests: z.array(z.string()).default([]),
});
type Booking = z.output<typeof Booking>;

export async function declared(db: Db, client: ClusterClient, either: Database) {
  const bookings = await db.define('bookings', {
    schema: Booking,
    key: ['tenant', 'id'],
    indexes: {
      byRoom: ['tenant', 'room', 'start'],
      byCode: { fields: ['code'], unique: true, sparse: true },
      byGuest: { fields: ['guests'], each: 'guests' },
    },
  });
  const row = { tenant: 't', room: 'r', start: new Date(0) };
  typeOf(await bookings.insert(row, { ttlMs: 5 })).is<Booking>(true);
  typeOf(bookings.byRoom.get(['t', 'r', row.start])?.key).is<readonly [string, number] | undefined>(true);
  bookings.page({ prefix: ['t'] });
  await bookings.clear({ gte: ['a'], lt: ['t'] });
  bookings satisfies DefinedCollection<readonly [string, number], Booking>;
  bookings satisfies IndexedCollection<readonly [string, number], Booking, { byCode: readonly [string] }>;
  typeOf(db.begin().in(bookings).byGuest.get(['a'])?.value).is<Booking | undefined>(true);
  typeOf(await bookings.transaction((txn) => txn.byCode.get(['c'])?.value ?? txn.insert(row))).is<Booking>(true);
  await db.batch([{ type: 'del', in: bookings, key: ['t', 1] }]);
  const users = await either.define('users', { schema: User, key: 'email' });
  users satisfies DefinedCollection<string, User>;
  await users.transaction((txn) => {
    typeOf(txn.in(bookings).byCode.get(['c'])?.value).is<Booking | undefined>(true);
    txn.in(bookings).insert(row);
  });
  const notes = await client.define('notes', {
    schema: rowType<{ owner: { id: UserId }; text: string }>(),
    key: 'owner.id',
    indexes: { byText: ['text'] },
  });
  typeOf((await notes.byText.get(['a']))?.key).is<UserId | undefined>(true);
  await db.define<[string, number], Booking>('a', { key: ['tenant', 'id'], indexes: { byRoom: ['room'] } });
  const owned = await db.define('c', {
    schema: rowType<{ owner: string }>(),
    key: ['owner'],
    indexes: { byOwner: ['owner'] },
  });
  typeOf(await byOwner(owned)).is<{ owner: string } | undefined>(true);
  const untyped = await db.define('b', { key: ['a', 'b'], indexes: { byC: ['c.d'] } });
  untyped.byC.get([5]);
  untyped.get(['a', 5]);

  // @ts-expect-error Did you mean '"tenant"'?
  await db.define('a', { schema: Booking, key: ['tennant', 'id'] });
  // @ts-expect-error Type '"code"' is not assignable
  await db.define('a', { schema: Booking, key: 'code' });
  // @ts-expect-error Did you mean '"start"'?
  await db.define('a', { schema: Booking, indexes: { byStart: ['tenant', 'starts'] } });
  // @ts-expect-error IndexesWhoseNamesBeginWithBy
  await db.define('a', { schema: Booking, indexes: { room: ['room'] } });
  // @ts-expect-error 'uniqe' does not exist
  await db.define('a', { schema: Booking, indexes: { byCode: { fields: ['code'], uniqe: true } } });
  // @ts-expect-error ArrayFieldNamedInOptionEach
  await db.define('a', { schema: Booking, indexes: { byGuest: { fields: ['guests'] } } });
  // @ts-expect-error Type '[string]' is not assignable to type 'readonly [string, number]'
  bookings.page({ lte: ['t'] });
  // @ts-expect-error Property 'byRom' does not exist
  typeOf(bookings.byRom);
  // @ts-expect-error Type 'string' is not assignable to type 'number'
  bookings.get(['t', '1']);
  // @ts-expect-error Type 'null' is not assignable to type 'string'
  bookings.byCode.get([null]);
  // @ts-expect-error Property 'room' is missing
  await bookings.insert({ tenant: 't', start: row.start });
  return { bookings, users };
}

export async function byOwner<K, V extends { owner: string }>(rows: DefinedCollection<K, V>): Promise<V | undefined> {
  // @ts-expect-error Type '"name"' is not assignable
  await rows.index('name', { fields: ['name'] });
  const index = await rows.index('owner', { fields: ['owner'], sparse: true });
  return (await index.get(['ada']))?.value;
}

export function handlers(error: unknown, known: NokvError): unknown {
  if (hasCode(error, 'NOKV_INVALID')) return error.details['option'];
  if (hasCode(error, 'NOKV_BUSY') && error.outcome === 'none') return Number(error.details.backoffMs ?? 100);
  if (hasCode(error, 'NOKV_DUPLICATE')) return error.details.index.length;
  return hasCode(known, 'NOKV_BUSY') || hasCode(known, 'NOKV_DUPLICATE') ? known.outcome : known.message;
}

export async function scans(db: Db<string, number>, client: TypedClient<string, number>, either: Database) {
  const names = db.scan().filter(({ value }) => value > 1);
  typeOf([...names.map(({ key }) => key).take(3)]).is<string[]>(true);
  typeOf((await client.scan().toArray())[0]!.value).is<number>(true);
  const local = await db.define('a', { schema: User, indexes: { byRole: ['role'] } });
  typeOf(local.byRole.scan().toArray()[0]!.value).is<User>(true);
  const any = await either.define('a', { schema: User });
  typeOf((await any.scan().toArray())[0]!.value).is<User>(true);
}

export async function mistakes(db: Db, either: Database): Promise<unknown> {
  const tickets = await db.define('tickets', { schema: Ticket });
  const byTag = await tickets.index('tag', { fields: ['tags'], each: 'tags' });
  const byClosed = await tickets.index('closed', { fields: ['closedAt'], sparse: true });
  // @ts-expect-error Did you mean '"author"'?
  await tickets.index('a', { fields: ['autor'] });
  // @ts-expect-error ArrayFieldNamedInOptionEach
  await tickets.index('a', { fields: ['tags'] });
  // @ts-expect-error Type '"tags"' is not assignable to type '"author"
  await tickets.index('a', { fields: ['author'], each: 'tags' });
  // @ts-expect-error Type '"status"' is not assignable to type '"author"'
  await tickets.index('a', { fields: ['author'], ignoreCase: ['status'] });
  // @ts-expect-error 'string' is not assignable to parameter of type 'readonly [string]'
  byTag.get('bug');
  // @ts-expect-error Type 'string[]' is not assignable to type 'string'
  byTag.get([['bug']]);
  // @ts-expect-error Type 'null' is not assignable to type 'Date'
  byClosed.get([null]);
  // @ts-expect-error Property 'author' is missing
  db.begin().in(tickets).put('a', draft);
  // @ts-expect-error Property 'author' is missing
  await db.batch([{ type: 'put', in: tickets, key: 'a', value: draft }]);
  const undated = { author: 'a' };
  // @ts-expect-error Property 'createdAt' is missing
  await db.batch([{ type: 'put', in: tickets, key: 'a', value: undated }], { durability: 'disk' });
  await either.batch([
    { type: 'del', in: tickets, key: 'a' },
    // @ts-expect-error The types of 'value.author' are incompatible
    { type: 'put', in: tickets, key: 'b', value: { ...draft, author: 7 } },
  ]);
  // @ts-expect-error GiveBothKeyAndRowType
  await db.define<number>('a', { schema: Ticket });
  // @ts-expect-error Type 'void' is not assignable
  await tickets.modify('a', (ticket) => {
    ticket.status = 'closed';
  });
  // @ts-expect-error Type '"done"' is not assignable
  await tickets.modify('a', (ticket) => ({ ...ticket, status: 'done' }));
  // @ts-expect-error Type '"utf8"' is not assignable to type '"json" | "msgpack" | "object" | "ordered"
  await db.define<number, Ticket>('a', { keyEncoding: 'utf8' });
  // @ts-expect-error Type '"utf8"' is not assignable to type '"json" | "msgpack" | "object" | "ordered"
  await db.define<number, typeof Ticket>('a', { schema: Ticket, keyEncoding: 'utf8' });
  // @ts-expect-error StandardSchema
  await db.define('a', { schema: { email: z.string() } });
  // @ts-expect-error Property 'name' does not exist on type 'Promise<DefinedCollection<
  return db.define('a').name;
}
