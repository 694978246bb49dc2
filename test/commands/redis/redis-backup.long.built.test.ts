/** `nokv redis --backup-to` as a process: its log survives a kill, and a gateway serves what was restored from it. */

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { shellHome } from '../support/in-shell.js';
import { exchange, RedisProcess } from '../support/redis-process.js';

const { home, run } = shellHome();
const FLAGS = ['--backup-to', join(home, 'backups'), '--metrics-addr', '127.0.0.1:0'];
const READ = 'DBSIZE\r\nGET ""\r\nHGET h f\r\nPEXPIRETIME a\r\nFCALL f 0\r\n';
const LOAD = `FUNCTION LOAD "#!lua name=l\\nredis.register_function('f', function() return 7 end)"`;

async function checkpointOf({ ready }: RedisProcess): Promise<number> {
  const response = await fetch(`${ready.metrics}/debug/vars`);
  return Number(/"checkpoint_ms": ?(\d+)/.exec(await response.text())?.[1] ?? 0);
}

async function servedAt(time: number | string, name: string): Promise<string> {
  const { stderr } = await run(`nokv backup restore --quiet --from backups --at ${time} --to ${name}`);
  expect(stderr).toBe('');
  return exchange((await RedisProcess.start(join(home, name))).port, READ);
}

it('restores the time before a FLUSHALL, and the end of the log after a kill and a stop', async () => {
  const first = await RedisProcess.start(join(home, 'db'), FLAGS);
  await expect.poll(() => checkpointOf(first), { timeout: 30_000 }).toBeGreaterThan(0);
  const many = Array.from({ length: 1100 }, (_, i) => `k${i} v`).join(' ');
  await exchange(first.port, `SET "" e\r\nHSET h f 1\r\nSET a 1 PXAT 9000000000000\r\nMSET ${many}\r\n${LOAD}\r\n`);
  const beforeMs = Date.now();
  await expect.poll(() => checkpointOf(first), { timeout: 30_000 }).toBeGreaterThan(beforeMs);
  const metrics = await (await fetch(`${first.ready.metrics}/metrics`)).text();
  expect(metrics).toMatch(/^nokv_backup_log_lag_seconds [\d.]+$/m);
  await exchange(first.port, 'FLUSHALL\r\n');
  first.signal('SIGKILL');
  await first.ended();

  const second = await RedisProcess.start(join(home, 'db'), FLAGS);
  await exchange(second.port, 'HSET h f 2\r\n');
  second.signal('SIGTERM');
  expect((await second.ended()).status).toBe(0);
  expect(await servedAt(beforeMs, 'before')).toBe(':1103\r\n$1\r\ne\r\n$1\r\n1\r\n:9000000000000\r\n:7\r\n');
  expect(await servedAt('latest', 'latest')).toBe(':1\r\n$-1\r\n$1\r\n2\r\n:-2\r\n:7\r\n');
  expect((await run('ls backups/*.backup')).stdout).toBe('backups/000001.backup\n');
});

it('is refused for a cluster', async () => {
  const { stderr } = await run('nokv redis --cluster 127.0.0.1:1 --backup-to elsewhere');
  expect(stderr).toContain('nokv backup follow');
});
