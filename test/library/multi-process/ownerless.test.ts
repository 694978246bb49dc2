import { expect, test } from 'vitest';
import { HEAD_NAME } from '../../../src/base/member-site.js';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createDbEnv, rowsOf } from '../../engine/db-fixture.js';
import { LocalMachine } from './local-machine.js';

/** Returns a machine whose owner was killed after it had written a record, and before it had published it. */
async function killedBeforePublishing(): Promise<LocalMachine> {
  const machine = new LocalMachine();
  const { db } = await machine.open();
  await db.put('a', 'published');
  let disk: MemFs | undefined;
  machine.fs.onOperation = ({ path }, when) => {
    if (path.endsWith(HEAD_NAME) && when === 'before') disk ??= machine.fs.killClone();
  };
  await db.put('a', 'unpublished');
  const plain = await openBytes(createDbEnv(9, disk!.killClone()), '/db', { readOnly: true });
  expect(rowsOf(plain.scan())).toEqual(['a=unpublished']);
  return new LocalMachine(disk);
}

test('a read-only member that opens without an owner does not see a write that was not published', async () => {
  const reader = await (await killedBeforePublishing()).open({ readOnly: true });
  expect(rowsOf(reader.db.scan())).toEqual(['a=published']);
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
  const { env } = (await killedBeforePublishing()).start();
  await (await env.memberSite!('/db', env)).announce();
  const host = { ...env.host, bootId: '' };
  const reader = await openBytes({ ...env, host }, '/db', { multiProcess: true, readOnly: true });
  expect(rowsOf(reader.scan())).toEqual(['a=published']);
});
