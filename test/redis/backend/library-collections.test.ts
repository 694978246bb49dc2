/** Both backends leave the collections of the library alone, and keep the Redis keys that resemble their rows. */

import { describe, expect, it } from 'vitest';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { splitCollectionKey } from '../../../src/base/rows/collection-key.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { ClusterClient } from '../../../src/library/client/cluster-client.js';
import { ALL_KEYS, type Backend } from '../../../src/redis/backend.js';
import { openEmbeddedBackend } from '../../../src/redis/backend/embedded/embedded-backend.js';
import { COUNT_KEY, encodeCount, noCounts } from '../../../src/redis/backend/embedded/layout.js';
import { FIRST_PAGE, keyPageAt } from '../../../src/redis/cache/key-pages.js';
import { keyOfRow, rowKeyOf } from '../../../src/redis/rows/row-keys.js';
import { storedKey } from '../../conformance/forms.js';
import { openSim } from '../../engine/db-fixture.js';
import { hexOf, markedHashes } from '../../support/marked-hashes.js';
import { OneNodeCluster } from './cluster/cluster-fixture.js';

const ROWS = Array.from({ length: 300 }, (_, i) => storedKey([i % 2 === 0 ? 'notes' : 'users'], `k${i}`));
const PUTS = ROWS.map((key) => ({ type: 'put', key, value: 'row' }) as const);
/** The second key is also that of a collection's row. */
const KEYS = [Buffer.from('plain'), ROWS[0]!, ...markedHashes(2000)];

interface Served {
  readonly backend: Backend;
  readonly storedRows: () => Promise<string[]>;
}

const textsOf = (values: readonly (Uint8Array | undefined)[]): string[] =>
  values.map((value) => Buffer.from(value ?? []).toString());
const sizeOf = (backend: Backend): unknown => backend.update(ALL_KEYS, (view) => view.size(0));
const cluster = OneNodeCluster.forTests();

const BACKENDS: Record<string, () => Promise<Served>> = {
  async embedded() {
    const { db, env } = await openSim();
    await db.batch(PUTS);
    return {
      backend: await openEmbeddedBackend(env, db),
      storedRows: async () => textsOf(await db.getManyAsync(ROWS)),
    };
  },
  async cluster() {
    const { backend, cluster: reached } = await cluster.reach();
    const client = new ClusterClient(createNodeEnv(), reached.calls, reached.nodes);
    await client.batch(PUTS);
    return { backend, storedRows: async () => textsOf(await client.getMany(ROWS)) };
  },
};

describe.each(Object.keys(BACKENDS))('the %s backend', (name) => {
  it('lists, counts, draws, evicts and flushes only Redis keys', async () => {
    expect(KEYS.filter((key) => splitCollectionKey(key) !== undefined).length).toBeGreaterThan(5);
    const { backend, storedRows } = await BACKENDS[name]!();
    expect(await sizeOf(backend)).toBe(0);
    expect(await backend.update(ALL_KEYS, (view) => view.randomKey(0, () => 0.5))).toBeUndefined();

    const rows = KEYS.map((key) => rowKeyOf(0, key));
    await backend.update(rows, (view) => rows.forEach((row) => view.set(row, Buffer.from('redis'), 0)));
    const all = hexOf(KEYS).sort();
    expect(await sizeOf(backend)).toBe(KEYS.length);
    const listed = await backend.update(ALL_KEYS, (view) => hexOf(Array.from(view.keysAfter(0, undefined), keyOfRow)));
    expect(listed.sort()).toEqual(all);
    const evictable: Uint8Array[] = [];
    for (let start: Uint8Array | undefined = FIRST_PAGE; start !== undefined;) {
      const page = await keyPageAt(backend, start, 100);
      evictable.push(...page.keys.map(keyOfRow));
      start = page.next;
    }
    expect(hexOf(evictable).sort()).toEqual(all);

    await backend.update(ALL_KEYS, (view) => view.clear(0));
    expect(await backend.update(rows, (view) => rows.filter((row) => view.has(row)))).toEqual([]);
    expect(await sizeOf(backend)).toBe(0);
    expect(await storedRows()).toEqual(ROWS.map(() => 'row'));
  });
});

it('counts again if the stored count may include the rows of collections', async () => {
  const { db, env } = await openSim();
  await db.batch(PUTS);
  const counts = noCounts().with(0, ROWS.length);
  await db.put(COUNT_KEY, encodeCount(counts, env.clock.nowMs()), { columnFamily: SYSTEM_FAMILY });
  expect(await sizeOf(await openEmbeddedBackend(env, db))).toBe(0);
});
