/**
 * When a live list reads again and when it ends, in every form. test/conformance/lists.ts covers the common cases in
 * key order.
 */

import { describe, expect, it } from 'vitest';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { CHANGES_DIRECTORY } from '../../../src/engine/files/file-names.js';
import type { Db } from '../../../src/index.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { ENCODINGS, type Form, startClusterForm, startEmbedded, storedKey } from '../../conformance/forms.js';
import { intercept, refusal } from '../client/support/intercept.js';
import { newEnv } from '../embedded/fixture.js';
import { countReads, FORMS, isOpen, keysIn, nextOf, testOn, type Ticket } from './tickets.js';

const OPEN = { owner: 'bo', isOpen: true };
const DONE = { done: true, value: undefined };

describe.each(FORMS)('on %s', (_name, start) => {
  describe('a change', () => testChanges(start));
  describe('the order of an index', () => testOrder(start));
  describe('the end of a list', () => testEnds(start));
});

it('a list without a limit fails when more than 10,000 rows match', async () => {
  const form = await startEmbedded('one process');
  const run = async (): Promise<void> => {
    const rows = await form.db.define<number, { n: number }>('rows');
    const byN = await rows.index('n', { fields: ['n'] });
    await rows.batch(Array.from({ length: 10_000 }, (_, n) => ({ type: 'put', key: n, value: { n } })));
    const lists = [rows.live(), byN.live()];
    for (const list of lists) expect((await list.next()).value!.rows).toHaveLength(10_000);
    await rows.put(10_000, { n: 10_000 });
    for (const list of lists) await expect(list.next()).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    const limited = byN.live({ limit: 10_000 });
    expect((await limited.next()).value!.rows).toHaveLength(10_000);
    await limited.return();
  };
  await form.settled(run());
});

function testChanges(start: () => Promise<Form>): void {
  testOn(
    start,
    'causes no read beside 1,000 lists that it does not affect',
    async ({ form, tickets, byOwner, others }) => {
      const lists = Array.from({ length: 1000 }, (_, i) => {
        if (i % 4 === 0) return tickets.live({ gte: 't', filter: isOpen, limit: 2 });
        return byOwner.live({
          prefix: [i % 4 === 1 ? 'bo' : `user${i}`],
          filter: isOpen,
          limit: 2,
        });
      });
      await Promise.all(lists.map(nextOf));
      const waiting = lists.map((list) => list.next());
      await form.advance(1000);
      const reads = countReads();
      // These writes do not match, lie behind the full pages or outside all ranges, or delete a row that no list shows.
      await others.put('t1', { owner: 'bo' });
      await others.put('t3', OPEN);
      await others.put('a', { owner: 'cy', isOpen: true });
      await others.del('t4');
      await form.advance(2000);
      expect(reads()).toBe(0);
      await others.put('b', { owner: 'user2', isOpen: true });
      expect((await waiting[2])?.value?.rows).toMatchObject([{ key: 'b' }]);
      await form.advance(2000);
      expect(reads()).toBe(1);
    },
  );

  testOn(
    start,
    'shares a read with the rest of its batch, and waits for the consumer',
    async ({ form, byOwner, others }) => {
      const list = byOwner.live({ filter: isOpen });
      await list.next();
      const next = nextOf(list);
      await form.advance(1000);
      const reads = countReads();
      await others.batch(['t0', 't2', 't4', 't6'].map((key) => ({ type: 'del', key })));
      expect(await next).toBe('t8');
      for (const key of ['t1', 't3']) await others.put(key, OPEN);
      await form.advance(2000);
      expect(reads()).toBe(1);
      expect(await nextOf(list)).toBe('t1 t3 t8');
    },
  );

  testOn(
    start,
    'that arrives during a read is judged against the result of that read',
    async ({ form, tickets, others }) => {
      await tickets.batch(Array.from({ length: 3500 }, (_, i) => ({ type: 'put', key: `v${i}`, value: {} })));
      let deleting: Promise<void> | undefined;
      // The row is deleted as soon as the read has seen it enter, and the read then continues for several chunks.
      const filter = (ticket: Ticket, key: string): boolean => {
        if (key === 'v0' && isEntering) deleting ??= others.del('u');
        return isOpen(ticket);
      };
      let isEntering = false;
      const list = tickets.live({ gte: 'u', filter, limit: 2 });
      expect(await nextOf(list)).toBe('');
      await form.advance(1000);
      isEntering = true;
      await others.put('u', OPEN);
      expect([await nextOf(list), await nextOf(list)]).toEqual(['u', '']);
      await deleting;
    },
  );

  testOn(start, 'is not needed for an expiry, a clear or a rebuild', async ({ form, byOwner, others }) => {
    await others.put('t1', OPEN, { ttlMs: 3000 });
    const list = byOwner.live({ filter: isOpen, limit: 2 });
    expect([await nextOf(list), await nextOf(list)]).toEqual(['t0 t1', 't0 t2']);
    await others.rebuild();
    await form.advance(1000);
    // The rows are the same, but the rebuild has invalidated the cursor of the last state.
    const { cursor } = (await list.next()).value!;
    expect(keysIn(await byOwner.find({ filter: isOpen, cursor }))).toBe('t4 t6 t8');
    let next = nextOf(list);
    await others.put('t1', OPEN);
    expect(await next).toBe('t0 t1');
    next = nextOf(list);
    await others.put('t0', OPEN, { ttlMs: 3000 });
    expect(await next).toBe('t1 t2');
    await others.clear();
    expect(await nextOf(list)).toBe('');
  });

  testOn(start, 'arrives after a failover', async ({ form, tickets, byOwner }) => {
    const list = byOwner.live({ filter: isOpen, limit: 2 });
    await list.next();
    const next = nextOf(list);
    form.failOver();
    await form.advance(100);
    await tickets.put('t1', OPEN);
    expect(await next).toBe('t0 t1');
  });

  testOn(start, 'is compared with the stored rows, which the consumer cannot alter', async ({ byOwner, others }) => {
    const list = byOwner.live({ limit: 1 });
    const { rows } = (await list.next()).value!;
    Object.assign(rows[0]!.value, { isOpen: false });
    await others.put('t0', { owner: 'bo', isOpen: false });
    expect(await nextOf(list)).toBe('t0');
  });
}

function testOrder(start: () => Promise<Form>): void {
  testOn(start, 'is that of its bytes, in which an emoji follows U+FF5E', async ({ byOwner, others }) => {
    await others.put('a', { owner: '😀' });
    const list = byOwner.live({ gt: ['z'], limit: 1 });
    expect(await nextOf(list)).toBe('a');
    await others.put('b', { owner: '\uff5e' });
    expect(await nextOf(list)).toBe('b');
  });

  testOn(start, 'respects ignoreCase, each, sparse and dates under json', async ({ tickets, others }) => {
    const options = {
      fields: ['tags', 'due'],
      each: 'tags',
      ignoreCase: ['tags'],
      sparse: true,
    } as const;
    const byTag = await tickets.index('tags', options);
    const list = byTag.live({ prefix: ['BUG'], lt: ['bug', new Date(2000)] });
    expect(await nextOf(list)).toBe('');
    const next = nextOf(list);
    await others.put('a', { tags: ['bug'] });
    await others.put('b', { tags: ['bug'], due: new Date(3000) });
    await others.put('c', { tags: ['ui', 'Bug'], due: new Date(1000) });
    expect(await next).toBe('c');
  });
}

function testEnds(start: () => Promise<Form>): void {
  testOn(
    start,
    'comes only to the lists that a bad filter or a bad row affects',
    async ({ form, tickets, byOwner, others }) => {
      // Even an error that a read would retry must end the list if it comes from the filter.
      const error = await tickets.put('t0', OPEN, { ifAbsent: true }).catch((thrown: unknown) => thrown);
      Object.assign(error as object, { retryable: true });
      const filter = (_: Ticket, key: string): boolean => {
        if (key === 'u') throw error;
        return true;
      };
      const lists = [
        byOwner.live({ filter }),
        tickets.live(),
        byOwner.live({ filter, limit: 1 }),
        tickets.live({ limit: 1 }),
      ] as const;
      await Promise.all(lists.map(nextOf));
      await others.put('u', OPEN);
      await expect(lists[0].next()).rejects.toBe(error);
      await form.other.put(storedKey(['tickets', '\0r'], 'v'), 'no JSON');
      await expect(lists[1].next()).rejects.toMatchObject({ code: 'NOKV_ENCODING' });
      await others.del('t0');
      expect([await nextOf(lists[2]), await nextOf(lists[3])]).toEqual(['t1', 't1']);
    },
  );

  testOn(start, 'comes with the drop of its index', async ({ byOwner, others }) => {
    const list = byOwner.live();
    await list.next();
    await others.dropIndex('owner');
    await expect(list.next()).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    expect(await list.next()).toEqual(DONE);
    expect(() => byOwner.live({ limit: 0 })).toThrow(RangeError);
    expect(() => byOwner.live({ prefix: 'bo' as never })).toThrow(TypeError);
  });

  testOn(start, 'comes when its collection is defined again with other encodings', async ({ form, tickets }) => {
    const list = tickets.live({ prefix: 'n' });
    await list.next();
    await tickets.drop();
    const numbers = await form.db.define<string, number>('tickets', {
      ...ENCODINGS,
      valueEncoding: 'msgpack',
    });
    // These bytes are also the JSON text of 1.
    await numbers.put('n', 49);
    await expect(list.next()).rejects.toThrow('defined with other encodings');
  });

  testOn(start, 'comes with close, without an error', async ({ form, tickets, byOwner }) => {
    const lists = [tickets.live(), byOwner.live()];
    await Promise.all(lists.map(nextOf));
    const waiting = [...lists, byOwner.live()].map((list) => list.next());
    await form.db.close();
    expect((await Promise.all(waiting)).slice(0, 2)).toEqual([DONE, DONE]);
    expect(() => byOwner.live()).toThrow(expect.objectContaining({ code: 'NOKV_CLOSED' }) as Error);
  });
}

it('starts a new watch on a cluster after the loss of its position, and retries a failed read', async () => {
  const form = await startClusterForm({ stores: [1] });
  const run = async (): Promise<void> => {
    const rows = form.db.collection('rows', ENCODINGS);
    const list = rows.live();
    await list.next();
    const next = nextOf(list);
    let scans = 0;
    const undo = intercept((call, handle) => {
      if (call.kind === 'scan' && ++scans < 3) return refusal('NOKV_CHANGED');
      return call.kind === 'changes' ? refusal('NOKV_HISTORY_GONE') : handle();
    });
    await rows.put('a', 1);
    expect(await next).toBe('a');
    await rows.put('b', 1);
    undo();
    expect(await nextOf(list)).toBe('a b');
  };
  await form.settled(run());
});

describe.each(['one process', 'another member'] as const)('in %s', (name) => {
  it('a list sees an ingest', async () => {
    const form = await startEmbedded(name);
    const run = async (): Promise<void> => {
      const list = form.db.live(ENCODINGS);
      await list.next();
      const next = nextOf(list);
      const writer = new TableWriter(form.env, '/built');
      writer.put('a', '1');
      await (form.db as Db).ingest((await writer.finish()).map(({ file }) => file));
      expect(await next).toBe('a');
    };
    await form.settled(run());
  });

  it('a list makes the database keep no history', async () => {
    const form = await startEmbedded(name);
    const { fs } = form.env;
    const keptLogs = (): string[] =>
      fs.list('/db').includes(CHANGES_DIRECTORY)
        ? fs.list(`/db/${CHANGES_DIRECTORY}`).filter((file) => file.endsWith('.wal'))
        : [];
    const overwrite = async (): Promise<void> => {
      for (let i = 0; i < 3; i++) await form.other.put('a', 'b').then(() => (form.other as Db).flush());
      // The owner of a shared database always keeps a short history.
      await form.advance(200_000);
    };
    const run = async (): Promise<void> => {
      await form.db.live().next();
      await overwrite();
      expect(keptLogs()).toEqual([]);
      form.db.watch();
      await overwrite();
      expect(keptLogs()).not.toEqual([]);
    };
    await form.settled(run());
  });
});

it('a read-only database refuses live, but finds', async () => {
  const env = newEnv();
  await using writer = await openDb(env, '/db');
  await writer.put('a', '1');
  await using db = await openDb(env, '/db', { readOnly: true });
  expect(() => db.live()).toThrow(expect.objectContaining({ code: 'NOKV_READ_ONLY' }) as Error);
  expect((await db.find({ filter: () => true })).rows).toHaveLength(1);
});
