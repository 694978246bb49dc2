/**
 * A cluster of real processes with keys keeps its rows through faults and operations, and stores none of them
 * unencrypted.
 */

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster, type Node } from '../../../scripts/lib/cluster.js';
import { connect } from '../../../src/library/client/index.js';
import { nokvAsync, outputOf, type Run } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { IS_FULL } from '../../support/depth.js';
import { freePorts } from '../../support/port-blocks.js';

const [OLD, NEW, BACKUP] = ['a1', 'b2', 'c3'].map((byte) => byte.repeat(32));
/** Logs may quote the keys of rows, so keys and values have different markers. */
const [IN_KEYS, IN_VALUES] = ['marked-key', 'marked-value'];
const ROWS_PER_STEP = IS_FULL ? 5000 : 100;
const OPTIONS = { keyEncoding: 'utf8', valueEncoding: 'utf8', timeoutMs: 300_000 } as const;
const PATIENTLY = { timeout: 300_000, interval: 200 };

/** The rows of each step lie on both sides of the split. Every tenth value is large enough for the value log. */
const rowOf = (n: number) => ({
  key: `${IN_KEYS}:${n % 2 === 0 ? 'a' : 'z'}:${n}`,
  value: `${IN_VALUES} ${n} `.repeat(n % 10 === 0 ? 500 : 3),
});

async function started(home: string, options: Parameters<typeof Cluster.start>[1]) {
  const cluster = await Cluster.start(home, options);
  onTestFinished(() => cluster.stop('SIGKILL').then(() => cluster.kill()));
  expect(cluster.problem).toBeUndefined();
  return cluster;
}

async function withRedis<T>({ port }: Node, use: (redis: Redis) => Promise<T>): Promise<T> {
  const redis = new Redis(port, '127.0.0.1', { maxRetriesPerRequest: null });
  redis.on('error', () => undefined);
  return use(redis).finally(() => redis.disconnect());
}

async function expectRows({ addresses }: Cluster, count: number): Promise<void> {
  await using db = await connect(addresses, OPTIONS);
  const rows = Array.from({ length: count }, (_, n) => rowOf(n));
  expect(await db.getMany(rows.map(({ key }) => key))).toEqual(rows.map(({ value }) => value));
}

it('survives kills, a split, a rejoin, a change of keys and a restore', async () => {
  const [keys, home] = [temporaryDirectory(), temporaryDirectory()];
  const keyFile = join(keys, 'nodes.key');
  for (const [name, key] of Object.entries({ nodes: OLD, old: OLD, new: NEW, backup: BACKUP })) {
    writeFileSync(join(keys, `${name}.key`), `${key}\n`);
  }
  const run = (line: string, ...more: string[]): Promise<Run> => nokvAsync([...line.split(' '), ...more], {}, keys);
  const succeed = async (line: string, ...more: string[]) => outputOf(await run(line, ...more));

  const cluster = await started(join(home, 'first'), { keyFile, gateways: 1 });
  const [first, , third] = cluster.stores as [Node, Node, Node];
  const at = `--cluster ${cluster.addresses.join(',')}`;
  let count = 0;
  const write = async (): Promise<void> => {
    await using db = await connect(cluster.addresses, OPTIONS);
    for (const end = count + ROWS_PER_STEP; count < end; count += 50) {
      await db.batch(Array.from({ length: 50 }, (_, i) => ({ type: 'put', ...rowOf(count + i) })));
    }
  };

  // The gateway of a cluster stores nothing itself, so a second one runs on a workdir of its own.
  const [port = 0] = await freePorts(1);
  const ownWorkdir = join(home, 'first', 'own');
  const command = ['redis', '--workdir', ownWorkdir, '--addr', `127.0.0.1:${port}`];
  command.push('--encryption-key-file', keyFile);
  const own: Node = { ...first, name: 'own', port, command, process: undefined };
  cluster.run(own);
  onTestFinished(() => cluster.end(own, 'SIGKILL'));
  const gateways = [...cluster.gateways, own];
  const killAndRestart = async (): Promise<void> => {
    await Promise.all([cluster.stop('SIGKILL'), cluster.end(own, 'SIGKILL')]);
    for (const node of [...cluster.nodes, own]) cluster.run(node);
    await cluster.untilReady();
    for (const node of cluster.gateways) cluster.run(node);
  };

  await write();
  for (const node of gateways) await withRedis(node, (redis) => redis.hset('h', 'f', IN_VALUES));
  await succeed(`regions split ${IN_KEYS}:m ${at}`);
  await cluster.end(third, 'SIGKILL');
  await write();

  // The emptied store can get its replicas only from snapshots.
  const thirdWorkdir = cluster.workdirOf(third);
  const rejoin = `stores rejoin ${at} --encryption-key-file old.key --workdir`;
  await succeed(rejoin, thirdWorkdir);
  cluster.run(third);
  const votersOfThird = async (): Promise<number | undefined> =>
    (await cluster.statuses([third]))
      .get(third.name)
      ?.regions.filter(({ role, applied }) => applied > 0 && /leader|follower/.test(role)).length;
  await expect.poll(votersOfThird, PATIENTLY).toBe(2);
  await cluster.untilReady();

  // The keys change while the processes run. They then restart with only the new key.
  for (const node of [...cluster.nodes, own]) {
    await succeed('key change --from-file old.key --to-file new.key --of', cluster.workdirOf(node));
  }
  await write();
  writeFileSync(keyFile, `${NEW}\n`);
  await killAndRestart();
  await expectRows(cluster, count);
  for (const node of gateways) expect(await withRedis(node, (redis) => redis.hget('h', 'f'))).toBe(IN_VALUES);

  const target = join(home, 'backups');
  for (const verb of ['create', 'follow']) {
    const refused = await run(`backup ${verb} ${at} --to`, target);
    expect([refused.status, refused.stderr]).toEqual([2, expect.stringContaining('is encrypted')]);
  }
  await succeed(`backup create ${at} --backup-key-file none --to plain`);
  await succeed(`backup create ${at} --backup-key-file backup.key --to`, target);
  await Promise.all([cluster.stop(), cluster.end(own, 'SIGTERM')]);
  const last = rowOf(ROWS_PER_STEP + 1);
  const get = `get ${last.key} --encryption-key-file`;
  expect(await succeed(`${get} new.key --workdir`, thirdWorkdir)).toContain(last.value);
  expect((await run(`${get} old.key --workdir`, thirdWorkdir)).stderr).toContain('another key');

  const second = await started(join(home, 'second'), { keyFile, stores: 1 });
  const restore = `backup restore --cluster ${second.addresses.join(',')} --backup-key-file backup.key`;
  await succeed(`${restore} --from`, target);
  await expectRows(second, count);
  await second.stop('SIGKILL');
  expect([cluster.problem, second.problem]).toEqual([undefined, undefined]);

  const leaksIn = (directory: string): string[] =>
    readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) => {
      const path = join(directory, name);
      if (!statSync(path).isFile()) return false;
      const isLog = /^(first|second).[^/\\]+\.log$/.test(name);
      const secrets = [IN_VALUES, OLD, NEW, BACKUP, ...(isLog ? [] : [IN_KEYS])] as string[];
      const content = readFileSync(path);
      return secrets.some((secret) => content.includes(secret));
    });
  // The plain backup shows that the search can find the markers.
  expect(leaksIn(join(keys, 'plain'))).not.toEqual([]);
  expect(leaksIn(home)).toEqual([]);
});
