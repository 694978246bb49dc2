/**
 * A command that is killed while it creates a playground can be run again. No node process runs: each one is recorded,
 * and has ended at once.
 */

import { cpSync, existsSync, mkdirSync, readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, expect, it, vi } from 'vitest';
import { newTopology, TOPOLOGY_NAME, writeTopology } from '../../../src/cluster/config/topology-file.js';
import { NodeFs } from '../../../src/env/node-fs.js';
import { Playground } from '../../../src/tools/local-cluster/playground.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const spawned = vi.hoisted((): (readonly string[])[] => []);

vi.mock(import('../../../src/env/node-processes.js'), async (original) => ({
  ...(await original()),
  startDetached: (args: readonly string[]) => {
    spawned.push(args);
    return { pid: 0, start: '' };
  },
}));

let [root, home, workdir] = ['', '', ''];

beforeEach(() => {
  root = temporaryDirectory();
  [home, workdir] = [join(root, 'home'), join(root, 'data')];
  fill(workdir);
  spawned.length = 0;
});

function fill(directory: string): void {
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'CURRENT'), '');
}

const adopt = async (isMember: boolean, pd = 0) =>
  Playground.adopt(home, { workdir, clusterId: 'shop', isMember, storeId: 1 }, 3, pd);
const up = () => Playground.up(home, {}, 0, new AbortController().signal);

/** Runs `create`, and returns a copy of the home folder for each of its steps. A killed process holds no lock. */
async function statesDuring(create: () => Promise<unknown>): Promise<string[]> {
  const states: string[] = [];
  const spies = (['open', 'rename', 'makeDirectory'] as const).map((name) => {
    const original = NodeFs.prototype[name] as (...args: unknown[]) => never;
    return vi.spyOn(NodeFs.prototype, name).mockImplementation(function (this: NodeFs, ...args: unknown[]) {
      const result = original.apply(this, args);
      const copy = join(root, `state-${states.length}`);
      cpSync(home, copy, { recursive: true, filter: (path) => dirname(path) !== join(home, 'lock') });
      states.push(copy);
      return result;
    });
  });
  await create().finally(() => spies.forEach((spy) => spy.mockRestore()));
  // The copies include the states before and after the creation of the topology file.
  expect(new Set(states.map((state) => existsSync(join(state, TOPOLOGY_NAME)))).size).toBe(2);
  return states;
}

function restore(state: string): void {
  rmSync(home, { recursive: true });
  cpSync(state, home, { recursive: true });
  spawned.length = 0;
}

it.each([
  { isMember: false, pd: 0 },
  { isMember: true, pd: 0 },
  { isMember: true, pd: 1 },
])('a migration continues after each step: %o', async ({ isMember, pd }) => {
  for (const state of await statesDuring(() => adopt(isMember, pd))) {
    restore(state);
    await (await adopt(isMember, pd)).start();
    const initializes = spawned.map((args) => args.includes('--init'));
    expect(initializes, state).toEqual([false, ...Array.from({ length: 2 + pd }, () => true)]);
  }
});

it('the folder of an interrupted migration can be deleted, or used by "cluster up"', async () => {
  for (const state of await statesDuring(() => adopt(false))) {
    restore(state);
    if (Playground.exists(home)) {
      expect(await Playground.open(home).down(0), state).toEqual([]);
      expect(existsSync(home), state).toBe(false);
    }
    expect((await up()).started, state).toHaveLength(4);
    expect(existsSync(join(home, 'pending_member')), state).toBe(false);
    expect(existsSync(join(workdir, 'CURRENT')), state).toBe(true);
  }
});

it('"cluster up" continues after each step', async () => {
  for (const state of await statesDuring(up)) {
    restore(state);
    expect((await up()).started, state).toEqual(['node-1', 'node-2', 'node-3', 'pd']);
  }
});

it.each([
  { stores: 'store-{id}', filled: [] },
  { stores: 'home/node-{id}/data', filled: [2] },
  { stores: 'home/node-{id}/data', filled: [] },
])('a migration does not initialize the emptied store of another cluster: %o', async ({ stores, filled }) => {
  const workdirTemplate = join(root, stores);
  const topology = newTopology({ nodes: 3, host: '127.0.0.1', ports: [1, 2, 3], workdirTemplate });
  workdir = workdirTemplate.replace('{id}', '1');
  for (const id of [1, ...filled]) fill(workdirTemplate.replace('{id}', String(id)));
  mkdirSync(home, { recursive: true });
  writeTopology(join(home, TOPOLOGY_NAME), { ...topology, cluster_id: 'shop' });
  await expect((await adopt(true)).start()).rejects.toThrow('No cluster has been created');
  expect(spawned).toEqual([]);
});

it('keeps a file with the name of the draft in a folder that no playground has used', async () => {
  const file = join(home, `${TOPOLOGY_NAME}.new`);
  mkdirSync(home);
  writeFileSync(file, 'mine');
  await expect(up()).rejects.toThrow('it holds other files');
  await expect(adopt(false)).rejects.toThrow('it holds other files');
  expect(readFileSync(file, 'utf8')).toBe('mine');
});

it('does not replace a link to a topology file that is missing', async () => {
  const [link, target] = [join(home, TOPOLOGY_NAME), join(root, 'unmounted')];
  mkdirSync(home);
  symlinkSync(target, link);
  await expect(up()).rejects.toThrow('already exists');
  await expect(adopt(false)).rejects.toThrow('already exists');
  expect(readlinkSync(link)).toBe(target);
  expect(existsSync(join(home, 'pending_member'))).toBe(false);
});

it('does not trust the leftovers of a migration for a topology that the user has put beside them', async () => {
  const workdirTemplate = join(root, 'store-{id}');
  const topology = newTopology({ nodes: 3, host: '127.0.0.1', ports: [1, 2, 3], workdirTemplate });
  workdir = join(root, 'store-1');
  fill(workdir);
  const states = (await statesDuring(() => adopt(true))).filter((state) => existsSync(join(state, 'pending_member')));
  expect(states).not.toEqual([]);
  for (const state of states) {
    restore(state);
    rmSync(join(home, TOPOLOGY_NAME), { force: true });
    writeTopology(join(home, TOPOLOGY_NAME), { ...topology, cluster_id: 'shop' });
    await expect(Playground.open(home).down(0), state).rejects.toThrow('has started no node there');
    await expect((await adopt(true)).start(), state).rejects.toThrow('No cluster has been created');
  }
});
