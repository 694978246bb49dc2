/** A checkpoint of a cluster's follower has every write that was acknowledged before the call. */

import { expect, it, onTestFinished } from 'vitest';
import { Applier } from '../../../src/cluster/raftstore/applier.js';
import { startJob } from '../../../src/engine/jobs.js';
import { intercept, refusal } from '../../library/client/support/intercept.js';
import { wrapMethod } from '../../support/patch.js';
import { FollowedWorld, STORE } from './followed-world.js';

const FOLLOWER = '10.0.3.1';
const LAYOUTS = [[[]], [['n']]];

it.each(LAYOUTS)('has a write whose apply is deferred (cuts: %j)', async (cuts) => {
  const world = await new FollowedWorld({ cuts, stores: [1] }).start();
  const db = await world.connect();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  await world.pass(5_000);
  // The survey arrives a few milliseconds after the call, so that its time alone satisfies the caller.
  intercept((call, handle) => (call.kind === 'survey' ? world.nap(5).then(handle) : handle()));
  const heldAppliers = new Set<Applier>();
  const undo = wrapMethod(Applier.prototype, 'flush', function () {
    heldAppliers.add(this);
  });
  onTestFinished(undo);
  await world.settled(db.put('a', 'acknowledged'));
  const checkpoint = follower.checkpoint();
  await world.pass(100);
  undo();
  for (const applier of heldAppliers) applier.flush();
  expect([...(await world.rowsAt(await world.settled(checkpoint))).keys()]).toEqual(['a']);
});

it.each(LAYOUTS)('has a write during a round, if its clock is behind (cuts: %j)', async (cuts) => {
  const world = await new FollowedWorld({ cuts, stores: [1] }).start();
  const db = await world.connect();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  world.machineAt(FOLLOWER).jumpClock(-3_000);
  let checkpoint: Promise<number> | undefined;
  const undo = intercept(async (call, handle) => {
    const response = await handle();
    if (call.kind !== 'survey') return response;
    undo();
    await world.nap(5);
    await db.put('a', 'acknowledged');
    checkpoint = follower.checkpoint();
    return response;
  });
  await world.until(() => checkpoint !== undefined);
  const timeMs = await world.settled(checkpoint as Promise<number>);
  expect([...(await world.rowsAt(timeMs)).keys()]).toEqual(['a']);
});

it('stops with a complete log while writes keep arriving at a slow disk', async () => {
  const world = new FollowedWorld({ stores: [1] });
  const machine = { startJob, syncUs: 500 };
  world.machineAt(STORE, machine);
  await world.start();
  const db = await world.connect();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  machine.syncUs = 300_000;
  for (let i = 0; i < 600; i++) void world.nap(20 * i).then(() => db.put(`k${i}`, 'v').catch(() => undefined));
  await world.pass(1_000);
  await expect(world.settled(follower.stop())).resolves.toBeUndefined();
});

it('has a write of the successor of a frozen leader', async () => {
  const world = await new FollowedWorld({ stores: [1, 2, 3] }).start();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  await world.pass(30_000);
  // An idle log gets a new head in every third round. The leader freezes just before such a round,
  // in which the others still report its term.
  const { checkpointMs } = follower.stats();
  await world.until(() => follower.stats().checkpointMs !== checkpointMs);
  await world.pass((follower.stats().checkpointMs as number) + 2_995 - world.followerEnv.clock.nowMs());
  const deposed = world.leader();
  let isFrozen = true;
  void (async () => {
    for (; isFrozen; await world.nap(2)) world.machine(deposed).process?.stall(2_000);
  })();
  world.machine(deposed).process?.stall(3_000);
  const successor = (): number | undefined => world.leaders().find((id) => id !== deposed);
  await world.until(() => successor() !== undefined);
  const db = await world.connect({}, [world.address(successor() as number)]);
  await world.settled(db.put('a', 'acknowledged'));
  const stopping = follower.stop();
  isFrozen = false;
  await world.settled(stopping);
  const timeMs = follower.stats().checkpointMs as number;
  expect([...(await world.rowsAt(timeMs)).keys()]).toEqual(['a']);
});

it('continues the log after an aborted checkpoint whose read fails', async () => {
  const world = await new FollowedWorld({ stores: [1] }).start();
  const follower = await world.follow();
  const beforeMs = await world.settled(follower.checkpoint());
  intercept((call, handle) =>
    call.kind === 'get' && call.keys.length === 0 && call.at === undefined ? refusal('NOKV_REFUSED') : handle(),
  );
  const ending = new AbortController();
  const checkpoint = follower.checkpoint({ signal: ending.signal });
  ending.abort();
  await expect(checkpoint).rejects.toThrow();
  await world.pass(30_000);
  expect(follower.stats().checkpointMs).toBeGreaterThan(beforeMs + 20_000);
});
