/** Bounds the messages and socket writes of a transaction across regions, which make up most of its cost. */

import { expect, it, onTestFinished, vi } from 'vitest';
import { PeerTransport } from '../../../src/cluster/rpc/net/peer-transport.js';
import { SimSocket } from '../../../src/tools/sim/net/socket.js';
import { startCluster, timesOf } from '../../support/simulated-cluster.js';

/** Returns the costs of one transaction that reads and writes a row in each of two regions, which one store leads. */
async function costsOf(callers: number, rounds: number, seed: number) {
  const times = timesOf(200);
  const world = await startCluster({
    seed,
    cuts: ['m'],
    times,
    pd: { schedule: { isBalancing: false } },
  });
  const admin = world.admin();
  await world.until(() => world.leader(1) !== 0 && world.leader(2) !== 0);
  for (const regionId of [1, 2]) await world.settled(admin.transferLeader(regionId, 1));
  const db = await world.connect();
  const run = (count: number): Promise<unknown> =>
    Promise.all(
      Array.from({ length: callers }, async (_, caller) => {
        const keys = [`a${caller}`, `z${caller}`];
        // Callers in lockstep would share all their messages.
        await world.nap(caller / 3);
        for (let i = 0; i < count; i++) {
          await db.transaction(async (txn) => {
            await txn.getMany(keys);
            for (const key of keys) txn.put(key, 'value');
          });
        }
      }),
    );
  await world.settled(run(2));
  const sends = vi.spyOn(PeerTransport.prototype, 'send');
  const writes = vi.spyOn(SimSocket.prototype, 'write');
  onTestFinished(() => void vi.restoreAllMocks());
  for (const spy of [sends, writes]) spy.mockClear();
  await world.settled(run(rounds));
  const each = (count: number): number => count / (callers * rounds);
  const sockets = writes.mock.contexts as SimSocket[];
  const writesOf = (prefix: string): number =>
    each(sockets.filter(({ localAddress }) => localAddress.startsWith(prefix)).length);
  return {
    raftMessages: each(sends.mock.calls.filter(([, { kind }]) => kind === 'raft').length),
    leaderWrites: writesOf(`${world.host(1)}:`),
    clientWrites: writesOf('10.0.2.'),
  };
}

// Each bound lies slightly above today's count, so one further message or write of a lone transaction exceeds it.
// How many messages concurrent callers share varies threefold with the seed, so their bounds apply to a mean.
it.each([
  { callers: 1, rounds: 20, seeds: 1, raftMessages: 25, leaderWrites: 15.5, clientWrites: 4.25 },
  { callers: 32, rounds: 8, seeds: 6, raftMessages: 2.7, leaderWrites: 1.65, clientWrites: 0.53 },
])('a transaction across regions stays cheap with $callers callers', async (bounds) => {
  const costs = [];
  for (let seed = 1; seed <= bounds.seeds; seed++) costs.push(await costsOf(bounds.callers, bounds.rounds, seed));
  for (const name of ['raftMessages', 'leaderWrites', 'clientWrites'] as const) {
    const mean = costs.reduce((sum, cost) => sum + cost[name], 0) / costs.length;
    expect(mean, name).toBeGreaterThan(0);
    expect(mean, name).toBeLessThanOrEqual(bounds[name]);
  }
});
