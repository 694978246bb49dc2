/** A read returns the timestamp of its snapshot, also if the engine is ahead of the region's applied state. */

import { expect, it } from 'vitest';
import { RegionReader, TIME_UNKNOWN } from '../../../../src/cluster/raftstore/mvcc/region-reader.js';
import { openDb } from '../../../../src/engine/db.js';
import { KIND_DELETE, KIND_PUT } from '../../../../src/engine/entry.js';
import { writeMode } from '../../../../src/engine/files/mode-file.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { openClusterDb } from '../../../../src/engine/region/cluster-db.js';
import { createDbEnv } from '../../../engine/db-fixture.js';
import { utf8 } from '../../../support/utf8.js';

it('shows no write later than the timestamp that it returns', async () => {
  const first = createDbEnv();
  await (await openDb(first, '/db')).close();
  writeMode(first.fs, '/db', { mode: 'cluster' });
  const db = await openClusterDb(createDbEnv(2, first.fs), '/db', {});
  const write = (key: string, value: string, version: number): Promise<void> => {
    const kind = value === '' ? KIND_DELETE : KIND_PUT;
    const row = { kind, family: FAMILY_DEFAULT, key: utf8(key), value: utf8(value) };
    return db.db.commit([{ ...row, expiresAt: 0, version }], 'os');
  };
  await write('a', 'old', 100);
  await write('b', 'old', 100);
  const keys = ['a', 'b', 'c'].map((key) => utf8(key));
  const call = { kind: 'get', family: FAMILY_DEFAULT, keys, bytesMax: 1e6, at: undefined } as const;
  const times = { regionMs: 1000, leaderMs: 1000 };
  const read = (newest: number, isAhead: boolean): (string | undefined)[] => {
    const result = new RegionReader(db, 1).get(call, times, newest, isAhead);
    if (result === TIME_UNKNOWN || result.kind !== 'get') throw new Error('no answer');
    expect(result.at.version).toBe(newest);
    return result.values.map((found) => found && new TextDecoder().decode(found.value));
  };
  expect(read(100, false)).toEqual(['old', 'old', undefined]);
  // The next entry is already in the engine, but its region does not know that yet.
  await write('a', 'new', 200);
  await write('b', '', 200);
  await write('c', 'new', 200);
  expect(read(100, true)).toEqual(['old', 'old', undefined]);
  expect(read(200, false)).toEqual(['new', undefined, 'new']);
  await db.db.close();
});
