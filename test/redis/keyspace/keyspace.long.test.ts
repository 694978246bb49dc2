/** Databases, types and the rows of collections, on each store. */

import { describe, expect, it } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { KEY_BYTES_MAX } from '../../../src/base/limits.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import type { Backend } from '../../../src/redis/backend.js';
import { Reaper } from '../../../src/redis/expiry/reaper.js';
import { Keyspace } from '../../../src/redis/keyspace/keyspace.js';
import {
  type BoundedSpan,
  ELEMENT_ROWS,
  LOCAL_ELEMENT_ROWS,
  LOCAL_PARENT_ROWS,
  PARENT_ROWS,
  rowKeyOf,
} from '../../../src/redis/rows/row-keys.js';
import { OneNodeCluster } from '../backend/cluster/cluster-fixture.js';
import { bytes, serve } from '../backend/embedded/backend-fixture.js';
import { countRows, fill, read, run, textOf } from './keyspace-fixture.js';

const cluster = OneNodeCluster.forTests();
const split = OneNodeCluster.forTests(undefined, ['b', 'dd', 'k']);
const pairs = (count: number): string[] => Array.from({ length: count }, (_, i) => [`k${i}`, 'v']).flat();

describe.each([
  ['a database', async (): Promise<Backend> => (await serve()).backend],
  ['a cluster', (): Promise<Backend> => cluster.serve()],
  ['a cluster of four regions', (): Promise<Backend> => split.serve()],
])('on %s', (_, open) => {
  it('FLUSHDB leaves other databases alone, including their writes in flight', async () => {
    const backend = await open();
    await Promise.all([0, 1, 2].map((db) => run(backend, db, 'MSET', '', 'e', ...pairs(1500))));
    const answers = await Promise.all([
      run(backend, 2, 'SET', 'new', '1', 'EX', '1000'),
      run(backend, 1, 'SET', 'lost', '1', 'EX', '1000'),
      run(backend, 1, 'FLUSHDB'),
      run(backend, 0, 'FLUSHDB'),
      run(backend, 1, 'SET', 'k1', 'again'),
      ...[0, 1, 2].map((db) => run(backend, db, 'MGET', '', 'k1')),
    ]);
    expect(answers.slice(5)).toEqual(['array nil nil', 'array nil "again"', 'array "e" "v"']);
    expect(await Promise.all([0, 1, 2].map((db) => run(backend, db, 'DBSIZE')))).toEqual(['0', '1', '1502']);
    expect(await run(backend, 1, 'KEYS', '*')).toBe('array "k1"');
    expect(await run(backend, 1, 'RANDOMKEY')).toBe('"k1"');
    expect(await run(backend, 0, 'RANDOMKEY')).toBe('nil');
  });

  it('a key that looks like a row of another database is a separate key', async () => {
    const backend = await open();
    const lookalike = textOf(rowKeyOf(3, bytes('a')));
    await run(backend, 3, 'SET', 'a', 'three');
    expect(await read(backend, 0, lookalike)).toBeUndefined();
    await run(backend, 0, 'MSET', lookalike, 'zero', '\xff\xff\xffz', 'last');
    expect(await read(backend, 3, 'a')).toBe('three');
    expect(await run(backend, 0, 'KEYS', '*')).toBe('array "\\xff\\xff\\xffredisDa" "\\xff\\xff\\xffz"');
  });

  it('a string that looks like a collection stays a string, also when it is made bit by bit', async () => {
    const backend = await open();
    await fill(backend, 0, 'a', 2);
    const head = await backend.update([bytes('a')], (view) => textOf(view.get(bytes('a'))!.bytes));
    await run(backend, 0, 'MSET', 'b', head, 'c', `\x38${head.slice(1)}`);
    await Promise.all(['0', '1'].map((bit) => run(backend, 0, 'SETBIT', 'c', bit, '1')));
    expect([await read(backend, 0, 'b'), await read(backend, 0, 'c')]).toEqual([head, head]);
    expect(await run(backend, 0, 'GET', 'a')).toMatch(/^-WRONGTYPE/);
    expect(await run(backend, 0, 'SCAN', '0', 'TYPE', 'LIST')).toBe('array "0" array "a"');
  });

  it('a key that is too long for another database stays where it is', async () => {
    const backend = await open();
    const key = 'x'.repeat(KEY_BYTES_MAX);
    await run(backend, 0, 'SET', key, 'v');
    const refusal = '-ERR key is too long: 65535 bytes exceed 65526';
    expect(await run(backend, 0, 'MOVE', key, '1')).toBe(refusal);
    expect(await run(backend, 0, 'SWAPDB', '0', '1')).toBe(refusal);
    expect(await read(backend, 0, key)).toBe('v');
  });

  it('the reaper deletes the rows of collections that are gone, and no others', async () => {
    const backend = await open();
    await fill(backend, 0, 'deleted', 600);
    await fill(backend, 0, 'replaced', 3);
    await fill(backend, 4, 'flushed', 3);
    await fill(backend, 0, 'a', 5);
    await run(backend, 0, 'DEL', 'deleted');
    await run(backend, 0, 'SET', 'replaced', 'string');
    await run(backend, 4, 'FLUSHDB');
    await run(backend, 0, 'RENAME', 'a', '');
    await run(backend, 0, 'MOVE', '', '1');
    await run(backend, 0, 'SWAPDB', '1', '2');
    await new Reaper(backend, createNodeEnv({ log: SILENT_LOG }).clock, SILENT_LOG).work();
    const count = async (far: BoundedSpan, local: BoundedSpan): Promise<number> =>
      (await countRows(backend, far)) + (await countRows(backend, local));
    expect(await count(ELEMENT_ROWS, LOCAL_ELEMENT_ROWS)).toBe(5);
    expect(await count(PARENT_ROWS, LOCAL_PARENT_ROWS)).toBe(1);
    expect(await read(backend, 2, '')).toHaveLength(5);
    expect(await read(backend, 0, 'replaced')).toBe('string');
  });

  it('a command closure that reads a thousand undeclared keys runs only a few times', async () => {
    const backend = await open();
    await run(backend, 0, 'MSET', ...pairs(1000));
    const drawn: number[] = [];
    const found = await backend.update([bytes('a')], (view) => {
      const keyspace = new Keyspace(view, 0, 2);
      drawn.push(keyspace.random());
      return pairs(1000).filter((key) => keyspace.has(bytes(key))).length;
    });
    expect(found).toBe(1000);
    expect(drawn.length).toBeLessThan(12);
    expect(new Set(drawn).size).toBe(1);
  });
});
