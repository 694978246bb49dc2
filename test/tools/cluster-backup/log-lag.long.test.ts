/** The stores learn the lag of the change log from the follower's requests. */

import { expect, it } from 'vitest';
import { FollowedWorld, put } from './followed-world.js';

it.each([[[]], [['n']]])(
  'knows the lag under a wrong clock, and lets it grow without a follower (cuts: %j)',
  async (cuts) => {
    const world = await new FollowedWorld({ cuts, stores: [1] }).start();
    const lagMs = () => world.nodes.get(1)?.regions.logLag.ms;
    await put(world, 'a');
    expect(lagMs()).toBe(undefined);
    const follower = await world.follow();
    await world.settled(follower.checkpoint());
    world.machineAt('10.0.3.1').jumpClock(3_600_000);
    await world.pass(30_000);
    expect(lagMs()).toBeLessThan(6_000);
    world.killFollower();
    await world.pass(60_000);
    expect(lagMs()).toBeGreaterThan(60_000);
    expect(lagMs()).toBeLessThan(66_000);
  },
);
