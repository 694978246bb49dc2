/** `nokv stores rejoin`, and the refusal of a second process under one store id. */

import { describe, expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { WORKDIR_KEY_NAMES } from '../../../src/base/files/marker-names.js';
import { replaceTextSteps } from '../../../src/base/files/replace-file.js';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { setAsideSteps } from '../../../src/cluster/raftstore/lifecycle/set-aside.js';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { type Rejoined, rejoinStore } from '../../../src/server/store/rejoin.js';
import { RepairWorld, WORKDIR } from '../../cluster/raftstore/repair-world.js';
import { fingerprint } from '../../crash/simulation.js';
import { expectError, rejectionOf } from '../../support/outcomes.js';
import { regionsCutAt } from '../../support/simulated-world.js';

const ALL = [1, 2, 3];
const REPAIR_MS = 10_000;

/**
 * Runs the command on the machine of store 3. With `calls`, it is killed at that disk call, and the result is
 * undefined.
 */
async function rejoin(world: RepairWorld, calls = 0): Promise<Rejoined | undefined> {
  const machine = world.machine(3);
  const { env } = machine.start();
  const running = rejoinStore(WORKDIR, new ClusterAdmin([world.address(1)], { env }), env);
  const death = new Promise<undefined>((resolve) => {
    machine.dieAtCall(calls, { kind: 'kill' }, () => resolve(undefined));
  });
  try {
    return await world.settled(Promise.race([death, running]));
  } finally {
    machine.die({ kind: 'kill' });
  }
}

describe('rejoinStore', () => {
  it.each([
    ['manifest', WORKDIR, /^MANIFEST/],
    ['Raft log', `${WORKDIR}/raft`, /\.rlog$/],
  ])('brings back a store with a corrupt %s, as its error says', async (_name, folder, pattern) => {
    const world = await new RepairWorld().start();
    await world.put('k', 'v');
    world.kill(3);
    const { disk } = world.machine(3);
    const name = disk.list(folder).find((one) => pattern.test(one)) as string;
    disk.rot(`${folder}/${name}`, 70, 0xff);
    const hint = expect.stringMatching(
      /nokv stores rejoin --workdir \/store --cluster 10\.0\.0\.1:\d+,10\.0\.0\.2:\d+$/,
    ) as string;
    await expect(world.restart(3)).rejects.toMatchObject({ code: 'NOKV_CORRUPTION', hint });
    world.kill(3);
    expect(await rejoin(world)).toEqual({ storeId: 3, oldFiles: '/store/set-aside-1' });
    expect(world.machine(3).disk.list(folder.replace(WORKDIR, '/store/set-aside-1'))).toContain(name);
    await world.restart(3);
    await world.until(() => world.isWhole(ALL), REPAIR_MS);
    expect(await world.getFrom(3, 'k')).toBe('v');
  });

  it('converts a plain store with a key, and then replaces nothing without that key', async () => {
    const world = await new RepairWorld().start();
    await world.put('k', 'v');
    world.kill(3);
    world.world.isEncrypted = true;
    expect(await rejoin(world)).toMatchObject({ oldFiles: '/store/set-aside-1' });
    await world.restart(3);
    await world.until(() => world.isWhole(ALL), REPAIR_MS);
    expect(await world.getFrom(3, 'k')).toBe('v');
    world.kill(3);
    world.world.isEncrypted = false;
    const before = fingerprint(world.machine(3).disk, WORKDIR);
    const missing = { code: 'NOKV_DENIED', details: { reason: 'key-missing' } };
    await expect(rejoin(world)).rejects.toMatchObject(missing);
    await expect(world.restart(3)).rejects.toMatchObject(missing);
    expect(fingerprint(world.machine(3).disk, WORKDIR)).toBe(before);
  });

  it('needs a key for an encrypted store that has lost both key files', async () => {
    const world = await new RepairWorld().start();
    world.kill(3);
    world.world.isEncrypted = true;
    await rejoin(world);
    const { disk } = world.machine(3);
    for (const name of WORKDIR_KEY_NAMES) disk.remove(`${WORKDIR}/${name}`);
    world.world.isEncrypted = false;
    const before = fingerprint(disk, WORKDIR);
    await expect(rejoin(world)).rejects.toThrow('both key files');
    expect(fingerprint(world.machine(3).disk, WORKDIR)).toBe(before);
    world.world.isEncrypted = true;
    expect(await rejoin(world)).toMatchObject({ oldFiles: '/store/set-aside-2' });
  });

  it('needs a key after an interrupted attempt has set the key files aside', async () => {
    const world = await new RepairWorld().start();
    world.kill(3);
    world.world.isEncrypted = true;
    await rejoin(world);
    runBlocking(setAsideSteps(world.machine(3).disk, WORKDIR));
    world.world.isEncrypted = false;
    await expect(rejoin(world)).rejects.toMatchObject({ details: { reason: 'key-missing' } });
    world.world.isEncrypted = true;
    expect(await rejoin(world)).toEqual({ storeId: 3, oldFiles: undefined });
  });

  it('is named in the error of a store that has lost its file CURRENT', async () => {
    const world = await new RepairWorld().start();
    world.kill(3);
    world.machine(3).disk.remove(`${WORKDIR}/CURRENT`);
    const hint = expect.stringContaining('nokv stores rejoin');
    await expect(world.restart(3)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND', hint });
  });

  it('is not needed by a store that has lost its mode file, whose error gives the contents', async () => {
    const world = await new RepairWorld().start();
    await world.put('k', 'v');
    world.kill(3);
    const { disk } = world.machine(3);
    disk.remove(`${WORKDIR}/MODE.json`);
    const { code, hint } = expectError(await rejectionOf(world.restart(3)), NokvError);
    expect(code).toBe('NOKV_MODE');
    world.kill(3);
    runBlocking(
      replaceTextSteps(world.machine(3).disk, WORKDIR, 'MODE.json', /\{.*\}/.exec(hint)![0].replace('N', '3')),
    );
    await world.restart(3);
    expect(await world.getFrom(3, 'k')).toBe('v');
  });

  it('can be killed at any disk call, and keeps every old file', async () => {
    const world = await new RepairWorld().start();
    world.kill(3);
    const image = world.image(3);
    const files = image.list(WORKDIR).filter((name) => name !== 'LOCK');
    let refusedStarts = 0;
    for (let calls = 1; ; calls++) {
      world.machine(3).replaceDisk(image.clone());
      if ((await rejoin(world, calls)) !== undefined) break;
      if (world.machine(3).disk.list(WORKDIR).includes('set-aside-partial')) {
        await expect(world.restart(3)).rejects.toThrow('"nokv stores rejoin" did not finish');
        world.kill(3);
        refusedStarts++;
      }
      await rejoin(world);
      expect(world.machine(3).disk.list('/store/set-aside-1')).toEqual(files);
    }
    expect(refusedStarts).toBeGreaterThan(files.length);
  });

  it.each([
    ['a region has no majority without it', [ALL, ALL], [2], /region 1 has no (leader|healthy)/],
    ['it has the only replica of a region', [ALL, [3]], [], /some keys are on none of the stores/],
  ])('refuses and changes nothing if %s', async (_name, places, stopped, reason) => {
    const regions = regionsCutAt(['m'], ALL).map((one, i) => ({
      ...one,
      storeIds: places[i] ?? [],
    }));
    const world = await new RepairWorld({ pdSize: 1, regions }).start();
    for (const id of [3, ...stopped]) world.kill(id);
    const before = world.machine(3).disk.list(WORKDIR);
    const refused = rejoin(world);
    await expect(refused).rejects.toThrow(reason);
    await expect(refused).rejects.toHaveProperty('hint', expect.stringContaining('nokv recover plan'));
    expect(world.machine(3).disk.list(WORKDIR)).toEqual(
      expect.arrayContaining(before.filter((name) => name !== 'LOCK')),
    );
  });
});

describe('a second process under one store id', () => {
  const CLONE = 9;

  it('refuses to start while the first one runs, and starts at its new address afterwards', async () => {
    const world = await new RepairWorld().start();
    world.machine(CLONE).replaceDisk(world.image(3));
    const message = `Cannot start: store 3 already runs at ${world.address(3)}`;
    await expect(world.startElsewhere(3, CLONE)).rejects.toThrow(message);
    world.machine(CLONE).die({ kind: 'kill' });
    expect(world.nodes.get(1)?.store.addressBook.addressOf(3)).toBe(world.address(3));
    world.kill(3);
    await world.startElsewhere(3, CLONE);
    await world.put('k', 'v');
    await world.until(() => world.isWhole(ALL), REPAIR_MS);
    expect(world.nodes.get(1)?.regions.alarms.has('duplicate-store')).toBe(false);
  });

  it('raises an alarm on the other stores if it has started during a partition', async () => {
    const world = await new RepairWorld().start();
    const clone = world.machine(CLONE);
    clone.replaceDisk(world.image(3));
    for (const id of ALL) world.net.link(clone.address, world.machine(id).address).cut();
    await world.startElsewhere(3, CLONE);
    world.net.healAll();
    const hasAlarm = (): boolean => world.nodes.get(1)?.regions.alarms.has('duplicate-store') === true;
    await world.until(hasAlarm, REPAIR_MS);
    clone.die({ kind: 'kill' });
    await world.until(() => !hasAlarm(), REPAIR_MS);
    expect(world.nodes.get(1)?.store.addressBook.addressOf(3)).toBe(world.address(3));
  });
});
