/**
 * Waiting for a new replica in a simulated cluster: the progress of its copy, and the end of the wait if the copy
 * stalls.
 */

import { expect, it, vi } from 'vitest';
import { IoError } from '../../../../src/base/errors.js';
import { KIB, MIB } from '../../../../src/base/limits.js';
import { Prng } from '../../../../src/base/prng.js';
import type { PeerChange } from '../../../../src/library/client/admin/conf-change.js';
import { type CopyProgress, STALL_MS } from '../../../../src/library/client/admin/copy-wait.js';
import type { DrainProgress } from '../../../../src/library/client/admin/drain.js';
import { reportCopies } from '../../../../src/tools/diagnose/snapshot-report.js';
import { SpreadingWorld } from '../../../cluster/pd/spreading-world.js';

const LONG_MS = 400_000;

/** Starts one store with 6 MiB, whose copy takes 96 s, and an empty second store. */
async function filled(): Promise<SpreadingWorld> {
  const options = { stores: [1], snapshotRate: 64 * KIB };
  const world = await new SpreadingWorld(options, { replicas: 1, isBalancing: false }).start();
  const client = await world.connect();
  const random = new Prng(1);
  for (let i = 0; i < 48; i++) {
    const value = Uint8Array.from({ length: 128 * KIB }, () => random.below(256));
    await world.settled(client.put(`photo:${i}`, value));
  }
  await world.settled(client.close());
  await world.join(2);
  await world.pass(6000);
  return world;
}

function add(world: SpreadingWorld, own: Partial<PeerChange> = {}) {
  const seen: CopyProgress[] = [];
  const change = { region: 1, store: 2, addr: world.address(2), wait: undefined, ...own };
  const onProgress = (progress: CopyProgress): number => seen.push(progress);
  const added = world.admin({}, [world.address(1)]).addPeer({ ...change, onProgress });
  return { seen, ended: added.catch((error: unknown) => error) };
}

it('waits as long as the copy advances, also across a restart of the sender, and shows it everywhere', async () => {
  const world = await filled();
  const { seen, ended } = add(world);
  await world.pass(STALL_MS + 10_000);
  const shown = /^4\.\d MiB of ~6\.0 MiB, [5-8]\d\.\d KiB\/s, [1-3]\d s left$/;
  expect(seen.at(-1)?.text).toMatch(shown);
  const copies = reportCopies(await world.settled(world.admin().statuses()));
  expect(copies).toEqual([{ regionId: 1, fromStore: 1, toStore: 2, text: expect.stringMatching(shown) }]);
  const [reported] = (await world.report()).snapshots ?? [];
  expect(reported).toMatchObject({ regionId: 1, toStore: 2, phase: 'sending' });
  expect(reported?.sentBytes).toBeGreaterThan(4 * MIB);
  expect(seen.filter(({ fault }) => fault !== '')).toEqual([]);
  world.kill(1);
  await world.pass(10_000);
  await world.restart(1);
  expect(await world.settled(ended, LONG_MS)).toMatchObject({ voters: [1, 2] });
  expect((await world.settled(world.admin().nodeStatus(world.address(1)))).snapshots).toEqual([]);
});

it('keeps to a given wait, and says why a copy has stalled', async () => {
  const world = await filled();
  expect(await world.settled(add(world, { wait: 10_000 }).ended, 11_000)).toMatchObject({
    code: 'NOKV_TIMEOUT',
    message: expect.stringMatching(/still in progress \(.* left\)/),
    hint: expect.stringContaining('without --wait'),
  });

  const stopped = add(world);
  world.kill(2);
  await world.pass(8000);
  expect(stopped.seen.at(-1)?.fault).toBe('store 2 does not answer');
  expect(await world.settled(stopped.ended, STALL_MS + 5000)).toMatchObject({
    code: 'NOKV_TIMEOUT',
    // PD removes the silent learner at about the same time, and the operation then fails to add it again.
    message: expect.stringMatching(/no progress for 1 m \d s, and (store 2 does not answer|.*connect)/),
  });

  await world.restart(2);
  const unreadable = new IoError({ op: 'read', path: '/store/7.sst', errno: 'EIO' });
  vi.spyOn(world.nodes.get(1)!.db, 'beginExport').mockRejectedValue(unreadable);
  expect(await world.settled(add(world).ended, STALL_MS + 30_000)).toMatchObject({
    message: expect.stringContaining(`store 1 cannot send it: ${unreadable.message}`),
  });
});

it('a drain shows its copy, and the refusal of PD without a wait', async () => {
  const world = await filled();
  const admin = world.admin({}, [world.address(1)]);
  const seen: DrainProgress[] = [];
  const { signal } = new AbortController();
  const onProgress = (progress: DrainProgress): number => seen.push(progress);
  expect((await world.settled(admin.beginDrain(1), 1500)).refusals).toEqual([]);
  await world.settled(admin.waitUntilDrained({ storeId: 1, waitMs: LONG_MS, signal, onProgress }), LONG_MS);
  expect(seen.map(({ move }) => move)).toContainEqual(
    expect.stringMatching(/^region 1, 3\.0 MiB of ~6\.0 MiB, .*KiB\/s, \d+ s left$/),
  );
  await world.pass(6000);
  expect((await world.settled(world.admin({}, [world.address(2)]).beginDrain(2), 1500)).refusals).toEqual([
    'store 2 is drained, and no other store can take its replicas',
  ]);
});
