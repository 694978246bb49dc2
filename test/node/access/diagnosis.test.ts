/** Tests the output of the diagnostic commands for a user who lacks the role monitor. */

import { expect, it } from 'vitest';
import { diagnoseCluster } from '../../../src/diagnose/checks/cluster-checks.js';
import { ClusterSurveyor } from '../../../src/diagnose/cluster-surveyor.js';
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
