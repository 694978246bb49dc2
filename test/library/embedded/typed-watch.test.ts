/** `watch` with encodings, and of collections. */

import assert from 'node:assert';
import { expect, it } from 'vitest';
import { openBytes, openTexts } from './fixture.js';

const TUPLES = { keyEncoding: 'ordered', valueEncoding: 'json' } as const;

it('gives a database and a collection their own changes, decoded, and resumes', async () => {
  await using db = await openTexts<number>();
  const visits = db.collection<[string, number], string>('visits', TUPLES);
  const [own, adas] = [db.watch(), visits.watch({ prefix: ['ada'] })];
  await visits.put(['adam', 1], 'other');
  await visits.put(['ada', 1], '/home');
  await db.put('total', 2);
  await visits.del(['ada', 1]);
  expect((await own.next()).value).toMatchObject({ type: 'put', key: 'total', value: 2 });
  const { value: first } = await adas.next();
  assert(first !== undefined);
  expect(first).toMatchObject({ type: 'put', key: ['ada', 1], value: '/home' });
  const resumed = visits.watch({ after: first.token });
  expect((await resumed.next()).value).toMatchObject({ type: 'del', key: ['ada', 1] });
  const waiting = resumed.next();
  await resumed.return();
  expect((await waiting).done).toBe(true);
});

it('reports which keys a range delete includes', async () => {
  await using db = await openBytes();
  const visits = db.collection<[string, number], string>('visits', TUPLES);
  const keys: [string, number][] = [
    ['ada', 1],
    ['ada', 2],
    ['adam', 1],
  ];
  const watch = visits.watch();
  await visits.clear({ prefix: ['ada'] });
  await visits.clear({ gt: ['ada', 1] });
  await visits.deleteRange(['ada', 1], ['ada', 2]);
  await db.clear({ keyEncoding: 'stored' });
  for (const expected of [keys.slice(0, 2), keys.slice(1), keys.slice(0, 1), keys]) {
    const { value: change } = await watch.next();
    assert(change?.type === 'deleteRange');
    expect(keys.filter((key) => change.includes(key))).toEqual(expected);
  }
});

it('gives the bounds of a range delete without the name of the collection', async () => {
  await using db = await openBytes();
  const files = db.collection('files');
  const watch = files.watch();
  await files.clear({ gte: Uint8Array.of(7) });
  expect((await watch.next()).value).toMatchObject({ start: Uint8Array.of(7), end: undefined });
});

it('ends at a change that cannot be decoded, with a token before it', async () => {
  await using db = await openBytes();
  const watch = db.watch({ valueEncoding: 'json' });
  await db.put('a', '1');
  await db.put('b', 'no JSON');
  await db.put('c', '3');
  const [first, second, third] = await Promise.allSettled([watch.next(), watch.next(), watch.next()]);
  expect(first).toMatchObject({ value: { value: { value: 1 } } });
  expect(second).toMatchObject({ reason: { code: 'NOKV_ENCODING' } });
  expect(third).toMatchObject({ value: { done: true } });
  const texts = db.watch({ after: watch.token, valueEncoding: 'utf8' });
  expect((await texts.next()).value).toMatchObject({ value: 'no JSON' });
});
