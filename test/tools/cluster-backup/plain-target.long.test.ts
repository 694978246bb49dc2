/** The rows of an encrypted store reach a plain target only if the user asks for that. */

import { describe, expect, it } from 'vitest';
import { openTarget } from '../../../src/backup/target/target.js';
import { withKeys } from '../../../src/base/encryption-keys/keys.js';
import { connectAndBackUp } from '../../../src/tools/cluster-backup/backup-cluster.js';
import { followCluster } from '../../../src/tools/cluster-backup/follow/follow-cluster.js';
import { SIM_KEY } from '../../../src/tools/sim/world/encryption.js';
import { credentialsOf, SecuredWorld } from '../../server/access/secured-world.js';

const credentials = credentialsOf('backups');

/** Starts a plain cluster whose user `backups` may only read. */
async function startWorld(): Promise<SecuredWorld> {
  const world = new SecuredWorld();
  // TEST_ENCRYPTION=1 would give a key to every store and client.
  world.world.isEncrypted = false;
  await world.start();
  await world.until(() => [...world.nodes.values()].every(({ cluster }) => cluster.record.revision > 0));
  return world.addAccounts({ backups: { read: [''] } });
}

/** Replaces store 3 with an encrypted one. */
async function encryptStore(world: SecuredWorld): Promise<void> {
  world.world.isEncrypted = true;
  await world.loseDisk(3);
  world.world.isEncrypted = false;
  // An empty store answers clients only after it has learned the name of its cluster.
  await world.until(() => world.nodes.get(3)?.store.regions.store.clusterId === 'c-1');
  await world.until(() => world.nodes.get(1)?.cluster.record.encryption !== undefined);
}

/** The clients get only the address of a plain store. */
async function clientOf(world: SecuredWorld, keys: object = {}) {
  const env = withKeys(world.clientEnv(), keys);
  const [store, addresses] = [await openTarget(env, '/backups'), [world.address(1)]];
  return {
    env,
    backUp: () => world.settled(connectAndBackUp(env, { addresses, credentials }, store, {})),
    follow: () => world.settled(followCluster(env, addresses, store, { credentials })),
  };
}

describe('a cluster with an encrypted store', () => {
  const REFUSED = { code: 'NOKV_INVALID', details: { option: 'backupKey' } };
  const REASON = 'the cluster is encrypted';

  it('refuses a plain backup and a plain log before it creates the target', async () => {
    const world = await startWorld();
    await encryptStore(world);
    const { env, backUp, follow } = await clientOf(world);
    await expect(backUp()).rejects.toMatchObject(REFUSED);
    await expect(follow()).rejects.toMatchObject(REFUSED);
    expect(env.fs.stat('/backups')).toBeUndefined();
  });

  it.each([
    ['a key', SIM_KEY],
    ['an explicit false', false],
  ])('is backed up and logged with %s', async (_, backupKey) => {
    const world = await startWorld();
    await encryptStore(world);
    const { backUp, follow } = await clientOf(world, { backupKey });
    expect(await backUp()).toMatchObject({ id: 1 });
    expect(await world.settled((await follow()).checkpoint())).toBeGreaterThan(0);
  });

  it('halts a plain log when an encrypted store joins, although no request goes to that store', async () => {
    const world = await startWorld();
    const follower = await (await clientOf(world)).follow();
    await world.settled(follower.checkpoint());
    await world.pass(30_000);
    world.world.isEncrypted = true;
    await world.settled(world.startStore(4, { clusterId: '', isJoining: true }));
    world.world.isEncrypted = false;
    await world.settled(world.admin().addPeer({ region: 1, store: 4, addr: world.address(4), wait: 30_000 }));
    const isHalted = () => String(follower.stats().lastError).includes(REASON);
    expect(await world.until(isHalted)).toBeLessThan(30_000);
  });

  it('halts a plain log that began before the store was encrypted', async () => {
    const world = await startWorld();
    const follower = await (await clientOf(world)).follow();
    await world.settled(follower.checkpoint());
    await encryptStore(world);
    await world.until(() => String(follower.stats().lastError).includes(REASON));
    const { checkpointMs } = follower.stats();
    await world.pass(10_000);
    expect(follower.stats().checkpointMs).toBe(checkpointMs);
  });
});

describe('the cluster record', () => {
  it('refuses a plain backup while the encrypted store is down, until the rule is lifted', async () => {
    const world = await startWorld();
    await encryptStore(world);
    world.kill(3);
    await expect((await clientOf(world)).backUp()).rejects.toThrow('the cluster is encrypted');
    await world.settled(world.admin().setEncryptionRule('lifted'));
    expect(await (await clientOf(world)).backUp()).toMatchObject({ id: 1 });
  });
});
