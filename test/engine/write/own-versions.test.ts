/** hasOwnVersions distinguishes versions that an application chose, however low, from sequence numbers. */

import { describe, expect, it } from 'vitest';
import { runWhole } from '../../../src/base/time/sliced-work.js';
import { openDb } from '../../../src/engine/db.js';
import { hasOwnVersions } from '../../../src/engine/write/own-versions.js';
import { createDbEnv } from '../db-fixture.js';

const CLUSTER = 2 ** 48;

describe('hasOwnVersions', () => {
  it.each([
    ['none', undefined, false],
    ['one below the number of writes', 7, true],
    ['one of a cluster', CLUSTER + 1, false],
  ])('finds %s, in memory and in tables', async (_what, version, expected) => {
    await using db = await openDb(createDbEnv(), '/db');
    for (let i = 0; i < 100; i++) await db.put(`a${i}`, 'v');
    await db.put('b', 'v', version === undefined ? {} : { version });
    expect(runWhole(hasOwnVersions(db.entryReader().state, CLUSTER))).toBe(expected);
    await db.flush();
    expect(runWhole(hasOwnVersions(db.entryReader().state, CLUSTER))).toBe(expected);
    // In a large database, only the first entries of each table are sampled.
    expect(runWhole(hasOwnVersions(db.entryReader().state, CLUSTER, 10))).toBe(false);
    await db.put('c', 'v', version === undefined ? {} : { version });
    await db.flush();
    expect(runWhole(hasOwnVersions(db.entryReader().state, CLUSTER, 10))).toBe(expected);
  });
});
