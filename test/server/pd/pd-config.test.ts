import { join } from 'node:path';
import { expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { newTopology, writeTopology } from '../../../src/cluster/config/topology-file.js';
import { readPdConfig } from '../../../src/server/pd/pd-config.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

it.each([
  [6, 1],
  [1024, 16],
])('with regions of %i MiB, PD merges only up to %i MiB', (regionMib, mergeMib) => {
  const home = temporaryDirectory();
  const config = join(home, 'raft_config.json');
  const pd = { ports: [2], workdirTemplate: join(home, '{name}') };
  const stores = { nodes: 1, host: '127.0.0.1', ports: [1], workdirTemplate: join(home, '{id}') };
  writeTopology(config, newTopology({ ...stores, pd, regionBytes: regionMib * MIB }));
  expect(readPdConfig(config, 1, 'host', undefined).schedule?.mergeBytes).toBe(mergeMib * MIB);
});
