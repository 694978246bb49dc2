/**
 * A gateway on a cluster answers every command with an extreme time as an embedded one does, and the cluster keeps
 * working.
 */

import { describe, expect, it } from 'vitest';
import { reachCluster } from '../../src/library/client/reach-cluster.js';
import { ClusterBackend } from '../../src/redis/backend/cluster/cluster-backend.js';
import { embedded, Peers } from '../redis/push/peers.js';
import { ExtremeWorld, LAYOUTS } from './extreme-world.js';

const POWERS = [31n, 32n, 52n, 53n, 63n, 64n].flatMap((bits) => [2n ** bits - 1n, 2n ** bits]);
/** 9007199254740 seconds are just below 2^53 milliseconds, and 9223372036854775 just below 2^63. */
const TIMES = [0n, -1n, -(2n ** 63n), ...POWERS, 9007199254740n, 9223372036854775n, '', '1e300', 'inf'];
const COMMANDS = [
  ...['EXPIRE', 'PEXPIRE', 'EXPIREAT', 'PEXPIREAT'].flatMap((name) => [`${name} d ?`, `${name} y ? LT`]),
  ...['EX', 'PX', 'EXAT', 'PXAT'].flatMap((unit) => [`SET d v ${unit} ?`, `GETEX d ${unit} ?`]),
  'SETEX d ? v',
  'PSETEX d ? v',
];

describe.each(LAYOUTS)('a gateway on $name', ({ cuts }) => {
  it('takes or refuses extreme times of expiry as an embedded gateway does', async () => {
    const { client: expected } = await embedded();
    const world = await new ExtremeWorld({ cuts }).start();
    await world.expectServing();
    const cluster = await world.settled(reachCluster(world.env, world.addresses));
    const backend = new ClusterBackend(world.env, cluster);
    const client = new Peers(world.env, backend, () => world.pass(1)).connect();
    for (const command of COMMANDS.flatMap((one) => TIMES.map((time) => one.replace('?', String(time))))) {
      // The transaction writes in both regions.
      const lines = ['MULTI', 'SET d v', 'DEL y', 'HSET y f v', command, 'EXEC', 'EXISTS d y'];
      expect(await client.ask(...lines), command).toBe(await expected.ask(...lines));
      world.expectRunning(command);
    }
    await world.expectServing();
  });
});
