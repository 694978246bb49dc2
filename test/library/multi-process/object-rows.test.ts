/** A defined collection gets the encoding `object` only if no process of release 0.10.0 shares the database. */

import { expect, onTestFinished, test } from 'vitest';
import { VERSIONS } from '../../../src/base/features.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { LocalMachine } from './local-machine.js';
import { killOwner } from './owner-death.js';

const { oldest, newest } = VERSIONS.member;
const offer = (version: number): void => void Object.assign(VERSIONS.member, { newest: version });

async function expectOnlyMsgpack(machine: LocalMachine, db: Db): Promise<void> {
  expect((await machine.settled(db.define('users'), 100)).valueEncoding).toBe('msgpack');
  await expect(machine.settled(db.define('orders', { valueEncoding: 'object' }), 100)).rejects.toMatchObject({
    code: 'NOKV_FORMAT',
    hint: expect.stringContaining('Upgrade all processes') as string,
  });
}

test('an owner of 0.10.0 keeps the default msgpack', async () => {
  const machine = new LocalMachine();
  machine.version = oldest;
  await expectOnlyMsgpack(machine, (await machine.open()).db);
});

test('a member of 0.10.0 keeps the default msgpack until it leaves', async () => {
  const machine = new LocalMachine();
  const { db } = await machine.open();
  onTestFinished(() => offer(newest));
  offer(oldest);
  const old = await machine.open();
  offer(newest);
  await expectOnlyMsgpack(machine, db);
  await machine.settled(old.db.close());
  await machine.quiet();
  expect((await machine.settled(db.define('orders'))).valueEncoding).toBe('object');
  expect((await db.define('users')).valueEncoding).toBe('msgpack');
});

test('a member that lives without a connection counts only if it has announced itself as 0.10.0 does', async () => {
  const machine = new LocalMachine();
  const { db } = await machine.open();
  const announce = async () => {
    const { env } = machine.start();
    return (await env.memberSite!('/db', env)).announce();
  };
  onTestFinished(() => offer(newest));
  offer(oldest);
  const old = await announce();
  offer(newest);
  await announce();
  await expectOnlyMsgpack(machine, db);
  await old.close();
  expect((await machine.settled(db.define('orders'))).valueEncoding).toBe('object');
});

test('an owner of 0.10.0 that takes over gets no write of object rows', async () => {
  const machine = new LocalMachine();
  const [host, other] = [await machine.open(), await machine.open()];
  const users = await other.db.define('users');
  await users.put('a', { n: 1 });
  machine.version = oldest;
  await killOwner(machine, host, [host, other]);
  for (const key of ['while no owner runs', 'after the takeover']) {
    await expect(machine.settled(users.put(key, { n: 2 }))).rejects.toMatchObject({ code: 'NOKV_FORMAT' });
  }
  await machine.settled(other.db.put('plain', 'works'));
  expect(await users.scan().take(3)).toMatchObject([{ key: 'a', value: { n: 1 } }]);
});
