/**
 * The data of an issue tracker: users, their sessions, and tickets with tags. It works on an embedded database and on a
 * cluster.
 */

import { randomUUID } from 'node:crypto';
import { type Database, DuplicateError, range } from 'nokv';
import { z } from 'zod';

const Id = z.uuid().default(() => randomUUID());
const User = z.object({ id: Id, name: z.string().min(1), email: z.email() });
const Session = z.object({ token: Id, user: z.uuid() });
const Draft = z.object({
  title: z.string().trim().min(1),
  tags: z.array(z.string()).max(20).default([]),
  createdAt: z.date().default(() => new Date()),
});
const Ticket = Draft.extend({
  id: Id,
  author: z.uuid(),
  status: z.enum(['open', 'closed']).default('open'),
  closedAt: z.date().optional(),
});

const NEWEST_OPEN = { where: { status: 'open' }, orderBy: 'createdAt', reverse: true, limit: 3 } as const;

/** A session ends after this time without a request. */
const SESSION_MS = 30 * 60_000;

export async function openTracker(db: Database) {
  const users = await db.define('users', {
    schema: User,
    key: 'id',
    indexes: { byEmail: { fields: ['email'], unique: true, ignoreCase: ['email'] } },
  });
  const sessions = await db.define('sessions', { schema: Session, key: 'token' });
  const tickets = await db.define('tickets', {
    schema: Ticket,
    key: 'id',
    indexes: {
      byStatus: ['status', 'createdAt'],
      byTag: { fields: ['tags'], each: 'tags' },
      // An open ticket has no `closedAt`, so it needs no entry in this index.
      byClosedAt: { fields: ['closedAt'], sparse: true },
    },
  });

  return {
    /** Resolves to false if the address is taken. */
    async signUp(user: z.input<typeof User>) {
      try {
        await users.insert(user);
        return true;
      } catch (error) {
        if (error instanceof DuplicateError && error.details.index === 'byEmail') return false;
        throw error;
      }
    },

    /** Starts a session and resolves to its token. A real application must check the user's credentials first. */
    async logIn(email: string) {
      const user = await users.byEmail.get([email]);
      if (user === undefined) throw new Error(`No user has the address ${email}`);
      return (await sessions.insert({ user: user.key }, { ttlMs: SESSION_MS })).token;
    },

    /**
     * Extends a session and resolves to its user. A session that has ended stays absent, and the result is undefined.
     */
    async userOf(token: string) {
      const session = await sessions.modify(token, (same) => same, { ttlMs: SESSION_MS });
      return session && users.get(session.user);
    },

    logOut: (token: string) => sessions.del(token),

    /** Stores a ticket, provided that its author exists, and resolves to its id. */
    file: (email: string, draft: z.input<typeof Draft>) =>
      db.transaction(async (txn) => {
        const author = await txn.in(users).byEmail.get([email]);
        if (author === undefined) throw new Error(`No user has the address ${email}`);
        return txn.in(tickets).insert({ ...draft, author: author.key }).id;
      }),

    addTag: (id: string, tag: string) =>
      tickets.modify(id, (ticket) => ({ ...ticket, tags: [...new Set([...ticket.tags, tag])] })),

    close: (id: string, closedAt = new Date()) =>
      tickets.modify(id, (ticket) => ({ ...ticket, status: 'closed', closedAt })),

    /** Returns a page of the open tickets, newest first. */
    listOpen: (cursor?: string) => tickets.find({ ...NEWEST_OPEN, cursor }),

    /** Yields the first of those pages, and then each new state of it. */
    followOpen: () => tickets.live(NEWEST_OPEN),

    /** Counts the tickets in one snapshot. */
    counts: () =>
      tickets.view(async (txn) => ({
        open: await txn.count({ where: { status: 'open' } }),
        closed: await txn.count({ where: { status: 'closed' } }),
        // A condition of `where` matches no element of an array, so this count names its index.
        bugs: await txn.byTag.count({ prefix: ['bug'] }),
      })),

    /**
     * Deletes the tickets that were closed before `cutoff`. Each page is a transaction, so a ticket that is reopened
     * meanwhile stays.
     */
    async purge(cutoff: Date) {
      for (let hasMore = true; hasMore;) {
        hasMore = await tickets.transaction(async (txn) => {
          const { rows, cursor } = await txn.find({ where: { closedAt: range({ lt: cutoff }) } });
          for (const { key } of rows) txn.del(key);
          return cursor !== undefined;
        });
      }
    },
  };
}
