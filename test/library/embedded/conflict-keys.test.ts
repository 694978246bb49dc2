/** A failed condition and a conflict name the key as the program wrote it, on a database and on a cluster. */

import { expect, it } from 'vitest';
import { ConflictError } from '../../../src/base/errors.js';
import type { TypedClient } from '../../../src/library/client/index.js';
import { startCluster } from '../../support/simulated-cluster.js';
import { openBytes, openTexts } from './fixture.js';

type Client = TypedClient<string, number>;

async function placeOf(write: Promise<unknown>): Promise<unknown[]> {
  const error = await write.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ConflictError);
  const { details, collection, userKey, message, stack } = error as ConflictError;
  expect(message).toContain(`(key ${JSON.stringify(userKey)}`);
  expect(stack).toContain(message);
  return [details['reason'], collection, userKey];
}

async function program(db: Client): Promise<void> {
  const emails = db.collection('emails');
  const visits = emails.collection<[string, number], number>('visits', {
    keyEncoding: 'ordered',
    valueEncoding: 'json',
  });
  const raw = db.collection('raw', { keyEncoding: 'bytes' });
  const tuple = ['emails/visits', "[ 'ada', 7 ]"];
  const absent = { ifAbsent: true };
  await emails.put('zoë@example.com', 1);
  await visits.put(['ada', 7], 1);

  expect(await placeOf(db.del('a\0b', { ifValue: 1 }))).toEqual(['condition', undefined, 'a\0b']);
  expect(await placeOf(visits.put(['ada', 7], 2, absent))).toEqual(['condition', ...tuple]);
  expect(await placeOf(raw.del('é', { ifValue: 1 }))).toEqual(['condition', 'raw', 'é']);
  expect(await placeOf(raw.del(Uint8Array.of(255, 0), { ifValue: 1 }))).toEqual(['condition', 'raw', '0xff00']);
  // Programs for release 880dfc0 compare the details, which have the stored key.
  await expect(emails.put('zoë@example.com', 2, absent)).rejects.toHaveProperty('details', {
    reason: 'condition',
    key: `0xffff656d61696c73ff${Buffer.from('zoë@example.com').toString('hex')}`,
    startTs: 0,
    conflictTs: 0,
  });
  const signUp = db.batch([
    { type: 'put', in: visits, key: ['zoë', 1], value: 1, ...absent },
    { type: 'put', in: emails, key: 'zoë@example.com', value: 2, ...absent },
  ]);
  expect(await placeOf(signUp)).toEqual(['condition', 'emails', 'zoë@example.com']);
  const visit = db.batch([{ type: 'del', in: visits, key: ['ada', 7], ifValue: 9 }]);
  expect(await placeOf(visit)).toEqual(['condition', ...tuple]);

  const reader = db.begin({ isolation: 'serializable' });
  await reader.in(visits).get(['ada', 7]);
  reader.put('other', 1);
  await visits.put(['ada', 7], 3);
  expect(await placeOf(reader.commit())).toEqual(['read', ...tuple]);

  const writer = visits.update(async (txn) => {
    txn.put(['ada', 7], ((await txn.get(['ada', 7])) ?? 0) + 1);
    await visits.put(['ada', 7], 9);
  });
  expect(await placeOf(writer)).toEqual(['write', ...tuple]);
}

it('names the key and its collection in an embedded database', async () => {
  await program((await openTexts()) as unknown as Client);
});

it('names the key and its collection on a cluster', async () => {
  const world = await startCluster({ cuts: ['n'] });
  const texts: object = { keyEncoding: 'utf8', valueEncoding: 'json' };
  await world.settled(program((await world.connect(texts)) as unknown as Client));
});

it('decodes a key with the encoding of its call', async () => {
  const db = await openBytes();
  const ordered = { keyEncoding: 'ordered' } as const;
  const txn = db.begin();
  txn.put(42, 'mine', ordered);
  await db.put(42, 'theirs', ordered);
  expect(await placeOf(txn.commit())).toEqual(['write', undefined, '42']);
  const again = db.put(42, 'again', { ...ordered, ifAbsent: true });
  expect(await placeOf(again)).toEqual(['condition', undefined, '42']);
});
