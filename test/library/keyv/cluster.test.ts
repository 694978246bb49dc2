/** The adapters on a simulated cluster. test/library/level/suite.long.test.ts has the rest of `ClusterLevel`. */

import { expect, it } from 'vitest';
import { KeyvNokv } from '../../../src/library/keyv/index.js';
import { ClusterLevel } from '../../../src/library/level/index.js';
import { startCluster } from '../../support/simulated-cluster.js';
import { loadPackage } from './packages.js';

type Cache = Omit<KeyvNokv, 'opts'>;
const { Keyv } = await loadPackage<{ Keyv: new (store: KeyvNokv, options: object) => Cache }>('keyv');

it('stores the namespaces of keyv in several regions, and keeps the order of its writes', async () => {
  const world = await startCluster({ cuts: ['pages:m'], stores: [1] });
  const client = await world.connect();
  const pages = new Keyv(new KeyvNokv(client), { namespace: 'pages' });
  const users = new Keyv(new KeyvNokv(client), { namespace: 'users' });
  const program = async (): Promise<void> => {
    await pages.setMany(['a', 'z'].map((key) => ({ key, value: { key } })));
    await users.set('ada', 1815, 60_000);
    expect(await pages.getMany(['a', 'b', 'z'])).toEqual([{ key: 'a' }, undefined, { key: 'z' }]);
    expect([await pages.has('a'), await pages.hasMany(['b', 'z'])]).toEqual([true, [false, true]]);
    expect((await client.scan({ prefix: 'users:' }).next())?.expiresAt).toBeGreaterThan(0);
    const store = new KeyvNokv(client.collection('own'));
    const results = await Promise.all([store.delete('k'), store.set('k', 'v')]);
    expect([results, await store.delete('k')]).toEqual([[false, true], true]);
    const keys: string[] = [];
    for await (const [key] of new KeyvNokv(client).iterator('pages')) keys.push(key);
    expect(keys).toEqual(['pages:a', 'pages:z']);
    await pages.clear();
    await pages.disconnect();
    expect([await client.count(), await users.get('ada')]).toEqual([1, 1815]);
  };
  await world.settled(program());
  const typed = client.collection('typed', { valueEncoding: 'json' });
  expect(() => new KeyvNokv(typed as never)).toThrow('without encodings');
  expect(() => new ClusterLevel(typed as never)).toThrow('without encodings');
  // The address is invalid, so no connection is attempted even if the option is accepted.
  const encoded = new KeyvNokv('nokv://', { valueEncoding: 'json' } as object);
  await expect(encoded.has('a')).rejects.toThrow('takes no encodings');
});
