/** How many frames a member sends. Each frame costs a system call, and often wakes the owner. */

import { expect, it, vi } from 'vitest';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { text } from '../../engine/db-fixture.js';
import { LocalMachine } from './local-machine.js';

const CALLBACKS = 32;

async function start() {
  const machine = new LocalMachine();
  const { db, end } = await machine.open();
  await machine.quiet();
  const frames = vi.spyOn(end!, 'write').mock.calls;
  return { machine, db, frames };
}

/** Lets all pending microtasks run, as they do between two callbacks of one turn. */
async function endCallback(): Promise<void> {
  for (let i = 0; i < 20; i++) await Promise.resolve();
}

it('sends a lone write without waiting for the end of the turn', async () => {
  const { machine, db, frames } = await start();
  for (let i = 1; i <= 3; i++) {
    const written = db.put('key', 'value');
    await endCallback();
    expect(frames.length).toBe(i);
    await machine.settled(written);
  }
});

it.each(['put', 'modify'])('sends two frames for a %s in each callback of a turn', async (call) => {
  const { machine, db, frames } = await start();
  const keys = Array.from({ length: CALLBACKS }, (_, i) => `key${i}`);
  await machine.settled(Promise.all(keys.map((key) => db.put(key, 'old'))));
  const before = frames.length;
  const writes = [];
  for (const key of keys) {
    writes.push(call === 'put' ? db.put(key, 'new') : db.modify(key, () => Buffer.from('new')));
    await endCallback();
  }
  expect(frames.length - before).toBe(1);
  await machine.settled(Promise.all(writes));
  expect(frames.length - before).toBe(2);
  const entries = keys.map((key) => db.getEntry(key)!);
  expect(entries.map(({ value }) => text(value))).toEqual(keys.map(() => 'new'));
  const versions = entries.map(({ version }) => version);
  expect(versions).toEqual(versions.toSorted((a, b) => a - b));
});

it('sends one frame per turn while it stays busy, and stops waiting after a lone write', async () => {
  const { machine, db, frames } = await start();
  const sent = [];
  for (const callbacks of [CALLBACKS, CALLBACKS, 1, 1]) {
    const [before, writes] = [frames.length, [] as Promise<void>[]];
    for (let i = 0; i < callbacks; i++) {
      writes.push(db.put(`key${i}`, 'value'));
      await endCallback();
    }
    const atOnce = frames.length - before;
    await machine.settled(Promise.all(writes));
    sent.push(`${atOnce} of ${frames.length - before}`);
  }
  expect(sent).toEqual(['1 of 2', '0 of 1', '0 of 1', '1 of 1']);
});

it('loses no update if the commits on one key wait for the end of the turn', async () => {
  const { machine, db } = await start();
  await machine.settled(db.put('hot', '0'));
  const writes = [];
  for (let i = 0; i < CALLBACKS; i++) {
    writes.push(db.modify('hot', (value) => Buffer.from(String(Number(text(value)) + 1))));
    await endCallback();
  }
  await machine.settled(Promise.all(writes));
  expect(text(db.get('hot'))).toBe(String(CALLBACKS));
});

it.each(['closes', 'loses its connection'])('stores the waiting writes if it %s', async (event) => {
  const machine = new LocalMachine();
  const [other, { db, end }] = [await machine.open(), await machine.open()];
  const writes: Promise<unknown>[] = [];
  for (let i = 0; i < 3; i++) {
    writes.push(db.add('count', 1));
    await endCallback();
  }
  if (event === 'closes') writes.push(db.close());
  else end!.destroy();
  await machine.settled(Promise.all(writes));
  expect(await machine.settled(other.db.add('count', 0))).toBe(3);
});

it('sends the waiting writes when its thread exits, and lets no later write wait', async () => {
  const machine = new LocalMachine();
  const member = machine.start();
  const hooks = new Set<() => void>();
  const onExit = (hook: () => void) => (hooks.add(hook), () => void hooks.delete(hook));
  Object.assign(member.env.executor, { onExit });
  const db = await openBytes(member.env, '/db', { multiProcess: true });
  await machine.quiet();
  const frames = vi.spyOn(member.end!, 'write').mock.calls;
  const writes = [db.add('count', 1)];
  await endCallback();
  writes.push(db.add('count', 1));
  await endCallback();
  expect(frames.length).toBe(1);
  for (const hook of hooks) hook();
  expect(frames.length).toBe(2);
  writes.push(db.add('count', 1));
  await endCallback();
  expect(frames.length).toBe(3);
  expect(await machine.settled(Promise.all(writes))).toEqual([1, 2, 3]);
  await machine.settled(db.close());
  expect(hooks.size).toBe(0);
});
