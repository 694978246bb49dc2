import { describe, expect, it, vi } from 'vitest';
import { AdminSession } from '../../../../src/library/client/admin/admin-session.js';
import { startCluster } from '../../../support/simulated-cluster.js';

const TRANSFER = { kind: 'lead', storeId: 2 } as const;

/** Starts a cluster, and a session that is connected to store 1. */
async function connected() {
  const world = await startCluster();
  const env = world.clientEnv();
  const dial = vi.spyOn(env.net as Required<NonNullable<typeof env.net>>, 'dial');
  const session = new AdminSession(env, world.addresses, {});
  const address = world.addresses[0] as string;
  await world.settled(session.nodeStatus(address));
  const freeze = (ms: number): void => world.machineAt(address.split(':')[0] as string).process?.stall(ms * 1000);
  return { world, session, address, dial, freeze };
}

describe('AdminSession', () => {
  it('opens one connection to each node', async () => {
    const { world, session, dial } = await connected();
    await world.settled(Promise.all([session.clusterStatus(), session.clusterStatus()]));
    await world.settled(session.clusterStatus());
    expect(dial).toHaveBeenCalledTimes(3);
  });

  it('reaches a node that lost power and restarted since the last request', async () => {
    const { world, session, address } = await connected();
    world.kill(1, 1);
    await world.restart(1);
    expect((await world.settled(session.nodeStatus(address))).storeId).toBe(1);
  });

  it('reports a node that froze since the last request as unreachable', async () => {
    const { world, session, address, freeze } = await connected();
    freeze(60_000);
    await expect(world.settled(session.nodeStatus(address))).rejects.toMatchObject({
      code: 'NOKV_IO',
    });
  });

  it('does not repeat a command whose outcome is unknown', async () => {
    const { world, session, address, dial, freeze } = await connected();
    // The node recovers in time for a second attempt.
    freeze(4000);
    const sent = session.command(address, TRANSFER, { regionId: 1 });
    await expect(world.settled(sent)).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
    expect(dial).toHaveBeenCalledTimes(1);
  });

  it('checks the expected store even if the address is already connected', async () => {
    const { world, session, address } = await connected();
    const expected = { clusterId: '', storeId: 2 };
    await expect(world.settled(session.nodeStatus(address, { expected }))).rejects.toMatchObject({
      code: 'NOKV_REFUSED',
    });
  });
});
