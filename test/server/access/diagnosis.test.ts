/** Tests what the diagnostic calls show to a user who lacks the role monitor, or a grant of keys. */

import { describe, expect, it } from 'vitest';
import { grantRole } from '../../../src/base/auth/catalog-edits.js';
import { holdHistory } from '../../../src/library/client/history-hold.js';
import { diagnoseCluster } from '../../../src/tools/diagnose/checks/cluster-checks.js';
import { chooseRegions, gapsIn } from '../../../src/tools/diagnose/choose-regions.js';
import { ClusterSurveyor } from '../../../src/tools/diagnose/cluster-surveyor.js';
import { reportRegions } from '../../../src/tools/diagnose/region-report.js';
import { credentialsOf, SecuredWorld } from './secured-world.js';

it('denies a survey, instead of reporting that PD is down', async () => {
  const world = await new SecuredWorld({ stores: [1] }).start();
  await world.addAccounts({ app: { write: ['a/'] }, watcher: { roles: ['monitor'] } });
  const surveyorOf = (user: string): ClusterSurveyor =>
    ClusterSurveyor.asNode(world.addresses.join(), {
      env: world.clientEnv(),
      ...credentialsOf(user),
    });
  const denied = {
    code: 'NOKV_DENIED',
    message: 'Permission denied: user "app" needs the role monitor',
  };
  await expect(world.settled(surveyorOf('app').examine())).rejects.toMatchObject(denied);
  await expect(world.settled(surveyorOf('app').survey())).rejects.toMatchObject(denied);
  const survey = await world.settled(surveyorOf('watcher').examine());
  expect(diagnoseCluster(survey, {}).findings).toEqual([]);
});

describe('a user without any grant of keys', () => {
  const CUTS = ['patient:1', 'patient:2', 'patient:3'];

  async function start(): Promise<SecuredWorld> {
    const world = await new SecuredWorld({ cuts: CUTS }).start();
    return world.addAccounts({ app: { write: ['patient:'] }, watcher: { roles: ['monitor'] } });
  }

  it('gets no bounds from a store or from PD, while a user with a grant does', async () => {
    const world = await start();
    const shownTo = async (user: string, address: string): Promise<string> => {
      const { regions } = await world.settled(world.admin(credentialsOf(user)).nodeStatus(address));
      return regions.map(({ start = [], end = [] }) => Buffer.from([...start, ...end]).toString()).join();
    };
    await world.pass(3000);
    for (const address of [world.address(1), world.pd!.server.address]) {
      expect(await shownTo('app', address)).toContain('patient:2');
      expect(await shownTo('watcher', address)).toMatch(/^(?!.*patient).*hidden/);
    }
    const viewOf = (admin: ReturnType<SecuredWorld['admin']>) =>
      world.settled(admin.call('view', world.address(1), { kind: 'view', name: 'cluster' }));
    expect((await viewOf(world.admin())).json).toContain('patient:2');
    expect((await viewOf(world.admin(credentialsOf('watcher')))).json).toMatch(/^(?!.*patient).*hidden/);
  });

  it('cannot search for the bounds, is denied its reads, and reads once it has a grant', async () => {
    const world = await start();
    const near = { keys: [Buffer.from('patient:2')], count: 1 };
    const admin = world.admin(credentialsOf('watcher'));
    expect(
      (await world.settled(admin.call('status', world.address(1), { kind: 'status', near }))).status.regions,
    ).toEqual([]);
    const client = await world.connectAs('watcher');
    const denied = { code: 'NOKV_DENIED' };
    await expect(world.settled(client.get('patient:2'))).rejects.toMatchObject(denied);
    await expect(world.settled(client.put('patient:2', 'x'))).rejects.toMatchObject(denied);
    await expect(world.settled(client.getMany(CUTS))).rejects.toMatchObject(denied);
    await expect(world.settled(client.count({ prefix: 'patient:' }))).rejects.toMatchObject(denied);
    await expect(world.settled(client.transaction((txn) => txn.get('patient:2')))).rejects.toMatchObject(denied);
    await world.change((catalog) => grantRole(catalog, 'watcher', 'app'));
    for (const key of CUTS) await world.settled(client.put(key, 'x'));
    expect(await world.settled((await world.connectAs('app')).count({ prefix: 'patient:' }))).toBe(3);
  });

  it('is denied the snapshot of an export or a backup, instead of waiting for routes', async () => {
    const world = await start();
    const holdAs = async (user: string) =>
      world.settled(holdHistory(world.clientEnv(), (await world.reachAs(user)).calls));
    await expect(holdAs('watcher')).rejects.toMatchObject({ code: 'NOKV_DENIED' });
    (await holdAs('app')).release();
  });

  it('is denied a comparison of the replicas, instead of waiting for leaders', async () => {
    const world = await start();
    const digest = world.admin(credentialsOf('watcher')).digest({});
    await expect(world.settled(digest)).rejects.toMatchObject({ code: 'NOKV_DENIED' });
  });

  it('gets the verdict of the doctor, and sees a missing region', async () => {
    const world = await start();
    const options = { env: world.clientEnv(), ...credentialsOf('watcher') };
    await world.pass(3000);
    const survey = await world.settled(ClusterSurveyor.asNode(world.addresses.join(), options).examine());
    expect(diagnoseCluster(survey, {}).findings.filter(({ severity }) => severity === 'error')).toEqual([]);
    expect(survey.gaps).toEqual([]);
    expect(JSON.stringify(survey)).not.toContain('patient');
    const regions = reportRegions(await world.settled(world.admin(credentialsOf('watcher')).statuses()));
    expect([regions.length, gapsIn(regions)]).toEqual([4, []]);
    for (const missing of regions) expect(gapsIn(regions.filter((one) => one !== missing))).toHaveLength(1);
    expect(() => chooseRegions(regions, { key: Buffer.from('patient:2') })).toThrow('no grant of keys');
  });
});
