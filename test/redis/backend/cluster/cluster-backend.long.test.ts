/** The gateway's store on a cluster: several gateways at once, and what each promises. */

import { describe, expect, it, vi } from 'vitest';
import type { KeyspaceView, Stamp, View } from '../../../../src/redis/backend.js';
import { ALL_KEYS, CHANGED, watchName } from '../../../../src/redis/backend.js';
import type { ClusterBackend } from '../../../../src/redis/backend/cluster/cluster-backend.js';
import { IS_FULL } from '../../../support/depth.js';
import { bytes } from '../embedded/backend-fixture.js';
import { OneNodeCluster } from './cluster-fixture.js';

describe.each([
  { name: 'on one region', cuts: [] },
  { name: 'on four regions', cuts: ['c', 'k', 'p'] },
])('$name', ({ cuts }) => {
  const cluster = OneNodeCluster.forTests(undefined, cuts);
  // At the short depth, the tests with very many rows run in one layout only.
  const hasLargeTests = IS_FULL || cuts.length > 0;

  const text = (value: Uint8Array | undefined): string | undefined =>
    value === undefined ? undefined : Buffer.from(value).toString('latin1');

  const get = (backend: ClusterBackend, key: string): Promise<string | undefined> =>
    backend.update([bytes(key)], (view) => text(view.get(bytes(key))?.bytes));

  const set = (backend: ClusterBackend, key: string, value: string, ttlMs = 0): Promise<void> =>
    backend.update([bytes(key)], (view) => view.set(bytes(key), bytes(value), ttlMs === 0 ? 0 : view.nowMs + ttlMs));

  const increment = (view: View, key: string): number => {
    const value = Number(text(view.get(bytes(key))?.bytes) ?? 0) + 1;
    view.set(bytes(key), bytes(String(value)), 0);
    return value;
  };

  const keysOf = (backend: ClusterBackend): Promise<(string | undefined)[]> =>
    backend.update(ALL_KEYS, (view) => Array.from(view.keysAfter(0, undefined), text));

  async function gateways(count: number): Promise<ClusterBackend[]> {
    const first = await cluster.serve();
    const others = Array.from({ length: count - 1 }, async () => (await cluster.reach()).backend);
    return [first, ...(await Promise.all(others))];
  }

  it.runIf(hasLargeTests)('refuses a body at the first row that does not fit, and serves those beside it', async () => {
    const backend = await cluster.serve();
    let rows = 0;
    const large = backend.update([bytes('a')], (view) => {
      increment(view, 'a');
      for (rows = 0; rows < 2_000_000; rows++) view.putRow(bytes(`a${rows}`), bytes('v'));
    });
    const beside = backend.update([bytes('a')], (view) => increment(view, 'a'));
    await expect(large).rejects.toThrow(/^ERR too large for a cluster: .* in parts/);
    expect(rows).toBeLessThanOrEqual(1_000_000);
    expect(await beside).toBe(1);
    expect(await keysOf(backend)).toEqual(['a']);
  });

  it('1,000 increments by three gateways at once end at 1,000, each answer once', async () => {
    const all = await gateways(3);
    const answers = await Promise.all(
      Array.from({ length: 1000 }, (_, i) =>
        (all[i % 3] as ClusterBackend).update([bytes('n')], (view) => increment(view, 'n')),
      ),
    );
    expect(new Set(answers).size).toBe(1000);
    expect(await get(all[0] as ClusterBackend, 'n')).toBe('1000');
  });

  it('uses reservations after a conflict', async () => {
    const there = await cluster.serve();
    const { backend, cluster: reached } = await cluster.reach();
    const reservations = vi.spyOn(reached.calls, 'reserve');
    const run = reached.calls.run.bind(reached.calls);
    let writes = 0;
    vi.spyOn(reached.calls, 'run').mockImplementation(async (name, call, ...rest) => {
      if (call.kind === 'write' && writes++ === 0) await set(there, 'a', '5');
      return run(name, call, ...rest);
    });
    const closure = (view: View): number[] => [increment(view, 'a'), increment(view, 'z')];
    expect(await backend.update([bytes('a'), bytes('z')], closure)).toEqual([6, 1]);
    expect(reservations).toHaveBeenCalledTimes(1);
  });

  it('a command that needs a batch of its own is not passed forever by later ones', async () => {
    const backend = await cluster.serve();
    const state = { isOver: false };
    const others = ['a', 'b'].map(async (key) => {
      const client = {};
      while (!state.isOver) await backend.update([bytes(key)], (view) => increment(view, key), client);
    });
    const slow = backend.update([bytes('a')], (view) => (view as KeyspaceView).size(1), {});
    expect(await slow.finally(() => (state.isOver = true))).toBe(0);
    await Promise.all(others);
  });

  it('of 50 that write an absent key, at three gateways, one wins', async () => {
    const all = await gateways(3);
    const won = await Promise.all(
      Array.from({ length: 50 }, (_, i) =>
        (all[i % 3] as ClusterBackend).update([bytes('lock')], (view) => {
          if (view.has(bytes('lock'))) return false;
          view.set(bytes('lock'), bytes(String(i)), 0);
          return true;
        }),
      ),
    );
    expect(won.filter(Boolean)).toHaveLength(1);
    expect(await get(all[1] as ClusterBackend, 'lock')).toBe(String(won.indexOf(true)));
  });

  it('a transaction sees that a watched key was written, at whichever gateway, and else goes through', async () => {
    const [here, there] = (await gateways(2)) as [ClusterBackend, ClusterBackend];
    const key = bytes('watched');
    const exec = async (change: () => Promise<unknown>): Promise<unknown> => {
      const watched = new Map([[watchName(key), await here.stamp(key)]]);
      await change();
      return here.updateUnchanged(watched, (view) => increment(view, 'count'), [bytes('count')]);
    };
    expect(await exec(() => set(there, 'other', 'x'))).toBe(1);
    expect(await exec(() => set(there, 'watched', 'x'))).toBe(CHANGED);
    expect(await exec(() => set(there, 'watched', 'x'))).toBe(CHANGED);
    expect(await exec(() => Promise.resolve())).toBe(2);
    // In the same turn, and so in the same batch.
    expect(await exec(() => (void set(here, 'watched', 'x'), Promise.resolve()))).toBe(CHANGED);
    // A write before the watch does not count as a change, however soon the watch follows.
    void set(here, 'watched', 'y');
    expect(await exec(() => Promise.resolve())).toBe(3);
    await set(here, 'watched', 'x', 1_000);
    const expired = (): Promise<void> => expect.poll(() => get(there, 'watched'), { timeout: 10_000 }).toBeUndefined();
    expect(await exec(expired)).toBe(CHANGED);
  });

  it('a transaction that writes nothing sees it, too, whichever regions the watched keys are in', async () => {
    const [here, there] = (await gateways(2)) as [ClusterBackend, ClusterBackend];
    const keys = ['a', 'x', 'k', 'b'].map(bytes);
    const exec = async (change: () => Promise<unknown>): Promise<unknown> => {
      const watched = new Map<string, Stamp>();
      for (const key of keys) watched.set(watchName(key), await here.stamp(key));
      await change();
      return here.updateUnchanged(watched, () => 'done');
    };
    expect(await exec(() => set(there, 'x', '1'))).toBe(CHANGED);
    expect(await exec(() => set(there, 'b', '1'))).toBe(CHANGED);
    expect(await exec(() => set(there, 'c', '1'))).toBe('done');
  });

  it('commands that are sent together are done in their order, those over all keys included', async () => {
    const [backend] = (await gateways(1)) as [ClusterBackend];
    const sizeNow = (): Promise<number> => backend.update(ALL_KEYS, (view) => view.size(0));
    const answers = await Promise.all([
      set(backend, 'a', '1'),
      sizeNow(),
      set(backend, 'b', '1'),
      set(backend, '', '1'),
      keysOf(backend),
      backend.update(ALL_KEYS, (view) => view.clear(0)),
      set(backend, 'c', '1'),
      sizeNow(),
      get(backend, 'c'),
    ]);
    expect(answers).toEqual([undefined, 1, undefined, undefined, ['', 'a', 'b'], undefined, undefined, 1, '1']);
  });

  it('a command over all keys does not see what was sent behind it', async () => {
    const [backend] = (await gateways(1)) as [ClusterBackend];
    for (const key of ['', 'a', 'd', 'z']) await set(backend, key, '1');
    const remove = (key: string): Promise<boolean> => backend.update([bytes(key)], (view) => view.delete(bytes(key)));
    const [found, isThere] = await Promise.all([keysOf(backend), remove('d')]);
    expect([found, isThere]).toEqual([['', 'a', 'd', 'z'], true]);
  });

  it('visits the keys of all regions', async () => {
    const [backend] = (await gateways(1)) as [ClusterBackend];
    for (const key of ['a', '', 'z', 'm']) await set(backend, key, '1');
    const found: (string | undefined)[] = [];
    await backend.visitKeys(
      0,
      (key) => found.push(text(key)) > 0,
      () => (found.length = 0),
    );
    expect(found).toEqual(['', 'a', 'm', 'z']);
  });

  it('what a client sends is done in its order, whichever regions it is in', async () => {
    const [writing, reading] = (await gateways(2)) as [ClusterBackend, ClusterBackend];
    const client = {};
    const write = (key: string, value: number): Promise<void> =>
      writing.update([bytes(key)], (view) => view.set(bytes(key), bytes(`${value}`), 0), client);
    const pair = [bytes('a'), bytes('z')];
    const read = (): Promise<number[]> =>
      reading.update(pair, (view) => pair.map((key) => Number(text(view.get(key)?.bytes) ?? 0)));
    let isOver = false;
    const writes = async (): Promise<void> => {
      for (let i = 1; i <= 30; i++) {
        // The second write starts at once, or in the next turn of the event loop.
        const first = write('a', i);
        if (i % 2 === 0) await new Promise(setImmediate);
        await Promise.all([first, write('z', i)]);
      }
      isOver = true;
    };
    const done = writes();
    while (!isOver) {
      const [a = 0, z = 0] = await read();
      expect(a).toBeGreaterThanOrEqual(z);
    }
    await done;
  });

  it('a transaction sees all keys with its own changes, and takes them back when it fails', async () => {
    const [backend] = (await gateways(1)) as [ClusterBackend];
    for (const key of ['a', 'b', 'c']) await set(backend, key, '1', key === 'b' ? 60_000 : 0);
    const body = (view: KeyspaceView): unknown => {
      view.delete(bytes('a'));
      view.set(bytes('ab'), bytes('1'), view.nowMs + 60_000);
      view.set(bytes('c'), bytes('2'), 0);
      const before = [view.size(0), view.expiring(0), Array.from(view.keysAfter(0, undefined), text)];
      view.clear(0);
      view.set(bytes('d'), bytes('1'), 0);
      return [...before, view.size(0), Array.from(view.keysAfter(0, undefined), text)];
    };
    const failing = backend.updateUnchanged(new Map(), (view) => {
      body(view);
      throw new RangeError('no');
    });
    await expect(failing).rejects.toThrow('no');
    expect(await keysOf(backend)).toEqual(['a', 'b', 'c']);
    const seen = await backend.updateUnchanged(new Map(), body, ALL_KEYS);
    expect(seen).toEqual([3, 2, ['ab', 'b', 'c'], 1, ['d']]);
    expect(await keysOf(backend)).toEqual(['d']);
  });

  /** Runs `read` in a closure that stores its result. `change` runs at another gateway before the first commit. */
  async function readBeside(
    read: (view: KeyspaceView) => string,
    change: (view: View) => unknown,
    prepare?: (there: ClusterBackend) => Promise<void>,
  ): Promise<{ result: string; reruns: number; reservedRanges: number }> {
    const there = await cluster.serve();
    for (const key of ['a', 'd', 'l', 'z']) await set(there, key, '1');
    await prepare?.(there);
    const { backend, cluster: reached } = await cluster.reach();
    const run = reached.calls.run.bind(reached.calls);
    const reservations = vi.spyOn(reached.calls, 'reserve');
    let [writes, reruns] = [0, 0];
    vi.spyOn(reached.calls, 'run').mockImplementation(async (name, call, ...rest) => {
      if (call.kind === 'write' && writes++ === 0) await there.update([], change);
      return run(name, call, ...rest);
    });
    const closure = (view: KeyspaceView): string => {
      const found = read(view);
      if (writes > 0) reruns++;
      view.set(bytes('result'), bytes(found), 0);
      return found;
    };
    const result = (await backend.updateUnchanged(new Map(), closure, ALL_KEYS)) as string;
    expect(await get(there, 'result')).toBe(result);
    const reserved = reservations.mock.calls.flatMap(([{ reads }]) => reads);
    return {
      result,
      reruns,
      reservedRanges: reserved.filter(({ rows }) => !('key' in rows)).length,
    };
  }

  const all = (view: KeyspaceView): string => Array.from(view.keysAfter(0, undefined), text).join('');
  const twoAfterA = (view: KeyspaceView): string => {
    const [first, second] = view.keysAfter(0, bytes('a'));
    return `${text(first)}${text(second)}`;
  };
  const count = (view: KeyspaceView): string => `${view.size(0)} ${view.expiring(0)}`;
  const size = (view: KeyspaceView): string => `${view.size(0)}`;
  const valueOfD = (view: KeyspaceView): string => `${all(view)}${text(view.get(bytes('d'))?.bytes)}`;
  const put =
    (key: string, ttlMs = 0) =>
    (view: View) =>
      view.set(bytes(key), bytes('2'), ttlMs && view.nowMs + ttlMs);
  const remove = (key: string) => (view: View) => view.delete(bytes(key));

  it.each([
    ['a listing', 'an update', all, put('d'), 'adlz'],
    ['a listing', 'an update in the region of its write', all, put('z'), 'adlz'],
    ['a page', 'an update', twoAfterA, put('l'), 'dl'],
    ['a count', 'an update', size, put('z'), '4'],
  ])('%s does not conflict with %s', async (_read, _change, read, change, result) => {
    expect(await readBeside(read, change)).toEqual({ result, reruns: 0, reservedRanges: 0 });
  });

  it.each([
    ['an insert after it', put('m')],
    ['a delete before it', remove('a')],
  ])('a page does not run again after %s', async (_change, change) => {
    expect(await readBeside(twoAfterA, change)).toEqual({
      result: 'dl',
      reruns: 0,
      reservedRanges: 0,
    });
  });

  it('a listing reserves no range after the update of a value that it has read', async () => {
    expect(await readBeside(valueOfD, put('d'))).toMatchObject({
      result: 'adlz2',
      reservedRanges: 0,
    });
  });

  it('a listing runs again after a put of a key that had expired', async () => {
    const prepare = async (there: ClusterBackend): Promise<void> => {
      await set(there, 'e', '1', 20);
      await expect.poll(() => keysOf(there), { timeout: 10_000 }).not.toContain('e');
    };
    expect((await readBeside(all, put('e'), prepare)).result).toBe('adelz');
  });

  it.each([
    ['a listing', 'an insert', all, put('e'), 'adelz'],
    ['a listing', 'an insert at its end', all, put('zz'), 'adlzzz'],
    ['a listing', 'a delete at its end', all, remove('z'), 'adl'],
    ['a listing', 'an insert in the region of its write', all, put('y'), 'adlyz'],
    ['a page', 'an insert', twoAfterA, put('b'), 'bd'],
    ['a page', 'a delete of its last key', twoAfterA, remove('l'), 'dz'],
    ['a count', 'an insert', size, put('e'), '5'],
    ['a count', 'a delete', size, remove('d'), '3'],
    ['a count', 'an insert of the empty key', count, put(''), '5 0'],
    ['a count', 'a new expiry', count, put('d', 600_000), '4 1'],
  ])('%s runs again after %s', async (_read, _change, read, change, result) => {
    expect((await readBeside(read, change)).result).toBe(result);
  });

  it.runIf(hasLargeTests)('deletes more keys than one write can, and draws one of many', async () => {
    const [backend] = (await gateways(1)) as [ClusterBackend];
    const names = Array.from({ length: 60_000 }, (_, i) => bytes(`k${i}`));
    for (let i = 0; i < names.length; i += 20_000) {
      const some = names.slice(i, i + 20_000);
      await backend.update([], (view) => {
        for (const key of some) view.set(key, bytes(''), 0);
      });
    }
    expect(await backend.update(ALL_KEYS, (view) => view.size(0))).toBe(60_000);
    // A slow count is reported once it has finished.
    await expect.poll(async () => (await backend.aboutCounts())[0]?.keys).toBe(60_000);
    const drawn = new Set<string | undefined>();
    for (let i = 0; i < 10; i++) drawn.add(text(await backend.drawKey(0, () => (i + 0.5) / 10)));
    expect(drawn.size).toBeGreaterThan(5);
    const watched = new Map([['k7', await backend.stamp(bytes('k7'))]]);
    const flush = (view: KeyspaceView): boolean => {
      const isThere = view.has(bytes('k8'));
      view.clear(0);
      view.set(bytes('k9'), bytes('new'), 0);
      return isThere;
    };
    expect(await backend.updateUnchanged(watched, flush, ALL_KEYS)).toBe(true);
    expect(await keysOf(backend)).toEqual(['k9']);
  });
});
