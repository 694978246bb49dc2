/** What `settle` and `close` of an embedded database do for the loops of its watches. */

import { Readable } from 'node:stream';
import { expect, vi } from 'vitest';
import { WATCH_BODY_MS, WATCH_DELIVERY_MS } from '../../../src/base/limits.js';
import { asDb, fill, guaranteeUnless, guaranteeWith, keysOf, type Rows, type Scene } from './guarantee.js';

/** Most tests hold the syncs to delay the start of a watch, so their writes must not wait for a sync. */
const guarantee = guaranteeWith({ open: { durability: 'os' }, unless: ['has no workdir'] });
const byDefault = guaranteeUnless('has no workdir');
const KEYS = keysOf(20);
/** The time that a call may need beside its wait for a loop. */
const SLACK_MS = 500;
const DROPPED = {
  code: 'NOKV_CLOSED',
  message: expect.stringMatching(/^Cannot continue the watch: .* before the loop received all changes/),
};

/** Starts a loop. `handled` gets each key after `body` has finished with it. */
function follow(rows: Rows, body: (key: string) => unknown = () => undefined) {
  const handled: string[] = [];
  const ended = (async () => {
    for await (const change of rows.watch()) {
      if (change.type !== 'put') continue;
      await body(change.key);
      handled.push(change.key);
    }
  })();
  return { handled, ended };
}

async function durationOf({ nowMs }: Scene, call: () => Promise<unknown>): Promise<number> {
  const startMs = nowMs();
  await call();
  return nowMs() - startMs;
}

for (const call of ['settle', 'close'] as const) {
  guarantee(`${call} waits for the start of a watch, and delays no write`, async (scene) => {
    const { db, rows, form, advance } = scene;
    const resume = form.holdSyncs();
    const { handled } = follow(rows);
    for (const key of KEYS) await rows.put(key, { n: 1 });
    void advance(300).then(resume);
    await asDb(db)[call]();
    expect(handled).toEqual(KEYS);
  });

  guarantee(`${call} lets a waiting loop write for each change`, async (scene) => {
    const { db, rows, plain, other, form, advance, join } = scene;
    const resume = form.holdSyncs();
    const { handled } = follow(rows, (key) => advance(20).then(() => plain.put(key, 1)));
    await fill(other.rows, KEYS);
    void advance(300).then(resume);
    await asDb(db)[call]();
    expect(handled).toEqual(KEYS);
    expect(await (db.isClosed ? await join() : scene).plain.count()).toBe(KEYS.length);
  });

  guarantee(`${call} does not wait for writes that follow it`, async (scene) => {
    const { db, rows, advance } = scene;
    let isFeeding = true;
    const { ended } = follow(rows, async (key) => {
      await advance(10);
      if (isFeeding) await rows.put(key, { n: 2 }).catch(() => undefined);
    });
    await fill(rows, 'abc');
    expect(await durationOf(scene, () => asDb(db)[call]())).toBeLessThan(SLACK_MS);
    isFeeding = false;
    await db.close();
    await ended;
  });

  guarantee(`${call} gives up on a loop that hangs`, async (scene) => {
    const { db, rows, form, advance } = scene;
    const resume = form.holdSyncs();
    follow(rows, () => new Promise(() => undefined));
    await fill(rows, KEYS);
    void advance(10).then(resume);
    expect(await durationOf(scene, () => asDb(db)[call]())).toBeLessThan(WATCH_BODY_MS + SLACK_MS);
  });

  guarantee(`${call} gives up on a loop that is slow`, async (scene) => {
    const { db, rows, form, advance } = scene;
    const resume = form.holdSyncs();
    const { handled, ended } = follow(rows, () => advance(WATCH_BODY_MS / 2));
    const failed = expect(ended).rejects.toMatchObject(DROPPED);
    await fill(rows, keysOf(40));
    void advance(10).then(resume);
    const waitedMs = await durationOf(scene, () => asDb(db)[call]());
    expect(waitedMs).toBeLessThan(WATCH_DELIVERY_MS + SLACK_MS);
    expect(handled.length).toBeGreaterThanOrEqual(9);
    await db.close();
    await failed;
  });
}

guarantee('close waits for a loop that is busy with an earlier change', async (scene) => {
  const { db, rows, advance } = scene;
  const { handled } = follow(rows, () => advance(100));
  await fill(rows, KEYS);
  await advance(350);
  await db.close();
  expect(handled).toEqual(KEYS);
});

guarantee('a loop may itself write, settle and close', async (scene) => {
  const { db, rows, plain } = scene;
  const settleMs: number[] = [];
  const { handled, ended } = follow(rows, async (key) => {
    await plain.put(key, 1);
    settleMs.push(await durationOf(scene, () => asDb(db).settle()));
    if (key === KEYS[9]) await db.close();
  });
  await fill(rows, KEYS);
  await expect(ended).rejects.toMatchObject(DROPPED);
  expect(handled).toEqual(KEYS.slice(0, 10));
  expect(Math.max(...settleMs)).toBeLessThan(SLACK_MS);
});

guarantee('close refuses writes at once if no loop lacks a change', async (scene) => {
  const { db, rows } = scene;
  const unread = rows.watch();
  const { ended } = follow(rows);
  await fill(rows, 'a');
  await asDb(db).settle();
  const closing = db.close();
  await expect(rows.put('b', { n: 1 })).rejects.toMatchObject({ code: 'NOKV_CLOSED' });
  await Promise.all([closing, ended]);
  await expect(unread.next()).rejects.toMatchObject(DROPPED);
  expect(await unread.next()).toMatchObject({ done: true });
});

guarantee('close reports no loss to a loop whose range has not changed', async ({ db, plain, other }) => {
  const { handled, ended } = follow(plain as unknown as Rows);
  await fill(other.rows, KEYS);
  await Promise.all([db.close(), ended]);
  expect(handled).toEqual([]);
});

byDefault('close delivers the writes that still wait for their sync', async ({ db, rows, form, advance }) => {
  const { handled, ended } = follow(rows, () => advance(20));
  await fill(rows, 'a');
  await advance(300);
  const resume = form.holdSyncs();
  const written = fill(rows, 'bcd');
  await advance(50);
  void advance(100).then(resume);
  await Promise.all([db.close(), written, ended]);
  expect(handled).toEqual(['a', 'b', 'c', 'd']);
});

const UNAWAITED: Record<string, (rows: Rows) => Promise<unknown>> = {
  puts: (rows) => Promise.all(['b', 'c'].map((key) => rows.put(key, { n: 1 }))),
  'puts behind a clear': (rows) => Promise.all([rows.clear(), rows.put('b', { n: 1 }), rows.put('c', { n: 1 })]),
};
for (const [name, write] of Object.entries(UNAWAITED)) {
  byDefault(`close delivers the ${name} of its own turn`, async ({ db, rows, advance }) => {
    const { handled, ended } = follow(rows, () => advance(20));
    await fill(rows, 'a');
    await advance(300);
    await Promise.all([write(rows), db.close(), ended]);
    expect(handled).toEqual(['a', 'b', 'c']);
  });
}

byDefault('close delivers a commit of its own turn', async ({ db, rows, advance }) => {
  const { handled, ended } = follow(rows);
  await fill(rows, 'a');
  await advance(300);
  const txn = db.begin();
  txn.in(rows).put('b', { n: 1 });
  await Promise.all([txn.commit(), db.close(), ended]);
  expect(handled).toEqual(['a', 'b']);
});

guarantee('close lets a loop finish its last change', async ({ db, rows, plain, advance }) => {
  const { handled, ended } = follow(rows, (key) => advance(500).then(() => plain.put(key, 1)));
  await fill(rows, 'a');
  await advance(300);
  await Promise.all([db.close(), ended]);
  expect(handled).toEqual(['a']);
});

guarantee('close serves a stream and a loop around next', async ({ db, rows, form, advance }) => {
  const resume = form.holdSyncs();
  const [streamed, taken] = [rows.watch(), rows.watch()];
  const counts = { streamed: 0, taken: 0 };
  Readable.from(streamed).on('data', () => counts.streamed++);
  void (async () => {
    for (; (await taken.next()).done !== true; counts.taken++) await advance(10);
  })();
  await fill(rows, KEYS);
  void advance(300).then(resume);
  await db.close();
  expect(counts.streamed).toBe(KEYS.length);
  expect(counts.taken).toBeGreaterThanOrEqual(KEYS.length - 1);
});

guarantee('close gives up on a loop that blocks the thread', async ({ db, rows, form, advance }) => {
  const resume = form.holdSyncs();
  const { clock } = asDb(db).parts.env;
  const monotonicMs = clock.monotonicMs.bind(clock);
  let blockedMs = 0;
  const spy = vi.spyOn(clock, 'monotonicMs').mockImplementation(() => monotonicMs() + blockedMs);
  const { handled, ended } = follow(rows, () => (blockedMs += WATCH_DELIVERY_MS / 4));
  const failed = expect(ended).rejects.toMatchObject(DROPPED);
  await fill(rows, KEYS);
  void advance(10).then(resume);
  await db.close();
  spy.mockRestore();
  expect(handled.length).toBeLessThan(8);
  await failed;
});
