/** What the server of the data browser reads from a workdir, and whom it answers. */

import { readdirSync, renameSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Anchor, DownloadEvent, Query, RowsEvent } from '../../../src/cli/data-browser/shared/messages.js';
import { open, type OpenOptions } from '../../../src/index.js';
import { nokv, outputOf } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { BrowserClient, FIRST, queryOf } from './browser-client.js';

async function start(options: OpenOptions = {}) {
  const workdir = join(temporaryDirectory(), 'data');
  const db = await open(workdir, options);
  onTestFinished(() => db.close());
  return { db, workdir, ui: await BrowserClient.start(workdir) };
}

async function withOrders(count: number) {
  const started = await start();
  const orders = await started.db.define<number, Record<string, unknown>>('orders');
  await orders.index('byRest', { fields: ['rest'] });
  await orders.index('byTag', { fields: ['tags'], each: 'tags' });
  const rows = Array.from({ length: count }, (_, key) => ({
    key,
    value: { rest: key % 3, tags: ['a', `t${key % 2}`] },
  }));
  await orders.batch(rows.map((row) => ({ type: 'put', ...row })));
  return { ...started, orders, keys: rows.map(({ key }) => key) };
}

/** Follows the pages to one end, and returns their keys in the order of the query. */
async function allKeys(ui: BrowserClient, query: Query, from: 'first' | 'last'): Promise<number[]> {
  let keys: number[] = [];
  for (let anchor: Anchor | undefined = { kind: from, at: '' }; anchor !== undefined;) {
    const { rows, end } = await ui.page(query, anchor, 7);
    expect(end!.hasBehind).toBe(keys.length > 0);
    const own = rows.map(({ key }) => Number(key));
    keys = from === 'first' ? [...keys, ...own] : [...own, ...keys];
    const next: Anchor =
      from === 'first'
        ? { kind: 'after', at: rows.at(-1)?.position ?? '' }
        : { kind: 'before', at: rows[0]?.position ?? '' };
    anchor = end!.hasMore ? next : undefined;
  }
  return keys;
}

describe('pages', () => {
  it('cover the rows in both directions, in every order and with filters', async () => {
    const { ui, keys } = await withOrders(42);
    const rest = (n: number) => keys.filter((key) => key % 3 === n);
    const tag = (n: number) => keys.filter((key) => key % 2 === n);
    const cases: [Partial<Query>, number[]][] = [
      [{}, keys],
      [{ where: ['rest=1'] }, rest(1)],
      [{ index: 'byRest' }, [0, 1, 2].flatMap(rest)],
      [{ index: 'byRest', values: ['2'], text: 'T1' }, rest(2).filter((key) => key % 2 === 1)],
      [{ index: 'byTag' }, [...keys, ...tag(0), ...tag(1)]],
    ];
    for (const [more, expected] of cases) {
      for (const from of ['first', 'last'] as const) {
        expect(await allKeys(ui, queryOf(['orders'], more), from)).toEqual(expected);
        expect(await allKeys(ui, queryOf(['orders'], { ...more, isDescending: true }), from)).toEqual(
          expected.toReversed(),
        );
      }
    }
  });

  it('begin at a key, and know whether rows precede it', async () => {
    const { ui } = await withOrders(10);
    const at = async (key: string, isDescending: boolean) => {
      const { rows, end } = await ui.page(queryOf(['orders'], { isDescending }), { kind: 'key', at: key }, 2);
      return [rows.map((row) => row.key).join(), end!.hasBehind];
    };
    expect(await at('0', false)).toEqual(['0,1', false]);
    expect(await at('4.5', false)).toEqual(['5,6', true]);
    expect(await at('4', true)).toEqual(['4,3', true]);
    expect(await at('99', false)).toEqual(['', true]);
  });

  it('keep their positions across a rebuild of the index', async () => {
    const { ui, orders } = await withOrders(9);
    const query = queryOf(['orders'], { index: 'byRest' });
    const { position } = (await ui.page(query, FIRST, 2)).rows[1]!;
    await orders.rebuild();
    expect((await ui.page(query, { kind: 'after', at: position }, 2)).rows.map(({ key }) => key)).toEqual(['6', '1']);
  });

  it('leave the collections out of the other rows, with any prefix', async () => {
    const { ui, db } = await withOrders(3);
    await db.put('a\\b', 'text');
    await db.put(Uint8Array.of(0xff, 1), Uint8Array.of(0, 1));
    const shown = async (prefix?: string) =>
      (await ui.page(queryOf([], { prefix }))).rows.map(({ key, value }) => [key, value?.text]);
    expect(await shown()).toEqual([
      ['a\\\\b', 'text'],
      ['\\xff\\x01', '00 01'],
    ]);
    expect(await shown('\\xff')).toEqual([['\\xff\\x01', '00 01']]);
  });

  it('guess the encodings of rows without a record, and show the other rows as they are stored', async () => {
    const { ui, db } = await start();
    const json = db.collection('json', { keyEncoding: 'bytes', valueEncoding: 'bytes' });
    for (const key of 'abc') await json.put(key, '{"id": 12345678901234567890}');
    await json.put('d', '{broken');
    await db
      .collection('packed')
      .put(['a', 1], { at: new Date(0) }, { keyEncoding: 'ordered', valueEncoding: 'msgpack' });
    const { info, rows } = await ui.page(queryOf(['json']));
    expect(info).toMatchObject({ keyEncoding: 'bytes', valueEncoding: 'json' });
    expect(rows[0]!.fields).toEqual([['id', { kind: 'number', text: '12345678901234567890' }]]);
    expect(rows[3]!.value).toEqual({ kind: 'notice', text: '{broken' });
    expect(await ui.page(queryOf(['json'], { text: 'BROKEN' }))).toMatchObject({
      rows: [{ key: 'd' }],
      undecodable: 1,
    });
    expect((await ui.page(queryOf(['packed']))).rows).toMatchObject([
      { key: '["a",1]', fields: [['at', { kind: 'date' }]] },
    ]);
  });

  it('find a JSON integer by all its digits', async () => {
    const { ui, db } = await start();
    for (const last of '89') {
      await db.put(last, `{"id":123456789012345678${last},"text":"1234567890123456","f":1.2345678901234567}`);
    }
    for (const filter of [
      { where: ['id=1234567890123456789', 'text="1234567890123456"', 'f>1'] },
      { text: '34567890123456789' },
    ]) {
      expect((await ui.page(queryOf([], filter))).rows.map(({ key }) => key)).toEqual(['9']);
    }
  });

  it('find values as the table shows them, or refuse the condition', async () => {
    const { ui, db } = await start();
    await (await db.define('rows')).put('k', { big: 5n, at: new Date(1.7e12) });
    const [row] = (await ui.page(queryOf(['rows']))).rows;
    const where = row!.fields!.map(([name, { text }]) => `${name}=${text}`);
    expect((await ui.page(queryOf(['rows'], { where }))).rows).toEqual([row]);
    await db.put('n', '500');
    await expect(ui.page(queryOf([], { where: ['.>100'] }))).rejects.toThrow('read as bytes');
  });

  it('read large rows of an index a few at a time', async () => {
    const { ui, orders } = await withOrders(0);
    for (let key = 0; key < 12; key++) await orders.put(key, { rest: 0, text: 'x'.repeat(600_000) });
    const request = { query: queryOf(['orders'], { index: 'byRest' }), anchor: FIRST, limit: 50 };
    const sizes: number[] = [];
    for await (const { rows } of ui.lines<RowsEvent>('rows', request)) if (rows?.length) sizes.push(rows.length);
    expect(sizes).toEqual([4, 2, 2, 2, 2]);
  });

  it('limit wide rows and large values', async () => {
    const { ui, db } = await start();
    const rows = await db.define('rows');
    await rows.put('large', { text: 'x'.repeat(3_000_000) });
    await rows.put('wide', Object.fromEntries(Array.from({ length: 5000 }, (_, i) => [`f${i}`, 'y'.repeat(300)])));
    const page = await ui.page(queryOf(['rows']));
    expect(JSON.stringify(page).length).toBeLessThan(20_000);
    expect(page.rows).toMatchObject([{ value: { kind: 'notice' } }, { isWide: true }]);
    const { row } = await ui.row(queryOf(['rows']), 'large');
    expect(row.text.length).toBeLessThan(40_000);
    expect(row.refusal?.message).toContain('larger than 2.0 MiB');
  });

  it('deliver the first match before the search ends, and stop when the page cancels', async () => {
    const { ui } = await withOrders(20_000);
    const cancel = new AbortController();
    const query = queryOf(['orders'], { text: '17', where: ['rest!=0', 'rest!=1'] });
    let first: RowsEvent | undefined;
    for await (const event of ui.lines<RowsEvent>('rows', { query, anchor: FIRST, limit: 50 }, cancel.signal)) {
      if ((first = event).rows?.length) break;
    }
    cancel.abort();
    expect(first).toMatchObject({
      rows: [{ key: '17' }, { key: '170' }, {}, {}, {}],
      progress: { rows: 256 },
    });
    expect(await ui.call('count', { query })).toEqual({ rows: 20_000, isExact: true });
  });
});

describe('a workdir', () => {
  it('is read without a lock, across restarts of its writer and a replacement', async () => {
    const { db, workdir, ui } = await start();
    const keys = async () => (await ui.page(queryOf([]))).rows.map(({ key }) => key).join();
    await db.put('a', '1');
    await db.close();
    const files = readdirSync(workdir);
    expect(await keys()).toBe('a');
    expect(readdirSync(workdir)).toEqual(files);
    const again = await open(workdir);
    await again.put('b', '2');
    await again.flush();
    expect(await keys()).toBe('a,b');
    await again.close();
    renameSync(workdir, `${workdir}.old`);
    await expect(keys()).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    const other = await open(workdir);
    await other.put('c', '3');
    await other.close();
    expect(await keys()).toBe('c');
  });

  it('has a catalog, and exact sizes for small collections', async () => {
    const { ui, db } = await withOrders(3000);
    await db.collection('shop').collection('carts').put('k', 'value');
    await db.flush();
    expect(await ui.call('catalog', {})).toMatchObject({
      collections: [
        { path: ['orders'], indexes: [{ name: 'byRest' }, { name: 'byTag' }] },
        { path: ['shop', 'carts'] },
      ],
      hasLooseRows: false,
      redisDatabases: [],
    });
    expect((await ui.call('sizes', {})).map(({ rows, indexBytes }) => [rows, indexBytes > 0])).toEqual([
      [3000, true],
      [1, false],
    ]);
  });
});

describe('a download', () => {
  async function download(ui: BrowserClient, query: Query) {
    let [file, last]: [Promise<string>?, DownloadEvent?] = [];
    let url = '';
    for await (const event of ui.lines<DownloadEvent>('download', { query })) {
      if (event.ticket !== undefined) {
        url = `${ui.origin}/download/${event.ticket}`;
        file = fetch(url)
          .then((response) => response.text())
          .catch(() => 'failed');
      }
      last = event;
    }
    return { text: await file, last, again: (await fetch(url)).status };
  }

  it('has the matches as `export` writes them, and its ticket works once', async () => {
    const { ui, workdir, orders } = await withOrders(1000);
    await orders.put(1, { rest: 1, tags: [], at: new Date(5) }, { ttlMs: 1e9 });
    const lines = outputOf(nokv(['export', '--workdir', workdir, '--collection', 'orders'])).split(/(?<=\n)/);
    expect(await download(ui, queryOf(['orders'], { where: ['rest=1'] }))).toEqual({
      text: lines.filter((line) => line.includes('"rest":1')).join(''),
      last: { rows: 333, isDone: true },
      again: 404,
    });
  });

  it('fails as a whole at a row that cannot be decoded', async () => {
    const { ui, db } = await start();
    await db.batch(['{}', '{}', '{'].map((value, i) => ({ type: 'put', key: `k${i}`, value })));
    expect(await download(ui, queryOf([]))).toMatchObject({
      text: 'failed',
      last: { problem: { code: 'NOKV_ENCODING' } },
    });
  });
});

describe('a request', () => {
  function statusOf(ui: BrowserClient, path: string, headers: object, body = '{}') {
    return new Promise<number | undefined>((resolve, reject) => {
      const options = {
        method: path.startsWith('/api/') ? 'POST' : 'GET',
        headers: { ...headers },
        agent: false,
      };
      request(`${ui.origin}${path}`, options, (response) => resolve(response.resume().statusCode))
        .on('error', reject)
        .end(options.method === 'POST' ? body : undefined);
    });
  }

  it('needs the token for every call', async () => {
    const { ui } = await start();
    const names =
      'status catalog count reread row preview save previewRevert revert dismiss sizes storage space health tree table checkTables valueLog rows download';
    for (const name of names.split(' ')) {
      expect(await statusOf(ui, `/api/${name}`, {}), name).toBe(401);
      expect(await statusOf(ui, `/api/${name}`, { authorization: `Bearer ${ui.token}x` }), name).toBe(401);
    }
    expect(await statusOf(ui, '/api/session', {}, JSON.stringify({ ticket: ui.token }))).toBe(401);
    expect(await statusOf(ui, `/download/${ui.token}`, {})).toBe(404);
    expect(await statusOf(ui, '/api/constructor', { authorization: `Bearer ${ui.token}` })).toBe(404);
  });

  it('must name loopback, with any port, and come from the page itself', async () => {
    const { ui } = await start();
    const status = (headers: object) =>
      statusOf(ui, '/api/status', { authorization: `Bearer ${ui.token}`, ...headers });
    expect(await status({ origin: ui.origin })).toBe(200);
    expect(await status({ host: 'localhost:9', origin: 'http://localhost:9' })).toBe(200);
    for (const host of ['example.test', '127.0.0.1.example.test:80', '10.0.0.1']) {
      expect(await status({ host })).toBe(403);
      expect(await statusOf(ui, '/', { host })).toBe(403);
    }
    for (const origin of ['null', 'http://example.test', 'http://127.0.0.1:9']) {
      expect(await status({ origin })).toBe(403);
    }
  });

  it('is refused at once if it is too large or malformed', async () => {
    const { ui } = await start();
    const headers = { authorization: `Bearer ${ui.token}`, 'content-length': 2 ** 30 };
    expect(await statusOf(ui, '/api/save', headers)).toBe(400);
    await expect(ui.page(queryOf(['a']), FIRST, 51)).rejects.toThrow('limit is malformed');
    await expect(ui.page(queryOf(['']))).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    await expect(ui.page(queryOf([], { where: ['process.exit()'] }))).rejects.toThrow('it has no comparison');
    await expect(ui.page(queryOf(['a'], { index: 'x' }))).rejects.toMatchObject({
      code: 'NOKV_NOT_FOUND',
    });
  });
});
