/**
 * A migration continues in the home folder of an interrupted run, but not in that of a cluster which its workdir has
 * left.
 */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { newTopology, TOPOLOGY_NAME, writeTopology } from '../../../src/cluster/config/topology-file.js';
import { Playground } from '../../../src/tools/local-cluster/playground.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

/**
 * Creates the home folder of two stores that do not run. The first has a database. `stores` is the folder of their
 * workdirs.
 */
function adoptedOnce(stores = '.') {
  const base = temporaryDirectory();
  const home = join(base, 'home');
  const workdirOf = (store: number | string): string => join(base, stores, `store-${store}`);
  const workdirTemplate = workdirOf('{id}');
  const topology = newTopology({ nodes: 2, host: '127.0.0.1', ports: [1, 2], workdirTemplate });
  mkdirSync(home);
  writeTopology(join(home, TOPOLOGY_NAME), topology);
  const adopt = (clusterId: string | undefined, isMember: boolean) =>
    Playground.adopt(home, { workdir: workdirOf(1), clusterId, isMember, storeId: 1 }, 2);
  const fill = (store: number): void => {
    mkdirSync(workdirOf(store));
    writeFileSync(join(workdirOf(store), 'CURRENT'), '');
  };
  fill(1);
  return { adopt, fill, clusterId: topology.cluster_id };
}

const REFUSAL = { code: 'NOKV_INVALID', hint: expect.stringContaining('nokv cluster down') };

it('continues before the other nodes have data, and while the workdir is a member', async () => {
  const { adopt, fill, clusterId } = adoptedOnce();
  expect((await adopt(undefined, false)).topology.cluster_id).toBe(clusterId);
  fill(2);
  expect((await adopt(clusterId, true)).topology.cluster_id).toBe(clusterId);
});

it('refuses a workdir that was rolled back, wholly or partly, or has joined another cluster', async () => {
  const { adopt, fill, clusterId } = adoptedOnce();
  await expect(adopt('other', true)).rejects.toMatchObject(REFUSAL);
  fill(2);
  await expect(adopt(undefined, false)).rejects.toMatchObject(REFUSAL);
  await expect(adopt(clusterId, false)).rejects.toMatchObject(REFUSAL);
});

it('does not suggest deleting a home folder that contains the workdir', async () => {
  const { adopt, fill } = adoptedOnce('home');
  fill(2);
  await expect(adopt(undefined, false)).rejects.toMatchObject({
    hint: 'Name a new folder with --home',
  });
});
