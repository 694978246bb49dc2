/** A follower on a store that, like R2 and Google Cloud Storage, allows one write per second to an object. */

import { expect, it } from 'vitest';
import { BATCH_BYTES, type ChangeSource } from '../../../src/backup/log/change-source.js';
import { type LogFollower, startFollower } from '../../../src/backup/log/follower.js';
import { verifyLog } from '../../../src/backup/verify-backups.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { DOWN, drive, MemoryStore, pass, ScriptedCluster } from './log-fixture.js';

function world(intervalMs: number | undefined) {
  const env = createSimEnv(1);
  const { clock } = env;
  const store = new MemoryStore();
  const cluster = new ScriptedCluster(clock, store);
  const writtenMs = new Map<string, number>();
  const refused: string[] = [];
  store.rewriteIntervalMs = intervalMs;
  store.onPut = (name, apply) => {
    if (clock.monotonicMs() - (writtenMs.get(name) ?? -Infinity) < (intervalMs ?? 0)) {
      refused.push(name);
      throw DOWN;
    }
    writtenMs.set(name, clock.monotonicMs());
    apply();
  };
  const follow = (source = cluster.source()): Promise<LogFollower> =>
    drive(clock, startFollower(env, store, source, { keepsAlive: false }));
  /** Writes, waits for a checkpoint, restores it, and returns the duration of the wait. */
  const checkpoint = async (follower: LogFollower): Promise<number> => {
    const timeMs = cluster.write();
    let tookMs = 0;
    const reached = follower.checkpoint().finally(() => (tookMs = clock.nowMs() - timeMs));
    const atMs = await drive(clock, reached);
    expect(atMs).toBeGreaterThanOrEqual(timeMs);
    await cluster.checkRestore(atMs);
    return tookMs;
  };
  return { clock, store, cluster, refused, follow, checkpoint };
}

it.each([
  [1000, 1100],
  [undefined, 20],
])(
  'with an interval of %s ms, has no put refused, and reaches a checkpoint within %d ms',
  async (intervalMs, limitMs) => {
    const { clock, cluster, refused, follow, checkpoint } = world(intervalMs);
    for (let run = 0; run < 3; run++) {
      const follower = await follow();
      await checkpoint(follower);
      for (let i = 0; i < 3; i++) expect(await checkpoint(follower)).toBeLessThan(limitMs);
      await cluster.writeFor(2);
      cluster.write();
      await drive(clock, follower.stop());
      await drive(clock, (await follow()).stop());
    }
    await cluster.checkRestore('latest');
    expect(refused).toEqual([]);
  },
);

it('needs only one head for a checkpoint in the millisecond of a write', async () => {
  const { clock, follow, checkpoint } = world(1000);
  const follower = await follow();
  await checkpoint(follower);
  await pass(clock, 1300);
  expect(await checkpoint(follower)).toBeLessThan(20);
  await drive(clock, follower.stop());
});

it('stores a backlog without waiting for the head, and reports it only after the head', async () => {
  const { clock, store, cluster, refused, follow, checkpoint } = world(1000);
  const source = cluster.source();
  let backlog = 0;
  const next: ChangeSource['next'] = async (signal) => {
    if (backlog === 0) return source.next(signal);
    await clock.sleep(2);
    cluster.write(1, new Uint8Array(BATCH_BYTES));
    return { ...(await source.next(signal)), hasMore: --backlog > 0 };
  };
  const follower = await follow({ ...source, next });
  await checkpoint(follower);
  const before = store.chunks().length;
  backlog = 3;
  // The encoding of a large chunk takes several turns of the event loop.
  await pass(clock, 1500, 10);
  expect(store.chunks()).toHaveLength(before + 3);
  const lastMs = cluster.history.at(-1)!.timeMs;
  expect(follower.stats().checkpointMs).toBeLessThan(lastMs - 1);
  expect((await verifyLog({ clock }, store)).problems).toEqual([]);
  await cluster.checkRestore('latest');
  await pass(clock, 700);
  expect(follower.stats().checkpointMs).toBeGreaterThanOrEqual(lastMs);
  await drive(clock, follower.stop());
  expect(refused).toEqual([]);
});

it('waits before it stores the tip again after a head has failed', async () => {
  const { clock, store, refused, follow, checkpoint } = world(1000);
  const follower = await follow();
  await checkpoint(follower);
  const { onPut } = store;
  store.onPut = (name, apply) => {
    if (!name.endsWith('head')) return onPut(name, apply);
    store.onPut = onPut;
    throw DOWN;
  };
  await checkpoint(follower);
  await drive(clock, follower.stop());
  expect([follower.stats().errors, refused]).toEqual([1, []]);
});
