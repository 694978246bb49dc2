/** What the server of the data browser says about the tree, beside a writer and for corrupt workdirs. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { open } from '../../../src/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { BrowserClient } from './browser-client.js';
import { flipByte, puts, tableFiles, writeHistory } from './tree-data.js';

it('calls a table that a compaction has deleted since the last reading removed, and not missing', async () => {
  const workdir = join(temporaryDirectory(), 'data');
  const db = await open(workdir, { autoCompaction: false });
  for (const first of [0, 5]) {
    await db.batch(puts(first, 10));
    await db.flush();
  }
  const ui = await BrowserClient.start(workdir);
  const { number } = (await ui.call('tree', {})).tables[0]!;
  expect(await ui.call('table', { number })).toMatchObject({ isRemoved: false, faults: [] });
  await db.compact();
  await db.close();
  expect(tableFiles(workdir)).toHaveLength(1);
  expect(await ui.call('table', { number })).toMatchObject({ isRemoved: true, faults: [] });
  expect(await ui.call('table', { number: 9999 })).toBeNull();
  await expect(ui.call('table', { number: -1 })).rejects.toThrow('number is malformed');
});

it('reports no fault beside a writer that rewrites the manifest and deletes tables', async () => {
  const workdir = join(temporaryDirectory(), 'data');
  const program = join(import.meta.dirname, '../../commands/support/live-writer.mjs');
  const writer = spawn(process.execPath, [program, workdir], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void writer.kill());
  await once(writer.stdout, 'data');
  const ui = await BrowserClient.start(workdir);
  for (const manifests = new Set<string>(); manifests.size < 10;) {
    const { manifest, faults, tables } = await ui.call('tree', {});
    manifests.add(manifest);
    expect(faults).toEqual([]);
    for (const { number } of tables.filter(({ removed }) => removed === undefined)) {
      expect((await ui.call('table', { number }))?.faults).toEqual([]);
    }
  }
  writer.stdin.end();
  expect(await once(writer, 'exit')).toEqual([0, null]);
});

it('marks a table of the wrong length, and works with a corrupt mode file', async () => {
  const workdir = await writeHistory();
  truncateSync(tableFiles(workdir)[0]!, 10);
  writeFileSync(join(workdir, 'MODE.json'), '{');
  const ui = await BrowserClient.start(workdir);
  expect((await ui.call('status', {})).refusal?.code).toBe('NOKV_CORRUPTION');
  const { tables, regionsFault } = await ui.call('tree', {});
  expect(tables.flatMap(({ fault }) => fault ?? [])).toEqual([
    expect.stringMatching(/^file has 10 bytes instead of \d+$/),
  ]);
  expect(regionsFault).toContain('mode file is not JSON');
});

it('does not start without a readable edit', async () => {
  const workdir = await writeHistory();
  flipByte(join(workdir, 'MANIFEST-000001'), 20);
  await expect(BrowserClient.start(workdir)).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
  await expect(BrowserClient.start(temporaryDirectory())).rejects.toMatchObject({
    code: 'NOKV_NOT_FOUND',
  });
});
