/** Tests `watch` on real node processes, one of which is killed while clients write. */

import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { type ClusterClient, connect } from '../../../src/library/client/index.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { text } from '../../support/utf8.js';
import { NokvProcess } from '../support/nokv-process.js';
import { nodesOf, playgroundAt, writeClusterFile } from '../support/playground.js';
import { nokv, outputOf } from '../support/spawn.js';

const base = suiteDirectory();
const home = playgroundAt(join(base, 'home'));
const END = 'zz';
let addresses = '';
let db: ClusterClient;

const run = (...args: string[]): string => outputOf(nokv(args, { NOKV_HOME: home }));

beforeAll(async () => {
  await writeClusterFile(home, 3, ['m']);
  run('cluster', 'up', '--detach', '--home', home);
  addresses = nodesOf(home)
    .filter(({ name }) => name.startsWith('node'))
    .map(({ address }) => address)
    .join();
  db = await connect(addresses);
});

afterAll(() => db.close());

it('delivers every write once and in order while leaders are killed', async () => {
  const delivered = new Map<string, string[]>();
  const watching = (async () => {
    for await (const change of db.watch()) {
      if (change.type !== 'put') throw new Error(`there is no ${change.type}`);
      const key = text(change.key);
      if (key === END) return;
      delivered.set(key, [...(delivered.get(key) ?? []), text(change.value)]);
    }
  })();
  const command = new NokvProcess(['watch', 'z', '--json', '--cluster', addresses]);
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
  const leader = nodesOf(home).find(({ name }) => name === `node-${leaderStore}`)!;
  const writing = Promise.all(['a', 'b', 'n', 'p'].map(write));
  await vi.waitUntil(() => delivered.size > 0, { interval: 1, timeout: 30_000 });
  process.kill(leader.pid!, 'SIGKILL');
  await writing;
  run('cluster', 'start', '--home', home);
  await db.put(END, 'over');
  await watching;
  expect([...delivered].sort()).toEqual([...written].sort());
  // The command has started at some point before the second write.
  await db.put('zzz', '1');
  const change = JSON.parse(await command.line()) as {
    type: string;
    token: string;
    key_utf8: string;
  };
  expect(change).toMatchObject({ type: 'put', whole: true });
  expect(await command.end('SIGINT')).toBe(0);
  await db.put('zzzz', '2', { ttlMs: 60_000 });
  const after = ['--after', change.token, '--cluster', addresses];
  const last = change.key_utf8 === END ? ['put\tzzz\t1'] : [];
  const again = run('watch', 'z', '--limit', String(last.length + 1), ...after).trim();
  expect(again.split('\n')).toEqual([...last, expect.stringMatching(/^put\tzzzz\t2\texpires 20\d\d/) as unknown]);
});
