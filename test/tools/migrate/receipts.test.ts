/** The receipts of a database that several processes have shared do not become part of a cluster. */

import { expect, it } from 'vitest';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { openDb } from '../../../src/engine/db.js';
import { RECEIPT_PREFIX } from '../../../src/engine/receipt-keys.js';
import { LocalMachine } from '../../library/multi-process/local-machine.js';
import { envOn, migrate, WORKDIR } from './standalone-db.js';

it('a migration deletes the receipts, and keeps the rows', async () => {
  const machine = new LocalMachine();
  const member = await machine.open({}, WORKDIR);
  await member.db.put('a', '1');
  await machine.settled(member.db.close());
  const env = envOn(9, machine.fs, machine.clock);
  const counts = async (): Promise<number[]> => {
    await using db = await openDb(env, WORKDIR, { readOnly: true });
    const receipts = db.scan({ columnFamily: SYSTEM_FAMILY, prefix: RECEIPT_PREFIX });
    return [[...db.scan()].length, [...receipts].length];
  };
  expect(await counts()).toEqual([1, 1]);
  await migrate(env);
  expect(await counts()).toEqual([1, 0]);
});
