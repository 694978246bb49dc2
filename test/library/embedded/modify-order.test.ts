/**
 * Tests how `modify` of a plain collection waits for the writes in the write queue. The conformance suite has the usual
 * cases.
 */

import { expect, it, vi } from 'vitest';
import type { Db } from '../../../src/library/types/embedded.js';
import { ENCODINGS, startEmbedded } from '../../conformance/forms.js';

const increment = (n: number): number => n + 1;

async function start() {
  const form = await startEmbedded('one process');
  const queue = (form.db as unknown as Db).parts.writeQueueOrThrow('put');
  return { form, queue, rows: form.db.collection<string, number>('rows', ENCODINGS) };
}

it('waits for a stalled write', async () => {
  const { form, queue, rows } = await start();
  const release = await queue.hold();
  const calls = Promise.all([rows.put('a', 1), rows.modify('a', increment)]);
  await form.settled(form.advance(10));
  release();
  expect(await form.settled(calls)).toEqual([undefined, 2]);
});

it('does not wait for the sync of another key', async () => {
  const { form, rows } = await start();
  const resume = form.holdSyncs();
  const put = rows.put('a', 1, { durability: 'disk' });
  expect(await form.settled(rows.modify('b', increment))).toBeUndefined();
  resume();
  await form.settled(put);
});

it('does not handle the rejection of a write that it waits for, and ends when that write fails', async () => {
  const { form, queue, rows } = await start();
  const put = rows.put('a', 1);
  const then = vi.spyOn(put, 'then');
  const call = rows.modify('a', increment);
  expect(then).not.toHaveBeenCalled();
  queue.fail(new Error('the disk has failed'));
  const [written, modified] = await form.settled(Promise.allSettled([put, call]));
  expect([written.status, modified]).toEqual(['rejected', { status: 'fulfilled', value: undefined }]);
});
