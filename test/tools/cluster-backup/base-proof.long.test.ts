/** A full backup of a cluster is the base of a change log only if both have the same history. */

import { describe, expect, it } from 'vitest';
import { encodeClusterRecord } from '../../../src/backup/cluster-backup.js';
import { recordName } from '../../../src/backup/format.js';
import { coveredWindows } from '../../../src/backup/log/coverage.js';
import { planRestoreAt } from '../../../src/backup/log/restore-plan.js';
import { pruneStore } from '../../../src/backup/prune-backups.js';
import { chooseSource } from '../../../src/backup/restore/restore-source.js';
import { verifyStore } from '../../../src/backup/verify-backups.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../../src/engine/key.js';
import type { ClusterNode } from '../../../src/server/store/node.js';
import { connectAndBackUp } from '../../../src/tools/cluster-backup/backup-cluster.js';
import { withRestorer } from '../../../src/tools/undo/restored-states.js';
import { intercept, refusal } from '../../library/client/support/intercept.js';
import { timesOf } from '../../support/simulated-cluster.js';
import { copyOf, FollowedWorld, put } from './followed-world.js';

const times = timesOf(200, 10);

function backUp(world: FollowedWorld) {
  const access = { addresses: world.addresses, credentials: {} };
  return world.settled(connectAndBackUp(world.clientEnv(), access, world.store, {}));
}

const prune = (world: FollowedWorld) => world.settled(pruneStore(world.clientEnv(), world.store, 1));
const plan = (world: FollowedWorld, backupId?: number) =>
  world.settled(planRestoreAt(world.store, 'latest', { backupId }));
const verify = (world: FollowedWorld) => world.settled(verifyStore(world.clientEnv(), world.store));

/**
 * Returns a followed cluster whose target has its own backup 1, and backup 2 of a copy that has written a row since.
 * The original writes nothing until its log has passed backup 2, so both have the same marker.
 */
async function withBackupOfCopy(cuts: string[], hasNonce: boolean) {
  const world = await new FollowedWorld({ cuts, stores: [1], times }).start();
  await world.settled((await world.follow()).stop());
  const putBack = await copyOf(world);
  await put(world, 'only in the copy');
  const record = await backUp(world);
  // The record arrives only when the follower is running again, as it does from a copy on other machines.
  await world.settled(world.store.remove(recordName(2)));
  await putBack();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  const bytes = encodeClusterRecord(hasNonce ? record : { ...record, nonce: undefined });
  await world.settled(world.store.put(recordName(2), bytes));
  await put(world, 'z');
  return { world, atMs: await world.settled(follower.checkpoint()) };
}

describe.each([[['n']], [[]]])('the backup of a copy of a cluster with the cuts %j', (cuts) => {
  it('is no base, and does not make a prune delete the true one', async () => {
    const { world, atMs } = await withBackupOfCopy(cuts, true);
    await expect(plan(world, 2)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    expect(await verify(world)).toMatchObject({
      isSound: true,
      log: { warnings: [expect.stringContaining('does not start from backup 2')] },
    });
    expect(await prune(world)).toMatchObject({ kept: [1, 2], keptForLog: [1] });
    expect([...(await world.rowsAt(atMs)).keys()]).toEqual(['z']);
  });
});

it('warns every user of a backup that a copy wrote while the follower was stopped, and does not count it', async () => {
  const world = await new FollowedWorld({ stores: [1], times }).start();
  await world.settled((await world.follow()).stop());
  const putBack = await copyOf(world);
  await put(world, 'only in the copy');
  await backUp(world);
  await putBack();
  const doubtOf = async (id?: number) => (await world.settled(chooseSource(world.store, { id }))).doubt;
  expect(await doubtOf()).toContain('because the log ends earlier');
  const follower = await world.follow();
  await put(world, 'z');
  await world.settled(follower.checkpoint());
  expect((await world.chains())[0]?.unproven.size).toBe(1);
  const text = 'does not start from backup 2';
  const warning: unknown = expect.stringContaining(text);
  expect([await doubtOf(), await doubtOf(1)]).toEqual([warning, undefined]);
  expect(await verify(world)).toMatchObject({ isSound: true, log: { warnings: [warning] } });
  const named = await world.settled(verifyStore(world.clientEnv(), world.store, { id: 2 }));
  expect(named).toMatchObject({ isSound: true, warning });
  await expect(plan(world, 2)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND', message: warning });
  const backUpAndPrune = async () => {
    await backUp(world);
    await world.settled(follower.checkpoint());
    return world.settled(pruneStore(world.clientEnv(), world.store, 2));
  };
  expect(await backUpAndPrune()).toMatchObject({ kept: [1, 2, 3], warnings: [warning] });
  expect(await backUpAndPrune()).toMatchObject({ kept: [3, 4] });
});

it('does not let a backup that the log has not reached push out a proven one', async () => {
  const world = await new FollowedWorld({ stores: [1], times }).start();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  await backUp(world);
  await world.settled(follower.checkpoint());
  await world.settled(follower.stop());
  await backUp(world);
  const pruned = await world.settled(pruneStore(world.clientEnv(), world.store, 2));
  expect(pruned).toMatchObject({ kept: [1, 2, 3], keptForLog: [1] });
});

it('prefers a proven base to a newer backup of an earlier release, and warns about that one', async () => {
  const { world, atMs } = await withBackupOfCopy([], false);
  const warning: unknown = expect.stringContaining('nothing proves that backup 2');
  expect(await plan(world)).toMatchObject({ backupId: 1, warning: undefined });
  expect(await plan(world, 2)).toMatchObject({ backupId: 2, warning });
  const coverage = await world.settled(coveredWindows(world.clientEnv(), world.store));
  expect(coverage.warnings).toEqual([warning]);
  expect(await prune(world)).toMatchObject({ kept: [1, 2], keptForLog: [1] });
  expect([...(await world.rowsAt(atMs)).keys()]).toEqual(['z']);
  await world.settled(world.store.remove(recordName(1)));
  expect(await plan(world)).toMatchObject({ backupId: 2, warning });
});

it('lets an undo use an unproven backup only if the caller trusts it', async () => {
  const { world, atMs } = await withBackupOfCopy([], false);
  const warnings: string[] = [];
  const onWarning = (warning: string): void => void warnings.push(warning);
  const backups = { target: '/backups', id: 2, stagingDirectory: '/', onWarning };
  const { record } = (world.nodes.get(1) as ClusterNode).store.regions.cluster;
  const env = world.followerEnv;
  const restoreAt = (at: number | undefined, trustBackup?: boolean) =>
    world.settled(withRestorer(env, record, { ...backups, trustBackup }, undefined, (restore) => restore(at)));
  for (const at of [atMs, undefined]) await expect(restoreAt(at)).rejects.toThrow('Cannot undo: nothing proves');
  await restoreAt(atMs, true);
  expect(warnings).toEqual([expect.stringContaining('nothing proves that backup 2')]);
});

it('replaces a deleted base although the target has the backup of a copy', async () => {
  const { world } = await withBackupOfCopy([], true);
  await world.settled(world.store.remove(recordName(1)));
  const atMs = await world.settled((await world.follow()).checkpoint());
  expect(await plan(world)).toMatchObject({ backupId: 3, warning: undefined });
  expect([...(await world.rowsAt(atMs)).keys()]).toEqual(['z']);
});

it('proves each of several backups within one round, and prunes the marks with the log', async () => {
  const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  const records = [await backUp(world), await backUp(world)];
  await world.settled(follower.checkpoint());
  for (const { id } of records) expect(await plan(world, id)).toMatchObject({ backupId: id, warning: undefined });
  await put(world, 'a');
  await world.settled(follower.checkpoint());
  await put(world, 'z');
  await world.settled(follower.checkpoint());
  const { nonce } = await backUp(world);
  await world.settled(follower.checkpoint());
  expect(await prune(world)).toMatchObject({ kept: [4] });
  const names = (await world.settled(world.store.list('log/'))).map(({ name }) => name);
  expect(names.filter((name) => name.includes('/nonce-'))).toEqual([expect.stringContaining(`/nonce-${nonce}-`)]);
  expect((await verify(world)).log?.warnings).toBeUndefined();
});

it('completes a backup whose nonce the cluster cannot store, but takes it for no base', async () => {
  const world = await new FollowedWorld({ stores: [1], times }).start();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  const allow = intercept((call, handle) =>
    call.kind === 'write' && call.operations[0]?.family === FAMILY_REPLICATED_SYSTEM
      ? refusal('NOKV_NO_SPACE')
      : handle(),
  );
  expect(await backUp(world)).toMatchObject({ id: 2 });
  allow();
  await put(world, 'z');
  await world.settled(follower.checkpoint());
  await expect(plan(world, 2)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
  expect(await plan(world)).toMatchObject({ backupId: 1 });
});

it('takes a backup for a base although it ends during a short outage of PD', async () => {
  const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  const db = await world.connect();
  let resume: (() => void) | undefined;
  const onSnapshot = (): Promise<void> => new Promise((resolve) => (resume = resolve));
  const access = { addresses: world.addresses, credentials: {} };
  const backup = connectAndBackUp(world.clientEnv(), access, world.store, { onSnapshot });
  await world.until(() => resume !== undefined);
  // A write without PD at about the time of the snapshot would make the backup start again.
  await world.pass(15_000);
  world.kill('pd');
  await world.settled(db.put('z', 'v'));
  resume?.();
  await world.pass(15_000);
  await world.restart('pd');
  await world.settled(backup);
  await world.settled(follower.checkpoint());
  expect(await plan(world, 2)).toMatchObject({ backupId: 2, warning: undefined });
});
