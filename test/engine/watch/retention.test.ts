/** The retention settings of the change history belong to the workdir. */

import { describe, expect, it } from 'vitest';
import type { OpenOptions } from '../../../src/engine/options.js';
import { WORKDIR } from '../db-fixture.js';
import { openWatched, reopened, take, type Watched } from './watch-fixture.js';

const HOUR_MS = 3_600_000;
const WEEK = { changeHistoryMs: 168 * HOUR_MS };
const FILE = `${WORKDIR}/changes/retention.json`;
const GONE = { code: 'NOKV_HISTORY_GONE' };

/** An application that has one change left to read after its token. */
async function application(options: OpenOptions): Promise<Watched & { token: string }> {
  const { db, env } = await openWatched(options);
  const watch = db.watch();
  await db.put('first', '1');
  await db.put('second', '2');
  const token = (await watch.next()).value?.token as string;
  await watch.return();
  await db.flush();
  return { db, env, token };
}

/** Two hours later, another process writes a row. */
async function visit(before: Watched, options: OpenOptions = {}): Promise<Watched> {
  await before.db.close();
  before.env.clock.advance(2 * HOUR_MS);
  const visitor = await reopened(before, options);
  await visitor.db.put('flag', 'on');
  await visitor.db.flush();
  return visitor;
}

describe('retention settings', () => {
  it('persist across an open with default options', async () => {
    const app = await application(WEEK);
    const { db } = await reopened(await visit(app), WEEK);
    expect(await take(db.watch({ after: app.token }), 2)).toEqual(['second=2', 'flag=on']);
    await db.close();
  });

  it('are stored before the first watch, and can be changed individually', async () => {
    const first = await openWatched({ ...WEEK, changeHistoryBytes: 2 ** 34 });
    const second = await reopened(first, { changeHistoryMs: 5 });
    const { db } = await reopened(await reopened(second, {}), { readOnly: true });
    expect(db.options).toMatchObject({ changeHistoryMs: 5, changeHistoryBytes: 2 ** 34 });
    await db.close();
  });

  it.each([
    ['an open lowers them', WEEK, { changeHistoryMs: HOUR_MS }],
    ['the application uses the defaults', {}, {}],
  ])('let history expire when %s', async (_name, own, visitors) => {
    const app = await application(own);
    const { db } = await visit(app, visitors);
    await expect(db.watch({ after: app.token }).next()).rejects.toMatchObject(GONE);
    await db.close();
  });

  it('are not guessed for history that an older build left', async () => {
    const app = await application(WEEK);
    await app.db.close();
    app.env.fs.remove(FILE);
    const visitor = await visit(await visit(app));
    expect(app.env.fs.stat(FILE)).toBeUndefined();
    const { db } = await reopened(visitor, WEEK);
    expect(await take(db.watch({ after: app.token }), 1)).toEqual(['second=2']);
    await db.close();
  });

  it('are taken from the first process that watches such history', async () => {
    const app = await application({});
    await app.db.close();
    app.env.fs.remove(FILE);
    const upgraded = await reopened(app, {});
    await upgraded.db.watch().return();
    const { db } = await visit(upgraded);
    await expect(db.watch({ after: app.token }).next()).rejects.toMatchObject(GONE);
    await db.close();
  });
});

describe('an idle watch whose last segment has expired', () => {
  it.each(['stays open', 'is resumed'])('delivers a large batch if it %s', async (how) => {
    const { db, env } = await openWatched({});
    let watch = db.watch();
    await db.put('first', '1');
    await take(watch, 1);
    await db.flush();
    await env.clock.run(2 * HOUR_MS);
    expect(db.parts.core.history.bytes).toBe(0);
    if (how === 'is resumed') watch = db.watch({ after: watch.token });
    await db.batch(Array.from({ length: 1100 }, (_, i) => ({ type: 'put', key: `k${i}`, value: '' })));
    expect(await take(watch, 2)).toEqual(['k0=', 'k1=']);
    await db.close();
  });
});
