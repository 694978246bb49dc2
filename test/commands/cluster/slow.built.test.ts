/** `nokv slow` with real processes. */

import { expect, it } from 'vitest';
import { startSmallCluster } from '../support/small-cluster.js';
import { nokv } from '../support/spawn.js';

const { address, killPd } = await startSmallCluster();

it('exits with status 4 if the records of a node are missing', async () => {
  expect(nokv(['slow', '--cluster', address]).status).toBe(0);
  await killPd();
  expect(nokv(['slow', '--cluster', address])).toMatchObject({
    status: 4,
    stderr: expect.stringContaining('The list is incomplete: PD is missing') as string,
  });
});
