/**
 * The data of an issue tracker: users, their sessions, and tickets with tags. It works on an embedded database and on a
 * cluster.
 */

import { randomUUID, type UUID } from 'node:crypto';
import { type Database, DuplicateError } from 'nokv';
import { z } from 'zod';

const User = z.object({ name: z.string().min(1), email: z.email() });
const Session = z.object({ user: z.string() });
const Draft = z.object({
  title: z.string().trim().min(1),
  tags: z.array(z.string()).max(20).default([]),
  createdAt: z.date().default(() => new Date()),
});
const Ticket = Draft.extend({
  author: z.string(),
  status: z.enum(['open', 'closed']).default('open'),
  closedAt: z.date().optional(),
});

const isOpen = (ticket: z.output<typeof Ticket>) => ticket.status === 'open';

/** A session ends after this time without a request. */
const SESSION_MS = 30 * 60_000;

export async function openTracker(db: Database) {
  const users = await db.define('users', { schema: User });
  const sessions = await db.define('sessions', { schema: Session });
  const tickets = await db.define<UUID, typeof Ticket>('tickets', { schema: Ticket });

  const byEmail = await users.index('email', {
    fields: ['email'],
    unique: true,
    ignoreCase: ['email'],
  });
  const byStatus = await tickets.index('status', { fields: ['status'] });
  const byTag = await tickets.index('tag', { fields: ['tags', 'createdAt'], each: 'tags' });
  // An open ticket has no `closedAt`, so this index leaves it out, and a purge cannot find it.
  const byClosedAt = await tickets.index('closedAt', { fields: ['closedAt'], sparse: true });

  return {
    /** Resolves to false if the address is taken. */
    async signUp(user: z.input<typeof User>) {
      try {
        await users.put(randomUUID(), user);
        return true;
      } catch (error) {
        if (error instanceof DuplicateError && error.details.index === 'email') return false;
        throw error;
      }
    },

    /** Starts a session and resolves to its token. A real application must check the user's credentials first. */
    async logIn(email: string) {
      const user = await byEmail.get([email]);
      if (user === undefined) throw new Error(`No user has the address ${email}`);
      const token = randomUUID();
      await sessions.put(token, { user: user.key }, { ttlMs: SESSION_MS });
      return token;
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
        const author = await txn.in(byEmail).get([email]);
        if (author === undefined) throw new Error(`No user has the address ${email}`);
        const id = randomUUID();
        txn.in(tickets).put(id, { ...draft, author: author.key });
        return id;
      }),

    addTag: (id: UUID, tag: string) =>
      tickets.modify(id, (ticket) => ({ ...ticket, tags: [...new Set([...ticket.tags, tag])] })),

    close: (id: UUID, closedAt = new Date()) =>
      tickets.modify(id, (ticket) => ({ ...ticket, status: 'closed', closedAt })),

    /** Returns a page of the open tickets with a tag, newest first. */
    openWithTag: (tag: string, cursor?: string) =>
      byTag.find({ prefix: [tag], filter: isOpen, reverse: true, limit: 3, cursor }),

    /** Yields the first of those pages, and then each new state of it. */
    followTag: (tag: string) => byTag.live({ prefix: [tag], filter: isOpen, reverse: true, limit: 3 }),

    /** Counts the tickets in one snapshot. */
    counts: () =>
      db.view(async (txn) => ({
        open: await txn.in(byStatus).count({ prefix: ['open'] }),
        closed: await txn.in(byStatus).count({ prefix: ['closed'] }),
        bugs: await txn.in(byTag).count({ prefix: ['bug'] }),
      })),

    /**
     * Deletes the tickets that were closed before `cutoff`. Each page is a transaction, so a ticket that is reopened
     * meanwhile stays.
     */
    async purge(cutoff: Date) {
      for (let hasMore = true; hasMore;) {
        hasMore = await db.transaction(async (txn) => {
          const { rows, cursor } = await txn.in(byClosedAt).page({ lt: [cutoff] });
          for (const { key } of rows) txn.in(tickets).del(key);
          return cursor !== undefined;
        });
      }
    },
  };
}
