/**
 * `nokv cluster up` checks the home folder before it takes the lock, so another command may change the folder during
 * that check.
 */

import { mkdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { newTopology, TOPOLOGY_NAME, writeTopology } from '../../../src/cluster/config/topology-file.js';
import { NodeFs } from '../../../src/env/node-fs.js';
import { Playground } from '../../../src/tools/local-cluster/playground.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

// The tests end at the lock, so they start no node.
vi.mock(import('../../../src/tools/local-cluster/home-lock.js'), async (original) => ({
  ...(await original()),
  withHomeLock: () => Promise.reject(new Error('reached the lock')),
}));

/** Calls `up` in an empty folder, which `change` modifies just before `up` lists it. */
async function upDuring(change: (home: string) => void): Promise<unknown> {
  const home = join(temporaryDirectory(), 'home');
  mkdirSync(home);
  const list = vi.spyOn(NodeFs.prototype, 'list').mockImplementationOnce((path) => {
    change(home);
    return new NodeFs().list(path);
  });
  onTestFinished(() => list.mockRestore());
  return Playground.up(home, {}, 0, new AbortController().signal);
}

it('accepts a folder in which another command has just created the cluster', async () => {
  const up = upDuring((home) => {
    const workdirTemplate = './node-{id}/data';
    const topology = newTopology({ nodes: 1, host: '127.0.0.1', ports: [1], workdirTemplate });
    writeTopology(join(home, TOPOLOGY_NAME), topology);
    mkdirSync(join(home, 'node-1'));
  });
  await expect(up).rejects.toThrow('reached the lock');
});

it('accepts a folder that another command has just deleted', async () => {
  await expect(upDuring((home) => rmdirSync(home))).rejects.toThrow('reached the lock');
});

it('refuses a folder with other files', async () => {
  const up = upDuring((home) => writeFileSync(join(home, 'notes.txt'), ''));
  await expect(up).rejects.toThrow('it holds other files');
});
