/** `nokv clients` and `clients close` with real processes. */

import { expect, it } from 'vitest';
import { NokvProcess } from '../support/nokv-process.js';
import { startSmallCluster } from '../support/small-cluster.js';
import { dataOf, nokv, outputOf } from '../support/spawn.js';

interface Listed {
  readonly programs: readonly { program: string; connections: readonly { id: string; watches: number }[] }[];
}

const { address, storeLog } = await startSmallCluster();
const run = (...args: string[]) => nokv([...args, '--cluster', address]);

it('lists a watching process, which goes on after its connection is closed', async () => {
  const watcher = new NokvProcess(['watch', '--cluster', address]);
  const isWatcher = ({ program }: Listed['programs'][number]) => program.startsWith(`${watcher.child.pid}@`);
  let id: string | undefined;
  while (id === undefined) {
    const { programs } = dataOf(run('clients', '--json')) as Listed;
    id = programs.find(isWatcher)?.connections.find(({ watches }) => watches === 1)?.id;
    await new Promise(setImmediate);
  }
  expect(outputOf(run('clients'))).toMatch(new RegExp(`^${watcher.child.pid}@\\S+ +- +127.0.0.1:\\d+ +${id} `, 'm'));
  expect(outputOf(run('clients', 'close', id))).toContain(`closed ${id} from 127.0.0.1:`);
  expect([run('clients', 'close', id).status, run('clients', 'close', 'nonsense').status]).toEqual([3, 2]);
  outputOf(run('put', 'after-the-close', 'v'));
  await watcher.line('after-the-close');
  while (!storeLog().includes('audit: connection closed')) await new Promise(setImmediate);
});
