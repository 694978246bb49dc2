/** `nokv cluster down` deletes what the playground has created, and nothing else in its home folder. */

import { existsSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { newTopology, TOPOLOGY_NAME, writeTopology } from '../../../src/cluster/config/topology-file.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { Playground } from '../../../src/tools/local-cluster/playground.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

vi.mock(import('node:fs'), async (original) => {
  const real = await original();
  return { ...real, rmdirSync: vi.fn(real.rmdirSync) };
});

/** Creates a folder with a topology of two stores that do not run, and with the given files. */
function homeWith(workdirTemplate: string, files: readonly string[]): string {
  const home = temporaryDirectory();
  const topology = newTopology({ nodes: 2, host: '127.0.0.1', ports: [1, 2], workdirTemplate });
  writeTopology(join(home, TOPOLOGY_NAME), topology);
  for (const file of files) {
    mkdirSync(dirname(join(home, file)), { recursive: true });
    writeFileSync(join(home, file), '');
  }
  return home;
}

it('deletes a home folder that holds only the cluster', async () => {
  const files = ['node-1/log', 'node-1/data/CURRENT', 'node-2/member', 'redis_flags', 'let_everybody_in'];
  const home = homeWith('./node-{id}/data', files);
  expect(await Playground.open(home).down(0)).toEqual([]);
  expect(existsSync(home)).toBe(false);
});

it('keeps other files, and the workdirs of nodes that it never started', async () => {
  const own = ['node-1/log', 'nokv-store-1/CURRENT'];
  const others = ['backups/NOKV-BACKUPS', 'lock/notes.txt', 'nokv-store-2/CURRENT'];
  const home = homeWith('./nokv-store-{id}', [...own, ...others]);
  const kept = await Playground.open(home).down(0);
  expect(others.filter((file) => existsSync(join(home, file)))).toEqual(others);
  expect(kept).toEqual(['backups', 'lock', 'nokv-store-2']);
});

it('succeeds in a folder with other files, although the user may not remove that folder', async () => {
  const home = homeWith('./node-{id}/data', ['node-1/log', 'lock/notes.txt']);
  // The system checks the permission before it looks for entries.
  const denied = vi.mocked(rmdirSync).mockImplementation(() => {
    throw Object.assign(new Error('denied'), { code: 'EACCES', errno: -13, syscall: 'rmdir' });
  });
  onTestFinished(() => void denied.mockReset());
  expect(await Playground.open(home).down(0)).toEqual(['lock']);
});

it('refuses a project that only has a topology file of "nokv config init"', async () => {
  const home = homeWith('./nokv-store-{id}', ['index.js', 'nokv-store-1/CURRENT']);
  await expect(Playground.open(home).down(0)).rejects.toMatchObject({ code: 'NOKV_INVALID' });
  expect(readdirSync(home).sort()).toEqual(['index.js', 'nokv-store-1', TOPOLOGY_NAME]);
});

it('deletes a cluster of its own that has not started a node yet', async () => {
  const home = homeWith('./node-{id}/data', []);
  await Playground.open(home).down(0);
  expect(existsSync(home)).toBe(false);
});

it('deletes nothing while a process that it did not start holds a workdir, and names that process', async () => {
  const files = ['node-1/log', 'node-1/data/CURRENT', 'node-2/log', 'node-2/data/CURRENT'];
  const home = homeWith('./node-{id}/data', files);
  const lock = createNodeEnv().fs.lockDirectory(join(home, 'node-2', 'data'));
  onTestFinished(() => lock.release());
  await expect(Playground.open(home).down(0)).rejects.toMatchObject({
    code: 'NOKV_LOCKED',
    message: expect.stringContaining(`node-2 is held by pid ${process.pid} `),
  });
  expect(files.filter((file) => existsSync(join(home, file)))).toEqual(files);
  lock.release();
  expect(await Playground.open(home).down(0)).toEqual([]);
});
