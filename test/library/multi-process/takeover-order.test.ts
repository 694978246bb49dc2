/** Which members start a thread after the loss of the owner, and when. */

import { expect, test } from 'vitest';
import { KIB } from '../../../src/base/limits.js';
import { LocalMachine } from './local-machine.js';

/** Returns the members that do not host the owner, in the order of their ranks. */
async function start() {
  const machine = new LocalMachine();
  const host = await machine.open({ memtableBytes: 64 * KIB });
  const members = [];
  for (let i = 0; i < 12; i++) members.push(await machine.open());
  await machine.quiet();
  return { machine, host, members };
}

async function pass(machine: LocalMachine, ms: number): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += 25) {
    await machine.quiet();
    machine.clock.advance(25);
  }
}

test('the youngest member takes over within a second if no older one does', async () => {
  const { machine, host, members } = await start();
  const youngest = members.pop()!;
  for (const { end } of members) end!.isDeaf = true;
  await host.db.close();
  await pass(machine, 1000);
  expect(youngest.stopOwner).toBeDefined();
  await machine.settled(youngest.db.put('a', '1'));
});

test('only the oldest member starts a thread if it takes over', async () => {
  const { machine, host, members } = await start();
  await host.db.close();
  await pass(machine, 1500);
  expect(machine.owners).toHaveLength(2);
  expect(members[0]!.stopOwner).toBeDefined();
});

test('a member waits for the older ones while the lock appears to be held, but not forever', async () => {
  const { machine, host, members } = await start();
  for (const { end } of members.slice(0, 5)) end!.isDeaf = true;
  machine.isHolderAlive = true;
  await host.db.close();
  await pass(machine, 1900);
  expect(machine.owners).toHaveLength(1);
  await pass(machine, 600);
  expect(machine.owners).toHaveLength(2);
});
