/** A `nokv pd --join` that has no PD to join must leave the workdir ready for --init. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { addressOf } from '../../../src/cluster/rpc/address.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { startPdMember } from '../../../src/server/pd/member.js';
import { servePd, type ServePdOptions } from '../../../src/server/pd/serve-pd.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';

async function optionsOf(members: number): Promise<ServePdOptions> {
  const addresses = new Map((await freePorts(members)).map((port, i) => [i + 1, `127.0.0.1:${port}`]));
  const place = { workdir: join(temporaryDirectory(), 'pd'), listen: addresses.get(1) as string, addresses };
  const start = { isFirstStart: false, isJoining: true, allowEverybody: false };
  return { ...place, ...start, clusterId: 'c', member: 1, schedule: {}, logLevel: 'error' };
}

it('refuses to join a PD of one member, and names --init', async () => {
  const options = await optionsOf(1);
  await expect(servePd(options)).rejects.toMatchObject({
    code: 'NOKV_INVALID',
    hint: expect.stringContaining('--init') as string,
  });
  expect(existsSync(options.workdir)).toBe(false);
  await (await servePd({ ...options, isJoining: false, isFirstStart: true })).stop();
  // A flag that was left in the command does not keep an initialized member from starting.
  await (await servePd(options)).stop();
});

it('leaves the workdir empty if the other members have no leader', async () => {
  const leader = vi.spyOn(ClusterAdmin.prototype, 'leader').mockResolvedValue(undefined);
  onTestFinished(() => leader.mockRestore());
  const options = await optionsOf(3);
  await expect(servePd(options)).rejects.toMatchObject({ code: 'NOKV_NOT_LEADER' });
  expect(existsSync(options.workdir)).toBe(false);
});

it.each(['isJoining', 'isFirstStart'])('refuses a single member that waits to be added, with %s', async (flag) => {
  const options = await optionsOf(1);
  // Release 0.10.0 left such a workdir behind.
  const { workdir, clusterId, member, addresses, isFirstStart, isJoining } = options;
  const start = { workdir, clusterId, member, addresses, isFirstStart, isJoining, listen: addressOf(options.listen) };
  await (await startPdMember(createNodeEnv({ logLevel: 'error' }), start)).close();
  await expect(servePd({ ...options, isJoining: false, [flag]: true })).rejects.toMatchObject({
    hint: expect.stringMatching(/empty workdir.*--init/) as string,
  });
});
