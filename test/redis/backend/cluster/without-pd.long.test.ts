/** Redis commands on a cluster of four regions whose PD is down. */

import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { TimeoutError } from '../../../../src/base/errors.js';
import { CallQueue } from '../../../../src/library/client/routing/call-queue.js';
import { ALL_KEYS, watchName } from '../../../../src/redis/backend.js';
import { Batch } from '../../../../src/redis/backend/cluster/batch.js';
import type { ClusterBackend } from '../../../../src/redis/backend/cluster/cluster-backend.js';
import { SharedSnapshots } from '../../../../src/redis/backend/cluster/shared-snapshots.js';
import type { KeyspaceCommand } from '../../../../src/redis/command.js';
import { KEYSPACE_COMMANDS } from '../../../../src/redis/commands/keyspace.js';
import { patch } from '../../../support/patch.js';
import { bytes } from '../embedded/backend-fixture.js';
import { OneNodeCluster } from './cluster-fixture.js';

const cluster = OneNodeCluster.forTests(undefined, ['c', 'k', 'p']);
const KEYS = ['a', 'd', 'l', 'z', 'b', 'e'];

function increment(backend: ClusterBackend, key: string, client?: object): Promise<number> {
  return backend.update(
    [bytes(key)],
    (view) => {
      const value = Number(Buffer.from(view.get(bytes(key))?.bytes ?? bytes('0')).toString()) + 1;
      view.set(bytes(key), bytes(String(value)), 0);
      return value;
    },
    client,
  );
}

/** In two regions. */
function setBoth(backend: ClusterBackend, value: string, client?: object): Promise<void> {
  const keys = [bytes('a'), bytes('z')];
  const body = (view: { set(key: Uint8Array, value: Uint8Array, expiresAt: number): void }): void =>
    keys.forEach((key) => view.set(key, bytes(value), 0));
  return backend.update(keys, body, client);
}

it('concurrent commands within one region continue, and one across regions fails with the reason', async () => {
  const backend = await cluster.serve();
  const incrementAll = (): Promise<number[]> => Promise.all(KEYS.map((key) => increment(backend, key)));
  expect(await incrementAll()).toEqual(KEYS.map(() => 1));
  await cluster.stopPd();
  expect(await incrementAll()).toEqual(KEYS.map(() => 2));
  expect(await incrementAll()).toEqual(KEYS.map(() => 3));
  await expect(setBoth(backend, '7')).rejects.toThrow(/control plane/);
  await cluster.startPd();
  expect(await incrementAll()).toEqual(KEYS.map(() => 4));
});

it('a command that meets expired hash fields takes a timestamp from PD, but does not wait for one', async () => {
  const backend = await cluster.serve();
  const next = vi.spyOn(SharedSnapshots.prototype, 'next');
  onTestFinished(() => next.mockRestore());
  const meetExpiredFields = (): Promise<boolean> =>
    backend.update([bytes('absent')], (view) => {
      const value = view.get(bytes('absent'));
      view.onExpiredFields?.();
      return value === undefined;
    });
  expect(await meetExpiredFields()).toBe(true);
  expect(next).toHaveBeenCalled();
  await cluster.stopPd();
  onTestFinished(() => cluster.startPd());
  expect([await meetExpiredFields(), await meetExpiredFields()]).toEqual([true, true]);
});

it('a command across regions waits for PD, and holds up only its own client', async () => {
  const backend = await cluster.serve();
  await cluster.stopPd();
  const [waiting, other] = [{}, {}];
  const ends: string[] = [];
  const both = setBoth(backend, '7', waiting).then(() => ends.push('both'));
  const behind = increment(backend, 'a', waiting).then((value) => ends.push(`behind ${value}`));
  const size = backend
    .visitKeys(
      0,
      () => true,
      () => undefined,
    )
    .then(() => ends.push('keys'));
  expect(await increment(backend, 'a', other)).toBe(1);
  expect(await increment(backend, 'z', other)).toBe(1);
  expect(ends).toEqual([]);
  await cluster.startPd();
  await Promise.all([both, behind, size]);
  expect(ends).toContain('behind 8');
  expect(ends.indexOf('both')).toBeLessThan(ends.indexOf('behind 8'));
});

it.each([
  { later: 'several regions', keys: ['a', 'z'] },
  { later: 'another region', keys: ['d'] },
])('a command that turns out to need PD stays before a later one in $later', async ({ keys }) => {
  const backend = await cluster.serve();
  await increment(backend, 'a');
  await cluster.stopPd();
  const noticing = setBoth(backend, '7', {});
  expect(await increment(backend, 'l', {})).toBe(1);
  const client = {};
  const ends: string[] = [];
  let later: Promise<unknown> | undefined;
  let isStranded = (): void => undefined;
  const stranding = new Promise<void>((resolve) => (isStranded = resolve));
  const undo = patch(Batch.prototype, 'run', (run) => {
    return async function (this: Batch) {
      // The later command arrives while the first one is running.
      await nextTurn();
      later ??= backend.update(keys.map(bytes), () => undefined, client).then(() => ends.push('later'));
      for (let turns = 0; turns < 3; turns++) await nextTurn();
      await run.call(this);
      isStranded();
    };
  });
  onTestFinished(undo);
  const readsUndeclared = backend.update([bytes('a')], (view) => view.get(bytes('z')), client);
  const first = readsUndeclared.then(() => ends.push('first'));
  await stranding;
  await cluster.startPd();
  await Promise.all([first, later, noticing]);
  expect(ends).toEqual(['first', 'later']);
});

it('a command does not overtake an earlier one that is still in a batch across regions', async () => {
  const backend = await cluster.serve();
  await cluster.stopPd();
  let resume = (): void => undefined;
  const paused = new Promise<void>((resolve) => (resume = resolve));
  let batches = 0;
  const undo = patch(Batch.prototype, 'run', (run) => {
    return async function (this: Batch) {
      if (batches++ === 0) await paused;
      return run.call(this);
    };
  });
  onTestFinished(undo);
  const client = {};
  const both = setBoth(backend, '7', {});
  const first = increment(backend, 'b', client);
  while (batches === 0) await nextTurn();
  const second = increment(backend, 'b', client);
  await increment(backend, 'b', {});
  await cluster.startPd();
  resume();
  expect(await Promise.all([first, second, both])).toEqual([2, 3, undefined]);
});

it('WATCH and a command over all keys stay behind the held commands of their client', async () => {
  const backend = await cluster.serve();
  await cluster.stopPd();
  const client = {};
  const both = setBoth(backend, '7', client);
  const behind = increment(backend, 'b', client);
  const size = backend.update(ALL_KEYS, (view) => view.size(0), client);
  const stamp = backend.stamp(bytes('a'), client);
  await increment(backend, 'l', {});
  await cluster.startPd();
  await Promise.all([both, behind]);
  expect(await size).toBe(4);
  const watched = new Map([[watchName(bytes('a')), await stamp]]);
  expect(await backend.updateUnchanged(watched, () => 'done')).toBe('done');
});

/** PD counts as unavailable until the returned function is called, although it responds. */
function missPd(): () => void {
  const spy = vi.spyOn(SharedSnapshots.prototype, 'isUnavailable', 'get').mockReturnValue(true);
  onTestFinished(() => spy.mockRestore());
  return () => spy.mockRestore();
}

it.each(['keys', 'randomkey'])('%s stays behind the held commands of its client', async (name) => {
  const backend = await cluster.serve();
  const client = { isClosed: false };
  const findPd = missPd();
  const read = (): Promise<unknown> => backend.update([bytes('a')], (view) => view.get(bytes('a')), client);
  // The regions alternate, so each of these commands waits for the reply to the one before it.
  const earlier = ['l', 'z', 'l', 'z'].flatMap((key) => [read(), backend.update([bytes(key)], () => 0, client)]);
  earlier.push(increment(backend, 'd', client));
  await nextTurn();
  findPd();
  const command = KEYSPACE_COMMANDS.find((one) => one.name === name) as KeyspaceCommand;
  const args = [Buffer.from(name), Buffer.from('*')];
  const found = await command.runSlowly?.(backend, 0, args, () => 0.5, client);
  await Promise.all(earlier);
  expect(
    [found]
      .flat()
      .map((key) => key && Buffer.from(key as Uint8Array).toString())
      .join(),
  ).toBe('d');
});

it('a client does not overtake its own command when PD returns', async () => {
  const backend = await cluster.serve();
  let resume = (): void => undefined;
  const paused = new Promise<void>((resolve) => (resume = resolve));
  let batches = 0;
  const undo = patch(Batch.prototype, 'run', (run) => {
    return async function (this: Batch) {
      if (++batches === 2) await paused;
      return run.call(this);
    };
  });
  onTestFinished(undo);
  const client = {};
  const findPd = missPd();
  const earlier = [increment(backend, 'd', client), increment(backend, 'a', client)];
  while (batches < 2) await nextTurn();
  findPd();
  const second = increment(backend, 'a', client);
  // This batch spans regions, and would take the second command along if that were free to start.
  await backend.update([bytes('e'), bytes('y')], () => undefined, {});
  resume();
  expect(await Promise.all([...earlier, second])).toEqual([1, 1, 2]);
});

it('a command across regions completes when PD is slow but answers', async () => {
  const backend = await cluster.serve();
  let requests = 0;
  const undo = patch(CallQueue.prototype, 'run', (run) => {
    return async function (this: CallQueue, context, call, ...rest) {
      // A timestamp takes 600 ms. From the eighth on they are fast, so that a command that loops fails the test and
      // does not hang.
      if (call.kind === 'timestamp' && ++requests < 8) {
        const { leftMs } = context;
        await sleep(Math.min(600, leftMs));
        if (leftMs < 600) throw new TimeoutError('PD is slow', { outcome: 'none' });
      }
      return run.call(this, context, call, ...rest);
    };
  });
  onTestFinished(undo);
  const keys = [bytes('a'), bytes('z')];
  await backend.update(keys, (view) => keys.map((key) => view.get(key)));
  expect(requests).toBeLessThan(8);
});
