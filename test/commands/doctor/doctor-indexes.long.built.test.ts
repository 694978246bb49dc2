import { expect, it } from 'vitest';
import { connect } from '../../../src/library/client/index.js';
import type { Diagnosis } from '../../../src/tools/diagnose/checks/diagnosis.js';
import { startSmallCluster } from '../support/small-cluster.js';
import { nokv, outputOf } from '../support/spawn.js';

const { address } = await startSmallCluster();

/** The doctor reads the indexes only of a healthy cluster, and an overloaded machine may show a fault for a while. */
function indexFindings(): Diagnosis['findings'] | undefined {
  const { data } = JSON.parse(nokv(['doctor', '--cluster', address, '--json']).stdout) as { data: Diagnosis };
  return data.is_healthy ? data.findings.filter(({ id }) => id.startsWith('index')) : undefined;
}

it('the doctor of a cluster finds an unfinished rebuild, and its command finishes it', async () => {
  await using client = await connect([address]);
  const users = await client.define('users', {});
  await users.batch(Array.from({ length: 1500 }, (_, i) => ({ type: 'put', key: `u${i}`, value: { city: i } })));
  await users.index('city', { fields: ['city'] });
  const controller = new AbortController();
  const onProgress = (): void => controller.abort(new Error('stopped'));
  await expect(users.rebuild({ signal: controller.signal, onProgress })).rejects.toThrow('stopped');
  const command = `index rebuild city --collection users --cluster ${address}`;
  await expect
    .poll(indexFindings)
    .toMatchObject([{ id: 'index-unfinished', severity: 'note', commands: [`nokv ${command}`] }]);
  outputOf(nokv(command.split(' ')));
  await expect.poll(indexFindings).toEqual([]);
});
