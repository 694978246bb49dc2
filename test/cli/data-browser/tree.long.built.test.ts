/** Drives the view of the tree in Chromium: its history, its panel, corrupt and encrypted workdirs, and a store. */

import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Locator, Page } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { open } from '../../../src/index.js';
import { connect } from '../../../src/library/client/index.js';
import { NokvProcess } from '../../commands/support/nokv-process.js';
import { nokv, outputOf } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { click, hasChromium, sees, startUi, useChromium, visit } from './chromium.js';
import { deletes, flipByte, noise, puts, tableFiles, writeHistory } from './tree-data.js';

const blocks = (page: Page, level: string, look = ':not(.is-removed)'): Locator =>
  page.getByRole('group', { name: level, exact: true }).locator(`.block${look}`);
const selectedEdit = (page: Page) => page.getByRole('status', { name: 'Selected edit' });
const panelOf = (page: Page) => page.getByRole('complementary', { name: 'Table' });

async function visitTree(workdir: string, ...args: string[]): Promise<Page> {
  const page = await visit(`${(await startUi(['--workdir', workdir, ...args])).link}&tree`);
  await page.getByRole('slider').waitFor();
  return page;
}

/** Presses "Next edit" until it has selected an edit with this reason, and returns the description of that edit. */
async function stepTo(page: Page, reason: string): Promise<string> {
  for (;;) {
    const before = await page.getByRole('slider').inputValue();
    await click(page, 'Next edit');
    await selectedEdit(page)
      .getByText(`Edit ${Number(before) + 2} of`)
      .waitFor();
    if ((await selectedEdit(page).locator('.badge').innerText()).startsWith(reason)) {
      return selectedEdit(page).innerText();
    }
  }
}

async function boxOf(locator: Locator) {
  const { x, y, width, height } = (await locator.boundingBox())!;
  return { left: x, right: x + width, top: y, bottom: y + height, height };
}

function stateOf(workdir: string): string[] {
  return readdirSync(workdir, { recursive: true, encoding: 'utf8' }).map((name) => {
    const { size, mtimeMs } = statSync(join(workdir, name));
    return `${name} ${size} ${mtimeMs}`;
  });
}

describe.runIf(hasChromium())('the tree of nokv ui', () => {
  useChromium();

  it('steps through two flushes and a compaction, and changes no file', async () => {
    const workdir = await writeHistory();
    const before = stateOf(workdir);
    const page = await visit((await startUi(['--workdir', workdir])).link);
    await page.getByRole('link', { name: 'Tree' }).click();
    await sees(page, 'It begins with the creation of the manifest (MANIFEST-000001)');
    await click(page, 'First edit');
    await sees(page, 'The manifest begins with no tables.');
    expect(await page.locator('.lane .block').count()).toBe(0);

    expect(await stepTo(page, 'flush')).toMatch(/\d:\d\d:\d\d[^]*Added 1 table in L0/);
    await stepTo(page, 'flush');
    expect(await blocks(page, 'L0').count()).toBe(2);
    const older = await boxOf(blocks(page, 'L0', ':not(.is-added)'));
    const newer = await boxOf(blocks(page, 'L0', '.is-added'));
    expect(newer.left).toBeGreaterThan(older.left);
    expect(newer.right).toBeLessThan(older.right);
    expect(newer.bottom).toBeLessThanOrEqual(older.top);
    expect(newer.height).toBeLessThan(older.height);
    expect(await blocks(page, 'L0', '.is-added').getAttribute('style')).toContain('--deletes: 100%');
    await sees(page, '20% deletes');

    await blocks(page, 'L0', '.is-added').click();
    await panelOf(page).getByText('The database no longer has this table').waitFor();
    expect(await panelOf(page).innerText()).toMatch(
      /from\s+k0100\s+to\s+k0199[^]*overlaps\s+1 table in L0[^]*100, of them 100 deletes/,
    );
    await panelOf(page).getByRole('button', { name: 'compaction manual' }).click();
    await selectedEdit(page)
      .getByText(/^Removed 2 tables in L0 .* Added 1 table in L6/)
      .waitFor();
    expect(await blocks(page, 'L0').count()).toBe(0);
    expect(await blocks(page, 'L0', '.is-removed').count()).toBe(1);

    await blocks(page, 'L6', '.is-added').click();
    await panelOf(page).getByText('blockBytes').waitFor();
    const [file] = tableFiles(workdir) as [string];
    const printed = outputOf(nokv(['sst', 'inspect', file]))
      .trimEnd()
      .split('\n');
    expect(await panelOf(page).locator('h3 ~ dl dd').allTextContents()).toEqual(printed.map((line) => line.slice(19)));
    await page.reload();
    await panelOf(page).getByText('blockBytes').waitFor();
    await page.keyboard.press('Escape');
    await panelOf(page).waitFor({ state: 'detached' });

    await click(page, 'Play');
    await page.getByRole('button', { name: 'Pause' }).waitFor();
    await page.getByRole('button', { name: 'Play' }).waitFor();
    expect(await selectedEdit(page).innerText()).toMatch(/^Edit (\d+) of \1\s+close/);
    expect(stateOf(workdir)).toEqual(before);
  });

  it('shows the garbage that vlog prints, and keys as text, in an encrypted workdir', async () => {
    const home = temporaryDirectory();
    const [workdir, keyFile] = [join(home, 'data'), join(home, 'key')];
    const encryptionKey = outputOf(nokv(['key', 'create'])).trim();
    writeFileSync(keyFile, encryptionKey, { mode: 0o600 });
    const db = await open(workdir, {
      encryptionKey,
      valueLogFileBytes: 65_536,
      valueLogGc: false,
      autoCompaction: false,
    });
    onTestFinished(() => db.close());
    const markup = '<img src=x><b>';
    const large = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i++) await db.put(`${markup}${i}`, noise(`${count} ${i}`, 10_000));
    };
    await large(20);
    await db.flush();
    await large(9);
    await db.compact();
    await large(1);
    const key = ['--encryption-key-file', keyFile];
    const page = await visitTree(workdir, ...key);
    const card = page.getByRole('region', { name: 'Value log' });
    await card.getByText('Garbage leaves out deleted, overwritten and expired values').waitFor();
    const printed = outputOf(nokv(['vlog', '--workdir', workdir, ...key]))
      .replaceAll(/[█░]/g, '')
      .match(/^\d+\.vlog .*%.*$/gm)!;
    const shown = await card.locator('tbody tr').allInnerTexts();
    const figuresOf = (line: string) => /[\d.]+ K?i?B.*?% \S+/.exec(line.replace(/\s+/g, ' '))![0];
    expect(shown.map(figuresOf)).toEqual(printed.map(figuresOf));
    expect(shown.join()).toMatch(/[1-9]\d%/);
    await blocks(page, 'L6').click();
    await panelOf(page).getByText('blockBytes').waitFor();
    await panelOf(page).getByText(`${markup}0 .. ${markup}9`).waitFor();
    await page.getByRole('group', { name: 'Keys' }).getByText(`${markup}9`).waitFor();
    expect(await page.locator('main img, b').count()).toBe(0);
    expect(nokv(['ui', '--workdir', workdir]).stderr).toContain('NOKV_DENIED');
  });

  it('opens on the tree if only the manifest is left', async () => {
    const workdir = await writeHistory();
    for (const name of readdirSync(workdir)) {
      if (!name.startsWith('MANIFEST-')) rmSync(join(workdir, name), { recursive: true });
    }
    writeFileSync(join(workdir, '00099.wal'), 'junk');
    const { link, server } = await startUi(['--workdir', workdir, '--write']);
    await server.printed('rows     unreadable');
    const page = await visit(link);
    await sees(page, 'The rows cannot be read');
    await sees(page, 'CURRENT: file is missing');
    await blocks(page, 'L6', '.is-faulty').click();
    await panelOf(page)
      .getByText(/\.sst: file is missing/)
      .waitFor();
    await panelOf(page).getByText('300, of them 0 deletes').waitFor();
    await click(page, 'First edit');
    expect(await stepTo(page, 'flush')).toContain('Added 1 table in L0');
  });

  it('finds a corrupt block, and shows the edits before a corrupt one', async () => {
    const workdir = await writeHistory();
    flipByte(tableFiles(workdir)[0]!, 100);
    const page = await visitTree(workdir);
    await blocks(page, 'L6').click();
    await panelOf(page).getByText('The table is missing or corrupt').waitFor();

    const manifest = join(workdir, 'MANIFEST-000001');
    flipByte(manifest, readFileSync(manifest).indexOf('compaction manual'));
    const later = await visitTree(workdir);
    await sees(later, 'The history ends before the corrupt edit');
    await sees(later, 'The rows cannot be read');
    expect(await blocks(later, 'L0').count()).toBe(2);
  });

  it('counts the values in the value log for their tables and levels', async () => {
    const workdir = join(temporaryDirectory(), 'data');
    const db = await open(workdir, { autoCompaction: false });
    for (const operations of [puts(0, 20, 100_000), puts(100, 400)]) {
      await db.batch(operations);
      await db.flush();
    }
    await db.close();
    const page = await visitTree(workdir);
    await blocks(page, 'L0').first().waitFor();
    expect(await page.locator('.level-head').innerText()).toMatch(/2\.0 MiB\s+9\d% in value log/);
    const [large, small] = [await boxOf(blocks(page, 'L0').first()), await boxOf(blocks(page, 'L0').last())];
    expect(large.height).toBeGreaterThan(small.height);
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByRole('region', { name: 'Levels' }).getByRole('cell', { name: '2.0 MiB' }).waitFor();
  });

  it('checks all tables, marks the damaged one, and gives the advice of the commands', async () => {
    const workdir = await writeHistory();
    const [file] = tableFiles(workdir) as [string];
    const page = await visitTree(workdir);
    flipByte(file, 5000);
    await click(page, 'Check all tables');
    await blocks(page, 'L6', '.is-faulty').waitFor();
    const { error } = JSON.parse(nokv(['sst', 'inspect', file, '--json']).stdout) as { error: { hint: string } };
    await page.getByRole('alert').filter({ hasText: 'Files are missing or corrupt' }).getByText(error.hint).waitFor();
    flipByte(file, 5000);
    await click(page, 'Reload');
    await blocks(page, 'L6', '.is-faulty').waitFor({ state: 'detached' });
    await click(page, 'Check all tables');
    await sees(page, 'The check has found no damage in 1 table');
  });

  it('drops the error of a missing table once the file is back', async () => {
    const workdir = await writeHistory();
    const [file] = tableFiles(workdir) as [string];
    const bytes = readFileSync(file);
    rmSync(file);
    const page = await visitTree(workdir);
    await sees(page, 'The rows cannot be read');
    writeFileSync(file, bytes);
    await click(page, 'Reload');
    await expect.poll(() => page.getByRole('alert').count()).toBe(0);
  });

  it('names the last level of a table that has moved and was then compacted', async () => {
    const workdir = join(temporaryDirectory(), 'data');
    const db = await open(workdir, { l0CompactionTrigger: 1 });
    await db.batch(puts(0, 400));
    await db.flush();
    const number = Number(basename(tableFiles(workdir)[0]!, '.sst'));
    await expect.poll(() => db.stats().lsm.levels[0]?.tables).toBe(0);
    await db.batch(deletes(100, 100));
    await db.compact();
    await db.close();
    const page = await visit(`${(await startUi(['--workdir', workdir])).link}&tree&table=${number}`);
    await panelOf(page).getByText('The database no longer has this table').waitFor();
    expect(await panelOf(page).innerText()).toMatch(
      /in L6[^]*entered L6\s+edit \d+, move[^]*left L6\s+edit \d+, compaction/,
    );
  });

  it('counts the tables that the top row of a deep L0 joins', async () => {
    const workdir = join(temporaryDirectory(), 'data');
    const db = await open(workdir, { autoCompaction: false });
    for (let i = 0; i < 30; i++) {
      await db.batch(puts(0, 2));
      await db.flush();
    }
    await db.close();
    const page = await visitTree(workdir);
    expect(await blocks(page, 'L0', '.is-many').innerText()).toMatch(/^7 tables/);
  });

  it('groups narrow tables, zooms to them, and says that a rewrite has cut the history', async () => {
    const workdir = join(temporaryDirectory(), 'data');
    const db = await open(workdir, { tableBytes: 16_384, manifestRewriteBytes: 4096 });
    await db.batch(puts(0, 6000, 1000));
    await db.flush();
    await db.batch([...deletes(0, 1), ...deletes(5999, 1)]);
    await db.compact();
    await db.close();
    const page = await visitTree(workdir);
    await sees(page, /It begins with the last rewrite .* Earlier edits are not kept/);
    const tables = tableFiles(workdir).length;
    await sees(page, `${tables} tables`);
    expect(await blocks(page, 'L6').count()).toBeLessThan(tables / 1.5);
    await blocks(page, 'L6', '.is-many').nth(20).click();
    await page.getByRole('button', { name: 'All keys' }).waitFor();
    expect(await blocks(page, 'L6', '.is-many').count()).toBe(0);
    await click(page, 'All keys');

    const { left, right, top } = await boxOf(page.locator('.lanes').last());
    await page.mouse.move(right - 80, top + 30);
    await page.mouse.down();
    await page.mouse.move(right - 10, top + 30, { steps: 3 });
    await page.mouse.up();
    const keys = page.getByRole('group', { name: 'Keys' }).locator('span');
    await expect.poll(() => keys.first().innerText()).toMatch(/^k5\d{3}$/);
    expect((await boxOf(blocks(page, 'L6').first())).left).toBeLessThan(left + 10);
    expect(await panelOf(page).count()).toBe(0);
  });

  it('marks the regions of a running store', async () => {
    const home = temporaryDirectory();
    const [addr, pd] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
    const [config, workdir] = [join(home, 'cluster.json'), join(home, 'store')];
    const members = [{ id: 1, addr: pd, work_dir: join(home, 'pd') }];
    const stores = [{ store_id: 1, addr, work_dir: workdir }];
    writeFileSync(config, JSON.stringify({ cluster_id: 'shop', pd: { members }, stores }));
    const start = async (...args: string[]): Promise<NokvProcess> =>
      new NokvProcess([...args, '--config', config, '--json']).printed('"ready"');
    const options = join(home, 'options.toml');
    writeFileSync(options, 'memtable_bytes = 262144\n');
    await Promise.all([
      start('pd', '--id=1', '--init'),
      start('serve', '--store-id=1', '--init', '--options', options),
    ]);
    const client = await connect(addr, { timeoutMs: 60_000 });
    onTestFinished(() => client.close());
    await client.put('k0000', 'first');
    outputOf(nokv(['regions', 'split', 'k0300', '--cluster', addr]));
    for (let first = 0; tableFiles(workdir).length < 3; first += 50) await client.batch(puts(first, 50, 1000));
    const page = await visitTree(workdir);
    const regions = page.getByRole('group', { name: 'Regions' }).locator('.region');
    await regions.first().waitFor();
    expect(await regions.nth(0).getAttribute('title')).toMatch(/^Region \d+\n\(start\) \.\. k0300$/);
    expect(await regions.nth(1).getAttribute('title')).toMatch(/^Region \d+\nk0300 \.\. \(end\)$/);
    expect(await page.locator('.lane .block').count()).toBeGreaterThan(0);
  });
});
