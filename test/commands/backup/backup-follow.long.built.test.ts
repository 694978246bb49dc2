/** `nokv backup follow` as a process: its output, its metrics, its lock, and its end by a signal. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { planRestoreAt } from '../../../src/backup/log/restore-plan.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { connect } from '../../../src/library/client/index.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { apply, type Rows } from '../../tools/cluster-backup/followed-world.js';
import { NokvProcess } from '../support/nokv-process.js';
import { startSmallCluster } from '../support/small-cluster.js';
import { nokv, type Run } from '../support/spawn.js';

const { address } = await startSmallCluster();
const base = suiteDirectory();
const target = join(base, 'backups');
const FOLLOW = ['backup', 'follow', '--cluster', address, '--to', target];

it('continues after kill -9, and stores the last writes when it is stopped', async () => {
  const db = await connect(address);
  const first = new NokvProcess([...FOLLOW, '--json', '--metrics-addr', '127.0.0.1:0']);
  await first.printed('"covered"');
  const { metrics } = JSON.parse(first.stdout.split('\n')[0] as string) as { metrics: string };
  const page = await (await fetch(`${metrics}/metrics`)).text();
  expect(page).toMatch(/^nokv_backup_log_lag_seconds \d/m);
  const statusOf = async (path: string): Promise<number> => (await fetch(metrics + path)).status;
  expect([await statusOf('/health'), await statusOf('/debug/pprof/heap')]).toEqual([200, 404]);
  const refused = nokv(FOLLOW);
  expect(refused.status).toBe(5);
  expect(refused.stderr).toContain('hint: Wait until that process has finished');
  await first.end('SIGKILL');

  await db.put('a', 'while no follower ran');
  const second = await new NokvProcess(FOLLOW).printed('the target can restore');
  await db.put('b', 'just before the end');
  await db.close();
  expect(await second.end('SIGTERM')).toBe(0);
  expect(second.stdout).toMatch(/stopped at .* and 0 full backups\n$/);

  const plan = await planRestoreAt(await openTarget(createNodeEnv(), target), 'latest');
  const rows: Rows = new Map();
  for await (const changes of plan.changes()) apply(rows, changes);
  expect([...rows.values()]).toEqual(['while no follower ran', 'just before the end']);
});

it('leaves a target whose restore says what it applies, compares and cannot read', () => {
  const restore = (name: string, ...flags: string[]): Run =>
    nokv(['backup', 'restore', '--from', target, '--to', join(base, name), ...flags]);
  const latest = restore('latest');
  expect(latest.stdout).toContain('and the changes up to');
  expect(latest.stderr).not.toContain('warning');
  expect(latest.stdout).toContain('with the backup before the changes');
  expect(restore('local', '--at', '2026-12-24T18:00').stderr).toContain('hint: Write it with a time zone');
  writeFileSync(join(target, '000001.backup'), 'corrupt');
  expect(restore('corrupt', '--id', '1').stderr).toContain('hint: Run "nokv backup verify"');
});

it('refuses a limit that an election would exceed', () => {
  expect(nokv([...FOLLOW, '--max-lag', '5s']).stderr).toContain('--max-lag must be at least 1m');
});
