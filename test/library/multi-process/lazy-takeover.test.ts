/**
 * The head may name a sequence number that no entry has, because a batch that fails while it is encoded has used up
 * some.
 */

import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { KIB } from '../../../src/base/limits.js';
import { text } from '../../engine/db-fixture.js';
import { LocalMachine } from './local-machine.js';
import { killOwner } from './owner-death.js';

test.each([3, 35])('a member rejoins after a failed batch and %i ticks of writes', async (ticks) => {
  const machine = new LocalMachine();
  const [host, bulk] = [await machine.open(), await machine.open()];
  const { db } = bulk;
  // Two such values overflow the buffer of the value log, because they cannot be compressed.
  const large = randomBytes(200 * KIB);
  await db.put('large', large);
  const write = () => Promise.all(Array.from({ length: 600 }, (_, i) => db.put(`key${i}`, 'v')));
  for (let tick = 0; tick < ticks; tick++) {
    await write();
    await machine.clock.run(100);
  }
  const fault = machine.fs.injectFault({ op: 'write', path: '.vlog', errno: 'ENOSPC' });
  const written = write();
  const failing = db.batch(['a', 'b'].map((key) => ({ type: 'put', key, value: large })));
  await expect(failing).rejects.toMatchObject({ outcome: 'none' });
  await written;
  fault.cancel();
  await machine.clock.run(100);

  await killOwner(machine, host, [host, bulk]);
  await machine.settled(db.put('after', 'takeover'));
  expect(text(db.get('after'))).toBe('takeover');
});
