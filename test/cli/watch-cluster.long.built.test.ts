/** Tests `watch` on real node processes, one of which is killed while clients write. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { type ClusterClient, connect } from '../../src/client/index.js';
import { writeClusterFile } from './cluster-at-own-ports.js';
import { cleanEnv, RUN_JS } from './spawn.js';

const base = mkdtempSync(join(tmpdir(), 'nokv-watch-'));
const home = join(base, 'home');
const END = 'zz';
let addresses = '';
let db: ClusterClient;

interface Node {
  readonly pid: number;
  readonly address: string;
  readonly name: string;
}

function nokv(...args: string[]): string {
  const env = cleanEnv({ NOKV_HOME: home });
  const run = spawnSync(process.execPath, [RUN_JS, ...args], { encoding: 'utf8', env });
  if (run.status !== 0) throw new Error(`nokv ${args.join(' ')}: ${run.stderr}`);
  return run.stdout;
}

const nodes = (): Node[] =>
  (JSON.parse(nokv('cluster', 'ps', '--home', home, '--json')) as { data: { nodes: Node[] } }).data
    .nodes;

beforeAll(async () => {
  await writeClusterFile(home, 3, ['m']);
  nokv('cluster', 'up', '--detach', '--home', home);
  addresses = nodes()
    .filter(({ name }) => name.startsWith('node'))
    .map(({ address }) => address)
    .join();
  db = await connect(addresses);
});

afterAll(async () => {
  await db.close();
  nokv('cluster', 'down', '--yes', '--home', home);
  rmSync(base, { recursive: true, force: true });
});

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

it('delivers every write once and in order while leaders are killed', async () => {
  const told = new Map<string, string[]>();
  const watching = (async () => {
    for await (const change of db.watch()) {
      if (change.type !== 'put') throw new Error(`there is no ${change.type}`);
      const key = text(change.key);
      if (key === END) return;
      told.set(key, [...(told.get(key) ?? []), text(change.value)]);
    }
  })();
  const child = spawn(process.execPath, [RUN_JS, 'watch', 'z', '--json', '--cluster', addresses], {
    env: cleanEnv(),
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const written = new Map<string, string[]>();
  const write = async (key: string): Promise<void> => {
    const values: string[] = [];
    written.set(key, values);
    for (let i = 0; i < 150; i++) {
      await db.put(key, `${i}`);
      values.push(`${i}`);
    }
  };
  // Just after the start, the node that answers may not know the leader.
  const leaderStore = await vi.waitUntil(async () => (await db.status()).regions[0]?.leaderStore, {
    timeout: 30_000,
  });
  const leader = nodes().find(({ name }) => name === `node-${leaderStore}`) as Node;
  const writing = Promise.all(['a', 'b', 'n', 'p'].map(write));
  await vi.waitUntil(() => told.size > 0, { interval: 1, timeout: 30_000 });
  process.kill(leader.pid, 'SIGKILL');
  await writing;
  nokv('cluster', 'start', '--home', home);
  await db.put(END, 'over');
  await watching;
  expect([...told].sort()).toEqual([...written].sort());
  // The command has started at some point before the second write.
  await db.put('zzz', '1');
  const { value } = await lines.next();
  const change = JSON.parse(value as string) as { type: string; token: string; key_utf8: string };
  expect(change).toMatchObject({ type: 'put', whole: true });
  child.kill('SIGINT');
  const [status] = (await once(child, 'exit')) as [number];
  expect(status).toBe(0);
  await db.put('zzzz', '2', { ttlMs: 60_000 });
  const after = ['--after', change.token, '--cluster', addresses];
  const last = change.key_utf8 === END ? ['put\tzzz\t1'] : [];
  const again = nokv('watch', 'z', '--limit', String(last.length + 1), ...after).trim();
  expect(again.split('\n')).toEqual([
    ...last,
    expect.stringMatching(/^put\tzzzz\t2\texpires 20\d\d/) as unknown,
  ]);
});
