/** The start of a private playground closes the folders that an earlier release has left open to other users. */

import { chmodSync, mkdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { IoError } from '../../../src/base/errors.js';
import { newTopology, TOPOLOGY_NAME, writeTopology } from '../../../src/cluster/config/topology-file.js';
import { NodeFs } from '../../../src/env/node-fs.js';
import { NodeProcess } from '../../../src/tools/local-cluster/node-process.js';
import { OPEN_FILE_NAME } from '../../../src/tools/local-cluster/open-file.js';
import { Playground } from '../../../src/tools/local-cluster/playground.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasPosix } from '../../support/requires.js';

/** Creates a home folder of two stores that have run, with the modes of 0.10.0. No process is started. */
function openHome(workdirTemplate: string) {
  const spawn = vi.spyOn(NodeProcess, 'start').mockReturnValue();
  onTestFinished(() => void vi.restoreAllMocks());
  const home = join(temporaryDirectory(), 'home');
  const workdirs = ['1', '2'].map((id) => workdirTemplate.replace('{id}', id));
  for (const name of ['.', 'node-1', 'node-2', ...workdirs]) {
    mkdirSync(join(home, name), { recursive: true });
    chmodSync(join(home, name), 0o755);
  }
  for (const name of ['node-1', 'node-2']) writeFileSync(join(home, name, 'member'), '');
  const topology = newTopology({ nodes: 2, host: '127.0.0.1', ports: [1, 2], workdirTemplate });
  writeTopology(join(home, TOPOLOGY_NAME), topology);
  const modesOf = (...names: string[]): number[] => names.map((name) => statSync(join(home, name)).mode & 0o777);
  return { home, spawn, modesOf, start: (name?: string) => Playground.open(home).start(name) };
}

describe.runIf(hasPosix())('a start', () => {
  it("closes the folders of all nodes, but not the home folder, which may be the user's project", async () => {
    const { start, modesOf } = openHome('./node-{id}/data');
    await start('node-1');
    expect(modesOf('node-1', 'node-2', '.')).toEqual([0o700, 0o700, 0o755]);
  });

  it.each([
    ['./store-{id}', 0o700],
    ['../store-{id}', 0o755],
  ])('closes a workdir only if it belongs to the playground: %s', async (template, mode) => {
    const { start, modesOf } = openHome(template);
    await start();
    expect(modesOf(template.replace('{id}', '1'))).toEqual([mode]);
  });

  it('changes nothing behind a link', async () => {
    const { home, start, modesOf } = openHome('./node-{id}/data');
    const topology = newTopology({ nodes: 2, host: '127.0.0.1', ports: [1, 2], workdirTemplate: './link-{id}' });
    mkdirSync(join(home, '../outside'));
    chmodSync(join(home, '../outside'), 0o755);
    symlinkSync('../outside', join(home, 'link-1'));
    rmSync(join(home, TOPOLOGY_NAME));
    writeTopology(join(home, TOPOLOGY_NAME), topology);
    await start();
    expect(modesOf('node-1', '../outside')).toEqual([0o700, 0o755]);
  });

  it('changes nothing with --let-everybody-in', async () => {
    const { home, start, modesOf } = openHome('./node-{id}/data');
    writeFileSync(join(home, OPEN_FILE_NAME), '');
    await start();
    expect(modesOf('node-1', 'node-1/data')).toEqual([0o755, 0o755]);
  });

  it('is refused if it may not close a folder', async () => {
    const { start, spawn } = openHome('./node-{id}/data');
    vi.spyOn(NodeFs.prototype, 'setAccess').mockImplementation((path) => {
      throw new IoError({ op: 'chmod', path, errno: 'EPERM' });
    });
    await expect(start()).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
    expect(spawn).not.toHaveBeenCalled();
  });
});
