/**
 * "nokv backup" beside a process that writes as fast as it can, with flushes, compactions and collections all the time.
 */

import { cpSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { open } from '../../../src/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { nokv, spawnOnce } from '../support/in-thread.js';
import { KEYS, startWriter } from '../support/live-writer.js';
import type { NokvProcess } from '../support/nokv-process.js';

spawnOnce('backup create', 'backup list', 'backup prune');

let base: string;
let workdir: string;
let backups: string;
let writer: NokvProcess;

beforeEach(async () => {
  base = temporaryDirectory();
  [workdir, backups] = [join(base, 'data'), join(base, 'backups')];
  writer = await startWriter(workdir);
});

function answer(...args: string[]): {
  status: number | null;
  data: never;
  error: { code: string };
} {
  const { status, stdout } = nokv([...args, '--json']);
  return { status, ...(JSON.parse(stdout) as { data: never; error: { code: string } }) };
}

/** Restores a backup, and returns the round to which all of its rows belong. */
async function roundOf(id: number): Promise<number> {
  const target = join(base, `restored-${id}`);
  const places = ['--from', backups, '--to', target];
  expect(answer('backup', 'restore', ...places, '--id', String(id)).status).toBe(0);
  const db = await open(target, { createIfMissing: false });
  const values = db.getMany(KEYS).map((value) => Buffer.from(value ?? []).toString());
  await db.close();
  const rounds = new Set(values.map((value) => Number.parseInt(value, 10)));
  expect([...rounds], 'a batch is there whole').toHaveLength(1);
  return [...rounds][0] as number;
}

it('makes, lists, restores and prunes consistent backups', async () => {
  const rounds: number[] = [];
  for (let id = 1; id <= 3; id++) {
    const made = answer('backup', 'create', '--workdir', workdir, '--to', backups);
    expect(made).toMatchObject({ status: 0, data: { id, workdir } });
    rounds.push(await roundOf(id));
  }
  expect(rounds).toEqual([...rounds].sort((a, b) => a - b));
  expect(new Set(rounds).size).toBe(3);
  expect(answer('backup', 'prune', '--from', backups, '--keep', '2').data).toMatchObject({
    kept: [2, 3],
    removed: [1],
  });
  const { data } = answer('backup', 'list', '--from', backups) as { data: { backups: unknown[] } };
  expect(data.backups).toMatchObject([
    { id: 2, database: 1 },
    { id: 3, database: 1 },
  ]);
  expect(nokv(['backup', 'list', '--from', backups]).stdout).toMatch(/WORKDIR +DATABASE\n.* 1\n/);
  expect(answer('backup', 'verify', '--from', backups)).toMatchObject({
    status: 0,
    data: { is_sound: true, damage: [] },
  });
});

it('reports each mistake with its exit status', () => {
  const create = (to: string, from = workdir): number | null =>
    answer('backup', 'create', '--workdir', from, '--to', to).status;
  expect(create(join(workdir, 'backups'))).toBe(2);
  expect(create(backups, join(base, 'nowhere'))).toBe(3);
  expect(create(backups)).toBe(0);
  const restore = (...args: string[]): number | null => answer('backup', 'restore', '--from', backups, ...args).status;
  expect(restore('--to', workdir)).toBe(2);
  expect(restore('--to', join(base, 'new'), '--id', '7')).toBe(3);
  const [name = ''] = readdirSync(join(backups, 'files'));
  rmSync(join(backups, 'files', name));
  const { status, error } = answer('backup', 'verify', '--from', backups);
  expect([status, error.code]).toEqual([6, 'NOKV_CORRUPTION']);
  expect(readdirSync(base).sort()).toEqual(['backups', 'data']);
});

it('a copy of the directory in use, which does not open, says what to do instead', async () => {
  // A running writer could delete a file between the listing and its copy. The killed one leaves the directory as it
  // was in use.
  await writer.end('SIGKILL');
  const copy = join(base, 'copy');
  cpSync(workdir, copy, { recursive: true, filter: (path) => !/\.sst$|LOCK\.socket/.test(path) });
  const opened = open(copy);
  await expect(opened).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
  await expect(opened).rejects.toHaveProperty('hint', expect.stringContaining('nokv backup create'));
});
