/** `nokv backup create --cluster` against real processes, whose workers read the stores' memtables and value logs. */

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { connect } from '../../../src/library/client/index.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { startSmallCluster } from '../support/small-cluster.js';
import { nokv } from '../support/spawn.js';

const base = suiteDirectory();
const { address } = await startSmallCluster();

it('backs up a cluster, and gives a value above the size of a table its own table', async () => {
  const db = await connect(address);
  await db.put('a', 'small');
  await db.put('b', new Uint8Array(9 << 20));
  await db.put('c', 'small');
  await db.close();
  const target = join(base, 'backups');
  const made = nokv(['backup', 'create', '--cluster', address, '--to', target, '--json']);
  expect(JSON.parse(made.stdout)).toMatchObject({
    data: { id: 1, files: 3, cluster: { id: 'small', rows: 3 } },
  });
  expect(nokv(['backup', 'verify', '--from', target]).status).toBe(0);
});
