import { expect, test } from 'vitest';
import { openBytes } from '../../src/api/open-bytes.js';
import { HEAD_NAME } from '../../src/base/member-site.js';
import { LOSE_UNSYNCED } from '../../src/sim/env/mem-crash.js';
import { rowsOf } from '../engine/db-fixture.js';
import { LocalMachine } from './local-machine.js';

test('a read-only member that opens without an owner does not see a write that waits for its sync', async () => {
  const machine = new LocalMachine();
  const { db } = await machine.open({ durability: 'disk' });
  await db.put('a', 'synced');
  machine.fs.syncMode = 'manual';
  void db.put('a', 'unsynced');
  await machine.quiet();
  expect(machine.fs.pendingSyncs).not.toHaveLength(0);

  const reader = await new LocalMachine(machine.fs.killClone()).open({ readOnly: true });
  expect(rowsOf(reader.db.scan())).toEqual(['a=synced']);
});

test('a read-only member that opens without an owner ignores a head from before a power loss', async () => {
  const machine = new LocalMachine();
  const { db } = await machine.open({ durability: 'disk' });
  await db.put('a', 'old');
  await machine.fs.open(`/db/${HEAD_NAME}`, 'update').sync();
  machine.fs.syncDirectory('/db');
  await db.put('a', 'new');

  const disk = machine.fs.crashClone(LOSE_UNSYNCED);
  const reader = await new LocalMachine(disk).open({ readOnly: true });
  expect(rowsOf(reader.db.scan())).toEqual(['a=new']);
});

test('without a boot id, a read-only member follows the head while a member of the lost owner lives', async () => {
  const machine = new LocalMachine();
  const { db } = await machine.open({ durability: 'disk' });
  await db.put('a', 'synced');
  machine.fs.syncMode = 'manual';
  void db.put('a', 'unsynced');
  await machine.quiet();

  const { env } = new LocalMachine(machine.fs.killClone()).start();
  await (await env.memberSite!('/db', env)).announce();
  const host = { ...env.host, bootId: '' };
  const reader = await openBytes({ ...env, host }, '/db', { multiProcess: true, readOnly: true });
  expect(rowsOf(reader.scan())).toEqual(['a=synced']);
});
