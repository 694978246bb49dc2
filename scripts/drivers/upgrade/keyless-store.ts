/** An encrypted cluster that was upgraded refuses a store without a key, and admits the same store with one. */

import { readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { check } from '../chaos/run.js';
import type { Testbed } from '../chaos/testbed.js';
import { operate } from './operator.js';

const KEY_FLAG = '--encryption-key-file';

/** Replaces the disk of the last store. */
export async function checkKeylessStoreIsRefused(bed: Testbed): Promise<void> {
  const { cluster, run } = bed;
  await run.until(
    'the cluster remembers that all stores have a key',
    async () => (await operate(bed, 'encryption')).rule === 'all',
  );
  const store = cluster.stores.at(-1)!;
  const workdir = cluster.workdirOf(store);
  await cluster.end(store, 'SIGKILL');
  rmSync(workdir, { recursive: true });
  const logBytes = statSync(cluster.logOf(store)).size;
  const command = store.command.toSpliced(store.command.indexOf(KEY_FLAG), 2);
  const child = cluster.run({ ...store, command }, ['--join'], true);
  try {
    await run.until('the store without a key exits', () => child.exitCode !== null);
  } finally {
    child.kill('SIGKILL');
  }
  const log = readFileSync(cluster.logOf(store)).subarray(logBytes).toString();
  check(
    child.exitCode !== 0 && log.includes('Cannot join without a key'),
    () => `${store.name} exited with status ${child.exitCode}: ${log}`,
  );
  check(
    !log.includes('snapshot installed') && !readdirSync(workdir).some((name) => name.endsWith('.sst')),
    () => `${store.name} has received rows without a key`,
  );
  rmSync(workdir, { recursive: true });
  cluster.run(store, ['--join']);
  await bed.untilReady();
}
