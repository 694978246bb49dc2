/** The types of `find`, `live` and filtered counts. Only the type check reads this file. */

import type {
  Database,
  Db,
  DefinedCollection,
  FoundPage,
  Index,
  IndexQuery,
  LiveList,
  Query,
} from '../../../src/index.js';
import type { ClusterClient, TypedClient } from '../../../src/library/client/index.js';

interface Ticket {
  readonly status: string;
  readonly tags?: string[];
}
type Found = Promise<FoundPage<string, Ticket>>;
type Calls = [Found, Promise<number>, LiveList<string, Ticket>];

const OPEN: Query<string, Ticket> = { prefix: 't', filter: (ticket) => ticket.tags?.includes('a') };

/** One query serves all three calls, on every kind of handle. */
export const ofOneQuery = (
  db: Db<string, Ticket>,
  client: TypedClient<string, Ticket>,
  either: typeof db | typeof client,
  common: Database<string, Ticket>,
  defined: DefinedCollection<string, Ticket>,
  index: Index<string, Ticket, [string]>,
  query: IndexQuery<string, Ticket, [string]>,
): Calls[] => [
  [db.find(OPEN), db.count(OPEN), db.live(OPEN)],
  [client.find({ ...OPEN, staleMs: 100 }), client.count(OPEN), client.live(OPEN)],
  [either.find(OPEN), either.count(OPEN), either.live(OPEN)],
  [common.find(OPEN), common.count(OPEN), common.live({ ...OPEN, reverse: true, limit: 5 })],
  [defined.find(OPEN), defined.count(OPEN), defined.live(OPEN)],
  [index.find(query), index.count(query), index.live(query)],
  [defined.begin().in(index).find(query), defined.begin().in(index).count(query), db.live()],
];

/** The compiler infers the arguments of a filter. */
export const inferred = (
  db: Db<string, Ticket>,
  client: TypedClient<string, Ticket>,
  bytes: Db,
  byteClient: ClusterClient,
): unknown[] => [
  db.count({ filter: (ticket, key) => key.startsWith(ticket.status) }),
  client.count({ filter: (ticket, key) => key.startsWith(ticket.status) }),
  client.begin().find({ filter: (ticket) => ticket.status === '' }) satisfies Found,
  db.begin().find({ filter: (ticket) => ticket.status === '' }) satisfies Found,
  bytes.find({ valueEncoding: 'utf8', filter: (text, key) => text.includes(key.join()) }),
  bytes.count({ valueEncoding: 'utf8', filter: (text) => text.includes('a') }),
  bytes.count<'utf8'>({ keyEncoding: 'utf8', valueEncoding: 'json' }),
  byteClient.count({ filter: (value) => value.byteLength > 0 }),
  byteClient.find({ filter: (value) => value.byteLength > 0, asOf: 1 }),
  byteClient.live({ valueEncoding: 'utf8', filter: (text) => text.includes('a') }),
  // @ts-expect-error a filter must be synchronous
  db.find({ filter: async () => true }),
  // @ts-expect-error a ticket has no such field
  db.count({ filter: (ticket) => ticket.owner === '' }),
  // @ts-expect-error a transaction has no live lists
  db.begin().live,
];
