/** A checkpoint of a cluster's follower has every write that was acknowledged before the call. */
import { expect, it, onTestFinished } from 'vitest';
import { Applier } from '../../src/raftstore/applier.js';
import { intercept } from '../client/intercept.js';
import { wrapMethod } from '../patch.js';
import { FollowedWorld } from './followed-world.js';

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
