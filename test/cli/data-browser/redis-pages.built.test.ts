/** The data browser pages through large Redis values of every type. */

import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import type { RowDetail } from '../../../src/cli/data-browser/shared/messages.js';
import { NokvProcess } from '../../commands/support/nokv-process.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { BrowserClient, queryOf } from './browser-client.js';

const place = { path: [], redis: 0 };

async function start() {
  const workdir = join(temporaryDirectory(), 'data');
  const [port] = await freePorts(1);
  await new NokvProcess(['redis', '--workdir', workdir, '--addr', `127.0.0.1:${port}`, '--json']).line('"ready"');
  const redis = new Redis(port!, '127.0.0.1');
  onTestFinished(() => redis.disconnect());
  const ui = await BrowserClient.start(workdir);
  const read = async (key: string, from?: number) =>
    (await ui.call('row', { place, id: Buffer.from(key).toString('base64url'), from }))!;
  const pagesOf = async (key: string) => {
    const pages: RowDetail[] = [await read(key, 0)];
    for (let { part } = pages[0]!; part!.to < part!.total; { part } = pages.at(-1)!) {
      pages.push(await read(key, part!.to));
    }
    return pages;
  };
  return { redis, ui, read, pagesOf };
}

const elementsIn = (pages: RowDetail[]) => pages.flatMap(({ text }) => JSON.parse(text) as unknown[]);

it('shows each element of every type of collection on exactly one page', async () => {
  const { redis, read, pagesOf } = await start();
  const names = Array.from({ length: 750 }, (_, i) => `member ${i}`);
  const pipeline = redis
    .pipeline()
    .rpush('list', ...names)
    .sadd('set', ...names)
    .zadd('zset', ...names.flatMap((name, i) => [i, name]))
    .hset('hash', ...names.flatMap((name, i) => [name, i]))
    .sadd('small', 'one');
  for (const [i, name] of names.entries()) pipeline.xadd('stream', `${i + 1}-0`, 'name', name);
  await pipeline.exec();
  expect(elementsIn(await pagesOf('list'))).toEqual(names);
  expect(elementsIn(await pagesOf('set')).sort()).toEqual(names.toSorted());
  expect(elementsIn(await pagesOf('zset'))).toEqual(names.map((member, score) => ({ member, score })));
  expect(elementsIn(await pagesOf('stream'))).toEqual(
    names.map((name, i) => ({ id: `${i + 1}-0`, fields: ['name', name] })),
  );
  const fields = (await pagesOf('hash')).flatMap(({ text }) => Object.entries(JSON.parse(text) as object));
  expect(fields.sort()).toEqual(names.map((name, i) => [name, String(i)]).sort());
  expect((await read('list', 5000)).part).toEqual({ from: 650, to: 750, total: 750, step: 100 });
  expect(await read('small', 0)).not.toHaveProperty('part');
  // A request without a position gets the whole value, as long as that is small enough.
  expect(elementsIn([await read('list')])).toEqual(names);
});

it('shortens the pages of large elements, and pages through large strings', async () => {
  const { redis, ui, read, pagesOf } = await start();
  const elements = Array.from({ length: 12 }, (_, i) => String(i).padEnd(400_000, 'x'));
  const [text, bytes] = ['a€😀'.repeat(270_000) + 'é', Buffer.alloc(2_100_000, 0x80)];
  await redis.rpush('heavy', ...elements);
  await redis.rpush('huge', 'y'.repeat(3_000_000), 'after');
  await redis.set('text', `..${text}`);
  await redis.set('bytes', bytes);
  expect(elementsIn(await pagesOf('heavy'))).toEqual(elements);
  expect(await read('huge')).toMatchObject({
    notice: expect.stringContaining('only its start'),
    part: { to: 1, total: 2 },
  });
  expect((await read('huge', 1)).text).toBe('["after"]');
  expect((await pagesOf('text')).map((page) => page.text).join('') === `..${text}`).toBe(true);
  expect((await pagesOf('bytes')).map((page) => page.text).join('') === bytes.toString('hex')).toBe(true);
  const [listed] = (await ui.page(queryOf([], { place, prefix: 'heavy' }))).rows;
  expect(listed!.value).toMatchObject({ kind: 'array', text: expect.stringMatching(/^\["0x/) });
});
