/** The commands that a local cluster suggests can be pasted into a shell. */

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { newTopology, TOPOLOGY_NAME, writeTopology } from '../../../src/cluster/config/topology-file.js';
import { Playground } from '../../../src/tools/local-cluster/playground.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

it('quotes a home whose path has a space', () => {
  const home = join(temporaryDirectory(), 'my cluster');
  mkdirSync(home);
  const topology = newTopology({
    nodes: 1,
    host: '127.0.0.1',
    ports: [1],
    workdirTemplate: './node-{id}/data',
  });
  writeTopology(join(home, TOPOLOGY_NAME), topology);
  // Windows uses double quotes.
  expect(Playground.open(home).unhealthy('node-1 does not answer').hint.replaceAll('"', "'")).toContain(
    `--home '${home}'`,
  );
});
