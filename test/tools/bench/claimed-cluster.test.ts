/** A benchmark on a simulated cluster deletes and overwrites only the rows of benchmarks. */

import { expect, it } from 'vitest';
import { byteClientOf } from '../../../src/library/client/typed/client-view.js';
import { claimCluster, emptyCluster } from '../../../src/tools/bench/claimed-cluster.js';
import { KEYS_MAX, makeKeys, RecordFinder, RecordHash } from '../../../src/tools/bench/keys.js';
import { atOnce } from '../../../src/tools/bench/slices.js';
import { startCluster } from '../../support/simulated-cluster.js';

const [HASHED, ORDERED] = [atOnce(makeKeys(3, 'hashed')), atOnce(makeKeys(3, 'ordered'))];

function valueOf(record: number): Buffer {
  const value = Buffer.alloc(16);
  value.writeUInt32LE(record);
  return value;
}

async function stage() {
  const world = await startCluster({ stores: [1], pdSize: 0 });
  const client = await world.connect();
  return {
    put: (key: string, value: string | Buffer) => world.settled(client.put(key, value)),
    begin: (isSharing: boolean) =>
      world.settled(claimCluster(byteClientOf(client), isSharing).then(() => emptyCluster(byteClientOf(client)))),
    keys: async () => (await world.settled(client.scan({}).take(20))).map(({ key }) => Buffer.from(key).toString()),
  };
}

it('finds the record of every key that a run can write', () => {
  const [finder, hash] = [new RecordFinder(), new RecordHash()];
  for (let record = KEYS_MAX - 1; record >= 0; record -= 99_991) {
    hash.set(record);
    const key = `user${String(hash.upper).padStart(13, '0')}${String(hash.lower).padStart(6, '0')}`;
    expect(finder.recordOf(key)).toBe(record);
  }
  expect([...HASHED, ...ORDERED].map((key) => finder.recordOf(key))).toEqual([0, 1, 2, 0, 1, 2]);
});

it('deletes the rows of earlier runs, and no key of an application, even one of the same form', async () => {
  const { put, begin, keys } = await stage();
  const others = ['user1541815603606036480', 'user:1', 'username:ada'];
  for (const key of others) await put(key, 'real');
  await expect(begin(false)).rejects.toThrow('has rows that no benchmark wrote');
  expect(await keys()).toEqual(others);
  await begin(true);
  await put(HASHED[1]!, valueOf(1));
  await put(ORDERED[2]!, valueOf(2));
  await put(HASHED[2]!, 'tiny');
  await begin(false);
  expect(await keys()).toEqual(['user', ...others]);
});

it.each([
  ['user', 'Ada'],
  [ORDERED[1]!, 'Ada'],
  [HASHED[2]!, 'Ada Lovelace'],
])('refuses before any change if an application has the key %s', async (key, value) => {
  const { put, begin, keys } = await stage();
  await put(key, value);
  await put(HASHED[0]!, valueOf(0));
  await expect(begin(true)).rejects.toMatchObject({
    hint: expect.stringContaining(`"${key}"`) as string,
  });
  expect(await keys()).toEqual([key, HASHED[0]].sort());
});
