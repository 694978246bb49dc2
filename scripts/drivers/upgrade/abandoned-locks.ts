/**
 * Locks that killed clients leave behind: one transaction has committed its primary key, and another has only
 * prewritten.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { check, checkEqual, Violation } from '../chaos/run.js';
import type { Testbed } from '../chaos/testbed.js';

/** The keys have three regions to themselves, so the region status shows their locks, and no workload resolves them. */
export const LOCK_CUTS = ['abandoned/m', 'abandoned/t', 'abandoned0'];
const COMMITTED = ['abandoned/a/committed', 'abandoned/m/committed'] as const;
const PREWRITTEN = ['abandoned/a/prewritten', 'abandoned/t/prewritten'] as const;
const PROGRAM = fileURLToPath(new URL('dying-client.mjs', import.meta.url));

/** A store resolves such locks by itself after 10 to 20 seconds, so the caller must kill the cluster next. */
export async function abandonLocks(bed: Testbed, build: string): Promise<void> {
  const committer = await startClient(bed, build, COMMITTED);
  const prewriter = await startClient(bed, build, PREWRITTEN);
  committer.send('commit');
  await once(committer, 'exit');
  const isLocked = await areLocked(bed, [COMMITTED[1]]);
  check(isLocked, () => 'void: the client was killed too late to leave its secondary lock');

  for (const proxy of bed.proxies) proxy.mute();
  prewriter.send('commit');
  await bed.run.until('the client has prewritten both keys', () => areLocked(bed, PREWRITTEN));
  prewriter.kill('SIGKILL');
  await once(prewriter, 'exit');
  for (const proxy of bed.proxies) proxy.heal();
}

async function startClient({ run, cluster }: Testbed, build: string, keys: readonly string[]): Promise<ChildProcess> {
  const child = fork(PROGRAM, [build, cluster.addresses.join(','), ...keys], { execArgv: [] });
  child.on('exit', (status) => {
    if (status !== null) run.fail(new Violation(`the client that should be killed exited with status ${status}`));
  });
  await once(child, 'message');
  return child;
}

async function areLocked(bed: Testbed, keys: readonly string[]): Promise<boolean> {
  const regions = await Promise.all(keys.map((key) => bed.regionOf(key)));
  return regions.every(({ hasLocks }) => hasLocks);
}

/** A reader must roll the committed transaction forward and the other one back. It reads the secondary keys first. */
export async function checkLocksResolve(get: (key: string) => Promise<string | undefined>): Promise<void> {
  const values = [];
  for (const key of [COMMITTED[1], PREWRITTEN[1], COMMITTED[0], PREWRITTEN[0]]) {
    values.push((await get(key)) ?? 'absent');
  }
  checkEqual(values, ['written', 'absent', 'written', 'absent'], 'the rows of the killed clients');
}
