/** Tests the first calls of a handle on a cluster that is overloaded or partly down. They wait for the record. */

import { describe, expect, it } from 'vitest';
import { TimeoutError } from '../../src/base/errors.js';
import { IN_METADATA } from '../../src/base/rows/metadata-key.js';
import { ClusterScan } from '../../src/library/client/cluster-scan.js';
import { CALLS_MAX } from '../../src/library/client/routing/call-queue.js';
import { byteClientOf } from '../../src/library/client/typed/client-view.js';
import { recordKeyOf } from '../../src/library/encoding/encoding-record.js';
import { patch } from '../support/patch.js';
import { type ClusterForm, ENCODINGS, startClusterForm, storedKey } from './forms.js';

const CUTS = ['g', 'p'].map((key) => Buffer.from(key));

const hasRecord = (form: ClusterForm, ...path: string[]): Promise<boolean> =>
  form.settled(Promise.resolve(form.other.has(recordKeyOf(storedKey(path)), IN_METADATA)));

describe('the first write of a handle on a cluster', () => {
  it.each([
    ['{}', true],
    ['1', false],
    ['no JSON', false],
  ])('tests the older row %j of a middle region while PD is down', async (old, isRecorded) => {
    const form = await startClusterForm({ cuts: CUTS, stores: [1] });
    await form.settled(form.db.put('k', old));
    const typed = await form.settled(form.join(ENCODINGS));
    form.world.kill('pd');
    await form.settled(typed.put('a', '2'));
    expect(await hasRecord(form)).toBe(isRecorded);
  });

  it('succeeds without a record if the older rows cannot be read', async () => {
    const form = await startClusterForm({ stores: [1] });
    const typed = await form.settled(form.join(ENCODINGS));
    const fail = (): Promise<never> => Promise.reject(new TimeoutError('Cannot scan', { outcome: 'none' }));
    const undo = patch(ClusterScan.prototype, 'take', () => fail);
    await form.settled(typed.put('a', '2')).finally(undo);
    expect(await hasRecord(form)).toBe(false);
  });

  it('fails during an outage, and leaves the handle usable', async () => {
    const form = await startClusterForm({ stores: [1] });
    const typed = await form.settled(form.join(ENCODINGS));
    form.world.kill(1);
    await expect(form.settled(typed.add('a', 1))).rejects.toMatchObject({ code: 'NOKV_TIMEOUT', outcome: 'none' });
    await form.settled(form.startNodes());
    expect(await form.settled(typed.add('a', 2))).toBe(2);
    expect(await hasRecord(form)).toBe(true);
  });

  it('gets no further timeout after its check when an earlier write of its key times out', async () => {
    const form = await startClusterForm({ stores: [1], isStored: true });
    const timeoutMs = 2000;
    const client = byteClientOf(await form.settled(form.join({ timeoutMs })));
    form.world.kill(1);
    const first = client.put('k', '1').catch(() => undefined);
    await form.settled(form.advance(timeoutMs / 4));
    const startMs = form.nowMs();
    const second = client.holdWrites(Promise.resolve(), () => client.deleteRange('k', 'l'));
    await expect(form.settled(Promise.all([first, second]))).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
    expect(form.nowMs() - startMs).toBeLessThan(1.1 * timeoutMs);
  });

  it('stores its record although the client admits no further write', async () => {
    const form = await startClusterForm({ stores: [1], isStored: true });
    const client = byteClientOf(form.db);
    // These writes fill the order of writes, and cost the stores nothing.
    const never = new Promise(() => undefined);
    client.holdWrites(never, () => {
      for (let i = 1; i < CALLS_MAX; i++) void client.del(`k${i}`);
    });
    const first = form.db.collection('c', ENCODINGS).put('k', 1);
    await expect(form.settled(client.del('one more'))).rejects.toMatchObject({ code: 'NOKV_BUSY' });
    await form.settled(first);
    expect(await hasRecord(form, 'c')).toBe(true);
  });
});
