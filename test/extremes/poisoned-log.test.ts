/**
 * Leaders of earlier releases logged entries from unchecked requests. A store that finds one in its log keeps running.
 */

import { describe, expect, it } from 'vitest';
import { KEY_BYTES_MAX } from '../../src/base/limits.js';
import { wallMsOf } from '../../src/base/time/timestamp.js';
import type { Peer } from '../../src/cluster/raftstore/peer.js';
import { encodeRegionEntry, type RegionEntry } from '../../src/cluster/raftstore/region/entry.js';
import { STORE_KEY } from '../../src/cluster/raftstore/region/store-rows.js';
import { KIND_PUT } from '../../src/engine/entry.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM, commitRecordsOf } from '../../src/engine/key.js';
import { ExtremeWorld } from './extreme-world.js';

const LAST_VERSION = Number.MAX_SAFE_INTEGER;

const commitRecord = (family: number, key: Uint8Array, version: number): Partial<RegionEntry> => ({
  operations: [{ kind: KIND_PUT, family, key, value: Uint8Array.of(1, 1, 0), expiresAt: 0, version }],
});

/** Writes a row, logs the entry past all checks, and restarts every store. */
async function poisonedWith(poison: (version: number) => Partial<RegionEntry>) {
  const world = await new ExtremeWorld().start();
  const db = await world.connect({ timeoutMs: 5000 });
  await world.settled(db.put('d', 'v'));
  const peers = [...world.nodes.values()].flatMap(({ store }) => [...store.peers]);
  const { node, region: row } = peers.find(({ isLeader }) => isLeader) as Peer;
  const version = row.maxVersion + 1;
  const head = {
    epochVersion: row.epochVersion,
    version,
    timeMs: row.nowMs,
    safePoint: 0,
    keepFrom: 0,
  };
  node.propose(encodeRegionEntry({ ...head, commands: [], operations: [], ...poison(version) }));
  await world.until(() => peers.every((peer) => peer.region.applied > row.applied), 5000);
  for (const id of [1, 2, 3]) world.kill(id);
  await world.restart(1, 2, 3);
  const failures = (): string[] => [...world.nodes.values()].map(({ store }) => store.failure);
  return { world, db, failures };
}

describe('a log with a poisoned entry', () => {
  it.each([
    ['an oversized key', commitRecordsOf(FAMILY_DEFAULT), new Uint8Array(KEY_BYTES_MAX + 1)],
    ['the key of a system row', FAMILY_SYSTEM, STORE_KEY],
  ])('is applied without a commit record that has %s', async (_name, family, key) => {
    const { world } = await poisonedWith((version) => commitRecord(family, key, version));
    await world.expectServing();
  });

  it('takes writes after a time beyond 2054', async () => {
    const late = { closed: 2 ** 52 + 4096, timeMs: wallMsOf(2 ** 52 + 4096) };
    const { world, db, failures } = await poisonedWith(() => late);
    await world.settled(db.put('e', 'v'));
    expect(await world.settled(db.count())).toBe(2);
    expect(failures()).toEqual(['', '', '']);
  });

  it('serves reads, and refuses writes, when the versions are used up', async () => {
    const { world, db, failures } = await poisonedWith(() => ({ closed: LAST_VERSION }));
    await expect(world.settled(db.put('e', 'v'))).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    expect(await world.settled(db.has('d'))).toBe(true);
    expect(failures()).toEqual(['', '', '']);
  });
});
