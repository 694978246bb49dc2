import { expect, it } from 'vitest';
import type { ClusterNode } from '../../../src/server/store/node.js';
import { startThreeStores } from '../../server/loopback-stores.js';
import { regionsCutAt } from '../../support/simulated-world.js';
import { nokvAsync } from '../support/in-thread.js';
import type { Run } from '../support/spawn.js';

/** The command runs asynchronously, because the stores run in this process. */
const nokv = (...args: string[]): Promise<Run> => nokvAsync(args);

function replicaOf({ stdout }: Run, storeId: number): unknown {
  const { data } = JSON.parse(stdout) as { data: { replicas: { store_id: number }[] } };
  return data.replicas.find((one) => one.store_id === storeId);
}

it('regions verify names a replica that differs, and one that does not answer', async () => {
  const { nodes, addresses } = await startThreeStores();
  const at = ['--cluster', addresses.join(',')];
  for (const key of ['a', 'b', 'c']) expect((await nokv('put', key, '1', ...at)).status).toBe(0);
  const verify = (): Promise<Run> => nokv('regions', 'verify', '--json', ...at);

  const same = await verify();
  expect(same.status).toBe(0);
  const { data } = JSON.parse(same.stdout) as { data: { digest: string; replicas: object[] } };
  expect(data).toMatchObject({ rows: 3, bytes: 6 });
  expect(data.replicas).toHaveLength(3);
  for (const one of data.replicas) {
    expect(one).toMatchObject({ digest: data.digest, difference: null, problem: '' });
  }

  const last = nodes[2] as ClusterNode;
  const [newest] = [...last.db.db.versions('b')];
  await last.db.db.put('b', '2', { version: newest?.version ?? 0 });
  const different = await verify();
  expect(different.status).toBe(1);
  expect(JSON.parse(different.stdout)).toMatchObject({
    ok: false,
    error: { code: 'NOKV_DIFFERENT' },
    data: { rows: 3 },
  });
  expect(replicaOf(different, 3)).toMatchObject({
    difference: { family: 'default', from_utf8: 'b', to_utf8: 'c' },
  });

  await last.close();
  const silent = await verify();
  expect(silent.status).toBe(4);
  expect(silent.stdout).toContain('NOKV_UNHEALTHY');
  expect(replicaOf(silent, 3)).toMatchObject({ digest: null, problem: 'does not answer' });
});

it('names a stopped store once, however many regions it has, and says what to do', async () => {
  const { nodes, addresses } = await startThreeStores({ regions: regionsCutAt(['m'], [1, 2, 3]) });
  const at = ['--cluster', addresses[0]!, '--json'];
  for (const key of ['a', 'z']) expect((await nokv('put', key, '1', ...at)).status).toBe(0);
  await nodes.at(-1)?.close();
  expect(JSON.parse((await nokv('regions', 'verify', ...at)).stdout)).toMatchObject({
    error: { message: `Cannot compare all replicas: ${addresses[2]}` },
  });
  expect(JSON.parse((await nokv('regions', ...at)).stdout)).toMatchObject({
    error: {
      code: 'NOKV_UNHEALTHY',
      hint: expect.stringContaining('nokv stores remove') as string,
    },
  });
});
