/** Drives the page of `nokv ui` in Chromium. The command runs from the files that npm packs. */

import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import type { Page, Route } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { nameOfFamily } from '../../../src/base/arguments/families.js';
import { FAMILY_ELEMENTS } from '../../../src/engine/key.js';
import { open } from '../../../src/index.js';
import { connect } from '../../../src/library/client/index.js';
import { ELEMENT_ROWS } from '../../../src/redis/rows/row-keys.js';
import { NokvProcess } from '../../commands/support/nokv-process.js';
import { nokv, outputOf } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { hasLinux, hasProgram } from '../../support/requires.js';
import { click, hasChromium, program, sees, startUi, useChromium, visit } from './chromium.js';

type Database = Pick<Awaited<ReturnType<typeof connect>>, 'define'>;

const keysOf = (page: Page) =>
  page.locator('tbody th').evaluateAll((cells) => cells.map((cell) => (cell as { title: string }).title));
const editorText = (page: Page) => page.getByLabel('Value of the row').innerText();

async function retype(page: Page, from: string | RegExp, to: string): Promise<void> {
  const text = (await editorText(page)).replace(from, to);
  await page.getByLabel('Value of the row').focus();
  await page.keyboard.press('ControlOrMeta+a');
  await page.keyboard.press('Backspace');
  await page.keyboard.insertText(text);
}

async function save(page: Page, label = 'Save'): Promise<void> {
  await click(page, 'Review');
  await click(page, label);
}

async function defineOrders(db: Database) {
  const orders = await db.define('orders');
  const byNumber = await orders.index('byNumber', { fields: ['number'], unique: true });
  const valueOf = (i: number) => ({
    number: 1000 + i,
    cents: i === 77 ? -500 : 100 + i,
    state: 'open',
    at: new Date(i),
  });
  await orders.batch(
    Array.from({ length: 130 }, (_, i) => ({
      type: 'put',
      key: `o${100 + i}`,
      value: valueOf(i),
      ttlMs: 1e9,
    })),
  );
  return { orders, byNumber, valueOf };
}

/** Finds one bad row and fixes it, meets a conflict and a duplicate on the way, and watches the application write. */
async function findAndFix(
  page: Page,
  { orders, byNumber, valueOf }: Awaited<ReturnType<typeof defineOrders>>,
): Promise<void> {
  const { expiresAt } = (await orders.getEntry('o177'))!;
  await sees(page, '130 rows');
  await click(page, 'Filter');
  await page.getByLabel('Field', { exact: true }).fill('cents');
  await page.getByLabel('Comparison').selectOption('<');
  await page.getByLabel('Value', { exact: true }).fill('0');
  await click(page, 'Apply');
  await sees(page, '1 match in 130 rows');
  await page.getByRole('rowheader', { name: 'o177' }).click();
  await click(page, 'Edit');
  await sees(page, "Your application's schema is not applied");

  await retype(page, /1077(.*)-500/s, '1001$1500');
  await save(page);
  await sees(page, 'has the same number');
  await retype(page, '1001', '2077');

  await orders.put('o177', { ...valueOf(77), state: 'paid' }, { keepExpiry: true });
  await click(page, 'Review');
  expect(await page.locator('.difference ins').allTextContents()).toEqual(['  "number": 2077,', '  "cents": 500,']);
  await click(page, 'Save');
  await sees(page, 'The row has changed meanwhile');
  expect(await editorText(page)).toContain('"cents": 500');
  expect(await orders.get('o177')).toEqual({ ...valueOf(77), state: 'paid' });
  await click(page, 'Apply my edit to the current row');
  await save(page);
  await sees(page, 'no longer matches');
  const value = { number: 2077, cents: 500, state: 'paid', at: new Date(77) };
  expect(await orders.getEntry('o177')).toMatchObject({ value, expiresAt });
  expect([(await byNumber.get([2077]))?.key, await byNumber.get([1077])]).toEqual(['o177', undefined]);

  await click(page, 'Close the row');
  await click(page, 'Remove cents<0');
  await page.getByRole('switch', { name: 'Follow' }).check();
  await sees(page, '50 on this page');
  await orders.batch([
    { type: 'put', key: 'o100', value: { ...valueOf(0), state: 'shipped' } },
    { type: 'del', key: 'o102' },
    { type: 'put', key: 'o1031', value: { number: 1 } },
  ]);
  await expect.poll(() => page.locator('td.is-changed').allTextContents()).toEqual(['shipped']);
  expect(await page.locator('tr.gone th, tr.new th').allTextContents()).toEqual(['o102gone', 'o1031new']);

  expect(await page.getByRole('region', { name: 'Last change' }).count()).toBe(0);
  await page.getByRole('button', { name: 'Next page' }).click();
  await page.getByRole('rowheader', { name: 'o177' }).click();
  await click(page, 'Revert…');
  await click(page, 'Revert the edit');
  await expect.poll(() => orders.get('o177')).toEqual({ ...valueOf(77), state: 'paid' });
}

async function startWorkdir(multiProcess: boolean) {
  const workdir = join(temporaryDirectory(), 'data');
  const db = await open(workdir, { multiProcess });
  onTestFinished(() => db.close());
  return { db, workdir, defined: await defineOrders(db as unknown as Database) };
}

describe.runIf(hasChromium())('nokv ui', () => {
  useChromium();

  it('finds and fixes a row beside an application with multiProcess', async () => {
    const { workdir, defined } = await startWorkdir(true);
    const page = await visit((await startUi(['--workdir', workdir, '--write'])).link);
    await findAndFix(page, defined);
    await page.getByRole('link', { name: 'Overview' }).click();
    await sees(page, 'The doctor has found nothing wrong');
    expect(await page.getByRole('region', { name: 'Space by collection' }).locator('tbody tr').innerText()).toMatch(
      /orders\s+130\s/,
    );
    await page.getByRole('region', { name: 'Space on disk' }).getByText('WAL').waitFor();
  });

  it('finds and fixes a row on a secured cluster, with the permissions of its user', async () => {
    const home = temporaryDirectory();
    const [addr, pd, http] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`) as [string, string, string];
    const config = join(home, 'cluster.json');
    const members = [{ id: 1, addr: pd, http_addr: http, work_dir: join(home, 'pd') }];
    writeFileSync(
      config,
      JSON.stringify({
        cluster_id: 'shop',
        pd: { members },
        stores: [{ store_id: 1, addr, work_dir: join(home, 'store') }],
      }),
    );
    const secret = 'a long secret of the cluster';
    const admin = { NOKV_SECRET: secret };
    const nodes = [
      ['pd', '--id=1'],
      ['serve', '--store-id=1'],
    ];
    await Promise.all(
      nodes.map((args) => new NokvProcess([...args, '--init', '--config', config, '--json'], admin).line('"ready"')),
    );
    const client = await connect(addr, { secret, timeoutMs: 60_000 });
    onTestFinished(() => client.close());
    const defined = await defineOrders(client);
    await (await client.define('salaries')).put('ada', { cents: 1 });
    await (await client.define('prices')).put('tea', { cents: 2 });
    const run = (line: string) => outputOf(nokv([...line.split(' '), '--cluster', addr], admin));
    run('role add support');
    run('role grant support --collection orders --access read-write');
    run('role grant support --collection prices --access read');
    const password = /password {2}(\w+)/.exec(run('user add sam --role support'))![1]!;

    const page = await visit(
      (await startUi(['--cluster', addr, '--write'], { NOKV_USER: 'sam', NOKV_PASSWORD: password })).link,
    );
    const openByName = async (name: string) => {
      await page.getByLabel('Name of a collection').fill(name);
      await page.keyboard.press('Enter');
    };
    await sees(page, 'Open a collection by its name');
    await openByName('orders');
    await findAndFix(page, defined);
    await openByName('salaries');
    await page.getByRole('alert').getByText('sam').first().waitFor();
    expect(await keysOf(page)).toEqual([]);
    await openByName('prices');
    await page.getByRole('rowheader', { name: 'tea' }).click();
    await click(page, 'Delete');
    await click(page, 'Delete the row');
    await page.getByRole('alert').getByText('sam').first().waitFor();
    expect(await (await client.define('prices')).get('tea')).toEqual({ cents: 2 });

    // A cluster keeps the elements of Redis keys in two column families.
    await client.put('key', 'value');
    await client.put(Buffer.concat([ELEMENT_ROWS.start, Buffer.from('far')]), Buffer.alloc(100 * 1024));
    await client.put('local', Buffer.alloc(200 * 1024), { columnFamily: nameOfFamily(FAMILY_ELEMENTS) });
    const adminPage = await visit(`${(await startUi(['--cluster', addr], admin)).link}&overview`);
    expect(await adminPage.getByRole('link', { name: 'Cluster page' }).getAttribute('href')).toBe(`http://${http}/`);
    await adminPage.getByRole('link', { name: 'salaries' }).first().waitFor();
    expect(await adminPage.getByRole('row', { name: 'Elements of Redis keys' }).innerText()).toContain('300 KiB');
  });

  it('explains why edits are off beside a lone writer, and edits the closed workdir without keeping its lock', async () => {
    const { db, workdir } = await startWorkdir(false);
    const page = await visit((await startUi(['--workdir', workdir, '--write'])).link);
    await sees(page, `process ${process.pid} has the database open without multiProcess`);
    await page.getByRole('rowheader', { name: 'o100' }).click();
    await page.locator('.panel').getByText('Edits are off').waitFor();
    expect(await page.getByRole('button', { name: /^(Edit|Delete|Add row)$/ }).count()).toBe(0);
    await db.close();
    await click(page, 'Delete');
    await click(page, 'Delete the row');
    await sees(page, '129 rows');
    await click(page, 'Add row');
    await page.locator('.panel').getByLabel('Key').fill('a new key');
    await retype(page, /.*/s, '{"number": 5, "at": {"$date": "2026-01-31"}}');
    await save(page, 'Add the row');
    await sees(page, '130 rows');
    const again = await open(workdir);
    onTestFinished(() => again.close());
    const orders = await again.define('orders');
    expect([orders.has('o100'), orders.get('a new key')]).toEqual([false, { number: 5, at: new Date('2026-01-31') }]);
  });

  it('pages, orders and edits with the keyboard in a narrow window, and keeps the view in the URL', async () => {
    const { workdir, db } = await startWorkdir(true);
    await db.put('note', 'one\r\ntwo\r\n');
    const { link } = await startUi(['--workdir', workdir, '--write']);
    const page = await visit(link, 420);
    const firstKey = () => expect.poll(async () => (await keysOf(page))[0]);
    await firstKey().toBe('o100');
    for (const [key, first] of [
      [']', 'o150'],
      [']', 'o200'],
      ['[', 'o150'],
    ] as const) {
      await page.locator('[aria-busy=false]').waitFor();
      await page.keyboard.press(key);
      await firstKey().toBe(first);
    }
    await page.getByLabel('Order by').selectOption({ label: 'Index byNumber' });
    await click(page, 'Ascending order');
    await firstKey().toBe('o229');
    await page.getByLabel('number is').fill('1005');
    await page.keyboard.press('Enter');
    await expect.poll(() => keysOf(page)).toEqual(['o105']);
    expect(new URL(page.url()).hash).toBe('#collection=orders&index=byNumber&is=1005&descending');
    await page.reload();
    await expect.poll(() => keysOf(page)).toEqual(['o105']);
    const download = page.waitForEvent('download');
    await click(page, 'Download');
    expect(readFileSync(await (await download).path(), 'utf8')).toMatch(
      /^\{"key":"o105","value":\{"number":1005,.*\}\n$/,
    );
    await page.goBack();
    await firstKey().toBe('o229');
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(420);

    await click(page, 'Show the sidebar');
    await page.getByRole('link', { name: 'Outside collections' }).click();
    await firstKey().toBe('note');
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'Edit' }).waitFor();
    await page.keyboard.press('e');
    await page.keyboard.type('zero ');
    page.once('dialog', (dialog) => void dialog.dismiss());
    await page.keyboard.press('Escape');
    await page.keyboard.press('Control+Enter');
    await sees(page, 'Review your change');
    await page.keyboard.press('Control+Enter');
    await sees(page, 'Saved note');
    expect(Buffer.from(db.get('note')!).toString()).toBe('zero one\r\ntwo\r\n');
  });

  it('reads, edits and inspects an encrypted workdir with its key', async () => {
    const workdir = join(temporaryDirectory(), 'data');
    const encryptionKey = outputOf(nokv(['key', 'create'])).trim();
    const db = await open(workdir, { multiProcess: true, encryptionKey });
    onTestFinished(() => db.close());
    const defined = await defineOrders(db as unknown as Database);
    expect(nokv(['ui', '--workdir', workdir]).stderr).toContain('no key was given');
    const keyFile = join(workdir, '..', 'data.key');
    writeFileSync(keyFile, encryptionKey, { mode: 0o600 });
    const page = await visit((await startUi(['--workdir', workdir, '--write', '--encryption-key-file', keyFile])).link);
    await findAndFix(page, defined);
    await page.getByRole('link', { name: 'Overview' }).click();
    await sees(page, 'The doctor has found nothing wrong');
    await page.getByRole('region', { name: 'Space on disk' }).getByText('WAL').waitFor();
    await sees(page, 'No full backup is recorded');
    const backup = ['backup', 'create', '-w', workdir, '--to', join(temporaryDirectory(), 'backups')];
    outputOf(nokv([...backup, '--encryption-key-file', keyFile]));
    await click(page, 'Reload');
    await page.locator('.tiles dd', { hasText: / ago$/ }).waitFor();
    expect(await page.getByText('No full backup is recorded').count()).toBe(0);
  });

  it('saves only what the user has reviewed, and keeps the expiry of a row that was deleted meanwhile', async () => {
    const { workdir, defined } = await startWorkdir(true);
    const { expiresAt } = (await defined.orders.getEntry('o100'))!;
    const page = await visit((await startUi(['--workdir', workdir, '--write'])).link);
    /** Holds the next request of a call while `meanwhile` runs. */
    const delayed = async (name: string, label: string, meanwhile: () => Promise<void>) => {
      let hold!: (route: Route) => void;
      const held = new Promise<Route>((resolve) => (hold = resolve));
      await page.route(`**/api/${name}`, hold, { times: 1 });
      await click(page, label);
      const route = await held;
      await meanwhile();
      await route.continue();
    };
    await page.getByRole('rowheader', { name: 'o100' }).click();
    await page.getByRole('button', { name: 'Delete' }).dblclick({ position: { x: 5, y: 5 }, delay: 50 });
    await click(page, 'Cancel');
    await click(page, 'Edit');
    await retype(page, 'open', 'one');
    await delayed('preview', 'Review', () => retype(page, 'one', 'two'));
    await click(page, 'Review');
    await page.locator('ins').getByText('"two"').waitFor();
    expect(await defined.orders.get('o100')).toMatchObject({ state: 'open' });
    await delayed('save', 'Save', async () => {
      await defined.orders.del('o100');
      // Playwright declines the questions whether to leave the form.
      await page.getByRole('rowheader', { name: 'o101' }).click();
      await page.keyboard.press('Escape');
    });
    await click(page, 'Add my edit as a new row');
    await save(page, 'Add the row');
    await sees(page, 'Added o100');
    expect(await defined.orders.getEntry('o100')).toMatchObject({
      value: { state: 'two' },
      expiresAt,
    });
  });

  it('keeps the bar of the last change with its row, and shows the difference before a revert', async () => {
    const { workdir, defined } = await startWorkdir(true);
    const page = await visit((await startUi(['--workdir', workdir, '--write'])).link);
    const bar = page.getByRole('region', { name: 'Last change' });
    await click(page, 'Add row');
    await page.locator('.panel').getByLabel('Key').fill('new');
    await retype(page, /.*/s, '{"number": 5}');
    await save(page, 'Add the row');
    await bar.getByRole('button', { name: 'Revert…' }).dblclick();
    await bar.locator('del').getByText('"number": 5').waitFor();
    expect(await defined.orders.has('new')).toBe(true);
    await page.getByRole('rowheader', { name: 'o100' }).click();
    await bar.waitFor({ state: 'detached' });

    await click(page, 'Delete');
    await click(page, 'Delete the row');
    await bar.getByText('Deleted o100').waitFor();
    await page.getByRole('link', { name: 'Overview' }).click();
    await bar.waitFor({ state: 'detached' });
    await page.goBack();
    await click(page, 'Revert…');
    await bar.locator('ins').getByText('"number": 1000').waitFor();
    await click(page, 'Restore the row');
    await bar.waitFor({ state: 'detached' });
    expect(await defined.orders.get('o100')).toEqual(defined.valueOf(0));
  });

  it('edits an expiry beside a change of the value, and dismisses the bar for good', async () => {
    const { workdir, defined } = await startWorkdir(true);
    const page = await visit((await startUi(['--workdir', workdir, '--write'])).link);
    await page.getByRole('rowheader', { name: 'o100' }).click();
    await click(page, 'Edit');
    await page.getByLabel('Expires').fill('400d');
    const value = { ...defined.valueOf(0), state: 'paid' };
    await defined.orders.put('o100', value, { keepExpiry: true });
    await save(page);
    await click(page, 'Apply my edit to the current row');
    await click(page, 'Review');
    const reviewed = (await page.locator('.difference ins').innerText()).replace('Expires: ', '');
    await click(page, 'Save');
    await sees(page, 'Saved o100');
    expect(await defined.orders.getEntry('o100')).toMatchObject({
      value,
      expiresAt: Date.parse(reviewed.replace(' ', 'T')),
    });
    await click(page, 'Dismiss');
    await page.getByText('Saved o100').waitFor({ state: 'detached' });
    await page.reload();
    await page.getByRole('button', { name: 'Edit', exact: true }).waitFor();
    expect(await page.getByText('Saved o100').count()).toBe(0);
  });

  it('saves in a guessed encoding only after one confirmation, and in a chosen one at once', async () => {
    const { workdir, db } = await startWorkdir(true);
    const counters = db.collection('counters', { keyEncoding: 'utf8', valueEncoding: 'msgpack' });
    // A call with its own encodings records nothing, so the page has to guess.
    await counters.add('signups', 49, { valueEncoding: 'msgpack' });
    const page = await visit(`${(await startUi(['--workdir', workdir, '--write'])).link}&collection=counters`);
    const review = async (text: string) => {
      await click(page, 'Edit');
      await retype(page, /.*/s, text);
      await click(page, 'Review');
      await sees(page, 'Review your change');
    };
    await page.getByRole('rowheader', { name: 'signups' }).click();
    await review('100');
    expect(await page.locator('.readings dd').allTextContents()).toEqual(['1', '1', '49']);
    expect(await page.getByRole('button', { name: 'Save' }).isDisabled()).toBe(true);
    page.once('dialog', (dialog) => void dialog.accept());
    await page.getByLabel('Encoding of the values').selectOption('msgpack');
    await page.getByRole('cell', { name: '49' }).waitFor();
    await review('1000');
    await click(page, 'Save');
    await expect.poll(() => counters.get('signups')).toBe(1000);

    await page.getByRole('link', { name: 'counters' }).click();
    await page.getByRole('rowheader', { name: 'signups' }).click();
    await review('2000');
    await page.getByLabel('My application stores values as msgpack').check();
    await click(page, 'Save');
    await page.locator('.panel .value').getByText('2000').waitFor();
    await review('3000');
    await click(page, 'Save');
    await expect.poll(() => counters.get('signups')).toBe(3000);
  });

  it('takes a range on an index, and finds the dates that the panel shows in another zone', async () => {
    const { workdir } = await startWorkdir(true);
    const page = await visit((await startUi(['--workdir', workdir])).link, 1280, 'America/St_Johns');
    await page.getByLabel('Order by').selectOption({ label: 'Index byNumber' });
    await page.getByLabel('number from').fill('1005');
    await page.getByLabel('number below').fill('1007');
    await page.keyboard.press('Enter');
    await sees(page, '2 entries');
    await page.reload();
    await expect.poll(() => keysOf(page)).toEqual(['o105', 'o106']);
    await page.getByRole('rowheader', { name: 'o106' }).click();
    const local = await page.locator('.panel .date small').innerText();
    expect(local).toBe('1969-12-31 20:30:00.006-03:30');
    await page.getByLabel('Search text').fill(local);
    await page.keyboard.press('Enter');
    await expect.poll(() => keysOf(page)).toEqual(['o106']);
  });

  it('refuses a bound that it cannot read, as the commands do', async () => {
    const { workdir, db } = await startWorkdir(true);
    const events = await db.define('events', { valueEncoding: 'json' });
    await events.index('byTime', { fields: ['at'] });
    await events.index('byCents', { fields: ['cents'] });
    await events.put('early', { at: '2026-01-31T09:00:00.000Z', cents: 'unknown' });
    await events.put('late', { at: '2026-01-31T15:00:00.000Z', cents: 2000 });
    const page = await visit(`${(await startUi(['--workdir', workdir])).link}&collection=events`);
    for (const [index, field, bound, reason, corrected] of [
      ['byTime', 'at', '2026-01-31 14:00', 'neither a day nor a time with a zone', '2026-01-31 14:00Z'],
      ['byCents', 'cents', '1,000', 'could be a number or text', '1000'],
    ] as const) {
      await page.getByLabel('Order by').selectOption({ label: `Index ${index}` });
      await page.getByLabel(`${field} from`).fill(bound);
      await page.keyboard.press('Enter');
      await sees(page, reason);
      expect(await keysOf(page)).toEqual([]);
      await page.getByLabel(`${field} from`).fill(corrected);
      await page.keyboard.press('Enter');
      await expect.poll(() => keysOf(page)).toEqual(['late']);
      const get = ['index', 'get', index, '--collection', 'events', '--workdir', workdir];
      for (const flag of ['--from', '--to']) expect(nokv([...get, flag, bound]).stderr).toContain(reason);
      const shell = ['shell', '--workdir', workdir, '--read-only', '--exec', 'use events'];
      expect(nokv([...shell, '--exec', `count --index ${index} --from '${bound}'`]).stderr).toContain(reason);
      expect(outputOf(nokv([...get, '--from', `"${bound}"`]))).toContain('early');
    }
  });

  it('adds no number among text keys', async () => {
    const { workdir, defined } = await startWorkdir(true);
    await defined.orders.put('1001', { number: 1 });
    const page = await visit((await startUi(['--workdir', workdir, '--write'])).link);
    await click(page, 'Add row');
    await retype(page, /.*/s, '{"number": 5}');
    for (const key of ['1001', '1002']) {
      await page.locator('.panel').getByLabel('Key').fill(key);
      await click(page, 'Review');
      await sees(page, `Write "${key}"`);
    }
    await page.locator('.panel').getByLabel('Key').fill('"1002"');
    await save(page, 'Add the row');
    await sees(page, 'Added "1002"');
    expect(await defined.orders.get('1002')).toEqual({ number: 5 });
  });

  it('keeps the other changes of an array, and its warning after a second conflict', async () => {
    const { workdir, defined } = await startWorkdir(true);
    const put = (state: string, ...items: string[]) => defined.orders.put('o100', { state, items });
    await put('open', 'tea', 'milk');
    const page = await visit((await startUi(['--workdir', workdir, '--write'])).link);
    await page.getByRole('rowheader', { name: 'o100' }).click();
    await click(page, 'Edit');
    await retype(page, /open(.*)tea/s, 'held$1coffee');
    for (const added of [['sugar'], ['sugar', 'lemon']]) {
      await put('paid', 'tea', 'milk', ...added);
      await save(page);
      await click(page, 'Apply my edit to the current row');
      await sees(page, 'Your edit replaces the other change of state.');
    }
    await save(page);
    await sees(page, 'Saved o100');
    expect(await defined.orders.get('o100')).toEqual({ state: 'held', items: ['coffee', 'milk', 'sugar', 'lemon'] });
  });

  it('shows the current row after a conflict', async () => {
    const { workdir, defined } = await startWorkdir(true);
    const page = await visit((await startUi(['--workdir', workdir, '--write'])).link);
    await page.getByRole('rowheader', { name: 'o100' }).click();
    await click(page, 'Delete');
    await defined.orders.put('o100', { ...defined.valueOf(0), state: 'paid' });
    await click(page, 'Delete the row');
    await sees(page, 'The row has changed meanwhile');
    await click(page, 'Cancel');
    await page.getByRole('group', { name: 'Value' }).getByText('"paid"').waitFor();
    await page.getByRole('cell', { name: 'paid' }).waitFor();
  });

  it('does not present typed text as applied', async () => {
    const { workdir } = await startWorkdir(true);
    const page = await visit((await startUi(['--workdir', workdir])).link);
    const [key, search] = [page.getByLabel('Key', { exact: true }), page.getByLabel('Search text')];
    await search.fill('shipped');
    await sees(page, 'Press Enter to apply');
    await page.getByLabel('Use of the key').selectOption('prefix');
    await key.fill('o22');
    await key.press('Enter');
    await sees(page, '10 rows');
    expect(await search.inputValue()).toBe('');
    expect(await page.getByText('Press Enter to apply').isVisible()).toBe(false);
    await page.getByLabel('Use of the key').selectOption('key');
    await sees(page, '130 rows');
    await page.goBack();
    await sees(page, '10 rows');
    expect(await page.getByLabel('Use of the key').inputValue()).toBe('prefix');
  });

  it('takes the link of the next start in the open tab', async () => {
    const { workdir } = await startWorkdir(true);
    const first = await startUi(['--workdir', workdir]);
    const page = await visit(first.link);
    await sees(page, '130 rows');
    await first.server.end('SIGINT');
    const { link } = await startUi(['--workdir', workdir, '--write', '--port', new URL(first.link).port]);
    await sees(page, 'This page needs the token of its link');
    await page.goto(link);
    await page.getByRole('button', { name: 'Add row' }).waitFor();
  });

  it('keeps an old tab away from the next database on its port', async () => {
    const [staging, live] = [await startWorkdir(true), await startWorkdir(true)];
    const first = await startUi(['--workdir', staging.workdir, '--write']);
    const page = await visit(first.link);
    await page.getByRole('rowheader', { name: 'o100' }).click();
    await click(page, 'Delete');
    await first.server.end('SIGINT');
    const { link } = await startUi(['--workdir', live.workdir, '--write', '--port', new URL(first.link).port]);
    const other = await page.context().newPage();
    await other.goto(link);
    await sees(other, '130 rows');
    await click(page, 'Delete the row');
    await page.locator('.panel').getByText('This page needs the token of its link').waitFor();
    expect(await live.defined.orders.has('o100')).toBe(true);
  });

  it('cancels a search and continues it', async () => {
    const { workdir } = await startWorkdir(true);
    const page = await visit((await startUi(['--workdir', workdir])).link);
    await sees(page, '130 rows');
    // The first request of the search never gets a response.
    await page.route('**/api/rows', () => undefined, { times: 1 });
    await page.getByLabel('Search text').fill('1129');
    await page.keyboard.press('Enter');
    await click(page, 'Cancel');
    await sees(page, 'No match so far');
    await click(page, 'Continue');
    await expect.poll(() => keysOf(page)).toEqual(['o229']);
  });

  it('shows markup in every name as text', async () => {
    const markup = '<img src=x onerror=document.title=1>';
    const workdir = join(temporaryDirectory(), '<b>data');
    const db = await open(workdir, { multiProcess: true });
    onTestFinished(() => db.close());
    const rows = await db.define(markup);
    await rows.index(`${markup}i`, { fields: ['<i>f'], unique: true });
    await rows.put(`${markup}k`, {
      '<i>f': `${markup}v`,
      [markup]: { [markup]: [markup] },
      __proto__: null,
    });
    const page = await visit((await startUi(['--workdir', workdir, '--write'])).link);
    const hasOnlyText = async () => expect(await page.locator('main img, .places img, b, i').count()).toBe(0);
    await page.getByRole('link', { name: `${markup}i` }).click();
    await page.getByLabel('<i>f is').fill(`${markup}v`);
    await page.keyboard.press('Enter');
    await page.getByRole('rowheader', { name: `${markup}k` }).click();
    await page.locator('.panel').getByText(`"${markup}v"`).waitFor();
    await hasOnlyText();
    await click(page, 'Edit');
    await retype(page, '>v', '>w');
    await click(page, 'Review');
    await page.locator('ins').getByText(`${markup}w`).waitFor();
    await hasOnlyText();
    await click(page, 'Save');
    await sees(page, `Saved ${markup}k`);
    expect(await page.title()).toBe(`${markup} · NoKV`);
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByRole('region', { name: 'Space by collection' }).getByText(markup).waitFor();
    await hasOnlyText();
    await page.goto(`${page.url().split('#')[0]}#collection=x&where=${encodeURIComponent(markup)}`);
    await sees(page, 'Cannot read the condition');
    await hasOnlyText();
  });

  it('shows Redis keys, and never edits them', async () => {
    const workdir = join(temporaryDirectory(), 'data');
    const [port] = await freePorts(1);
    const gateway = new NokvProcess(['redis', '--workdir', workdir, '--addr', `127.0.0.1:${port}`, '--json']);
    await gateway.line('"ready"');
    const redis = new Redis(port!, '127.0.0.1');
    await redis
      .pipeline()
      .hset('user:1', 'name', 'Ada')
      .select(3)
      .rpush('jobs', ...Array.from({ length: 2000 }, (_, i) => `job ${i}`))
      .set('motd', 'hi')
      .exec();
    await redis.quit();
    await gateway.end('SIGTERM');
    const page = await visit((await startUi(['--workdir', workdir, '--write'])).link);
    await page.getByRole('cell', { name: '{name: "Ada"}' }).click();
    await sees(page, 'Redis keys are read-only');
    await page.getByRole('link', { name: 'Database 3' }).click();
    await expect.poll(() => keysOf(page)).toEqual(['jobs', 'motd']);
    await page.getByLabel('Search text').fill('JOB 1999');
    await page.keyboard.press('Enter');
    await expect.poll(() => keysOf(page)).toEqual(['jobs']);
    await page.getByRole('rowheader', { name: 'jobs' }).click();
    await click(page, 'Next elements');
    await sees(page, '100–199 of 2,000 elements');
    await page.getByLabel('Go to position').fill('1950');
    await page.keyboard.press('Enter');
    await page.locator('.panel li', { hasText: '1999"job 1999"' }).waitFor();
    await page.getByRole('link', { name: 'Outside collections' }).click();
    await page.getByRole('rowheader', { name: 'user:1' }).click();
    await sees(page, 'Redis keys are read-only');
    expect(await page.getByRole('button', { name: /^(Edit|Delete)$/ }).count()).toBe(0);
  });

  it('says in the overview that a collection of the value log must follow a compaction', async () => {
    const workdir = join(temporaryDirectory(), 'data');
    const db = await open(workdir, { autoCompaction: false, durability: 'os' });
    for (let i = 0; i < 60; i++) await db.put(`k${i}`, randomBytes(100_000));
    await db.flush();
    for (let i = 0; i < 20; i++) await db.del(`k${i}`);
    await db.close();
    const page = await visit(`${(await startUi(['--workdir', workdir])).link}&overview`);
    expect(await page.getByText('would free').filter({ hasText: '--ratio' }).innerText()).toContain('after compact');
  });

  it('counts the elements of Redis sets in the overview', async () => {
    const workdir = join(temporaryDirectory(), 'data');
    const [port] = await freePorts(1);
    const gateway = new NokvProcess(['redis', '--workdir', workdir, '--addr', `127.0.0.1:${port}`, '--json']);
    await gateway.line('"ready"');
    const redis = new Redis(port!, '127.0.0.1');
    const members = (count: number) => Array.from({ length: count }, (_, i) => String(i).padStart(80, 'x'));
    await redis.pipeline().sadd('few', members(2000)).select(3).sadd('many', members(20_000)).exec();
    await redis.quit();
    await gateway.end('SIGTERM');
    const page = await visit(`${(await startUi(['--workdir', workdir])).link}&overview`);
    const rows = page.getByRole('region', { name: 'Space by collection' }).locator('tbody tr');
    await rows.first().waitFor();
    expect(await rows.first().innerText()).toMatch(/^Elements of Redis keys\s+–\s+[\d.]+ MiB/);
  });

  it('shows no data without the token, and says when the command has stopped', async () => {
    const { workdir } = await startWorkdir(true);
    const { link, server } = await startUi(['--workdir', workdir]);
    const page = await visit(`${new URL(link).origin}/#collection=orders`);
    await sees(page, 'This page needs the token of its link');
    expect(await page.locator('body').innerText()).not.toContain('o100');
    await page.goto(link);
    await sees(page, 'o100');
    expect(page.url()).not.toContain('token');
    expect(await server.end('SIGINT')).toBe(0);
    await sees(page, 'The page cannot reach "nokv ui"');
  });

  it.runIf(hasLinux() && hasProgram('script'))(
    'opens the browser of a desktop with a ticket that works once',
    async () => {
      const { workdir } = await startWorkdir(true);
      const home = temporaryDirectory();
      const opened = join(home, 'opened');
      writeFileSync(
        join(home, 'xdg-open'),
        `#!/bin/sh\necho "$1$NOKV_WORKDIR" > ${opened}.new && mv ${opened}.new ${opened}\n`,
      );
      chmodSync(join(home, 'xdg-open'), 0o755);
      const env = {
        PATH: `${home}:${process.env['PATH']}`,
        DISPLAY: ':0',
        SSH_CONNECTION: undefined,
        NOKV_WORKDIR: workdir,
      };
      const inTerminal = `require('child_process').spawn('script', ['-qec', 'exec ${process.execPath} ${program[0]} ui', '/dev/null'], { stdio: 'inherit' })`;
      const server = new NokvProcess([], env, {
        program: ['-e', inTerminal],
        stdio: 'pipe',
        onEnd: () => undefined,
      });
      // Ctrl-C in the terminal stops the command.
      onTestFinished(async () => {
        server.child.stdin!.write('\x03');
        await server.ended;
      });
      await expect.poll(() => existsSync(opened)).toBe(true);
      const ticketLink = readFileSync(opened, 'utf8').trim();
      expect(ticketLink).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/#ticket=[\w-]+$/);
      expect(await server.line('#token=')).not.toContain(ticketLink.split('=')[1]);
      await sees(await visit(ticketLink), 'o100');
      await sees(await visit(ticketLink), 'This page needs the token of its link');
    },
  );
});
