/** The cache of tree pages: its slots, and its invalidation by the embedded backend. */

import { describe, expect, it, vi } from 'vitest';
import { ALL_KEYS, type KeyspaceView } from '../../../../src/redis/backend.js';
import { Keyspace } from '../../../../src/redis/keyspace/keyspace.js';
import { PAGE_SLOTS, PageCache } from '../../../../src/redis/rows/page-cache.js';
import { PAGE_BYTES_MAX } from '../../../../src/redis/rows/page.js';
import { RecordingView } from '../../../../src/redis/tracking/recording-view.js';
import { runOn } from '../../types/metered-store.js';
import { bytes, serve, serveAgain, type Served } from './backend-fixture.js';

const ID = bytes('0123456789ab');

describe('the page cache', () => {
  it('tells apart the pages that share a slot', () => {
    const cache = new PageCache();
    cache.add(ID, 1, bytes('one'));
    for (const [id, row] of [
      [ID, 1 + PAGE_SLOTS],
      [bytes('x123456789ab'), 1],
      [bytes('0123456789abc'), 1],
    ] as const) {
      expect(cache.get(id, row)).toBeUndefined();
      cache.update(id, row, bytes('other'));
    }
    const first = cache.get(ID, 1);
    cache.add(ID, 1 + PAGE_SLOTS, bytes('two'));
    expect([first, cache.get(ID, 1), cache.get(ID, 1 + PAGE_SLOTS)]).toEqual([bytes('one'), undefined, bytes('two')]);
  });

  it.each([
    ['is deleted', undefined],
    ['becomes too long', Buffer.alloc(PAGE_BYTES_MAX + 1)],
  ])('forgets a row that %s', (_, value) => {
    const cache = new PageCache();
    cache.add(ID, 1, Buffer.alloc(PAGE_BYTES_MAX));
    expect(cache.get(ID, 1)).toHaveLength(PAGE_BYTES_MAX);
    cache.update(ID, 1, value);
    expect(cache.get(ID, 1)).toBeUndefined();
  });
});

describe('a sorted set whose pages are cached', () => {
  const members = Array.from({ length: 3000 }, (_, i) => `member-${i}`);
  const moveFirstToEnd = (view: KeyspaceView): unknown =>
    runOn(new Keyspace(view, 0, 2), ['zadd', 'z', 1e6, 'member-0']);
  const moved = [...members.slice(1), 'member-0'];
  const run = ({ backend }: Served, ...words: (string | number)[]): unknown =>
    backend.update(ALL_KEYS, (view) => runOn(new Keyspace(view, 0, 2), words));
  const listed = (served: Served): unknown => run(served, 'zrange', 'z', 0, -1);

  async function filled(): Promise<Served> {
    const served = await serve();
    await run(served, 'zadd', 'z', ...members.flatMap((member, i) => [i, member]));
    expect(await listed(served)).toEqual(members);
    return served;
  }

  it('is read without a row, and is stored as it is cached', async () => {
    const served = await filled();
    await served.backend.update(ALL_KEYS, moveFirstToEnd);
    const getRow = await served.backend.update(ALL_KEYS, (view) => vi.spyOn(view, 'getRow'));
    await listed(served);
    getRow.mockClear();
    expect(await listed(served)).toEqual(moved);
    expect(getRow).not.toHaveBeenCalled();
    expect(await listed(await serveAgain(served))).toEqual(moved);
  });

  it('sees a change that is made while keys are tracked', async () => {
    const served = await filled();
    await served.backend.update(ALL_KEYS, (view) => moveFirstToEnd(new RecordingView(view, false)));
    expect(await listed(served)).toEqual(moved);
  });

  it('loses a change that is rolled back', async () => {
    const served = await filled();
    const failing = (view: KeyspaceView): never => {
      moveFirstToEnd(view);
      throw new Error('stopped');
    };
    expect(() => served.backend.update(ALL_KEYS, failing)).toThrow('stopped');
    expect(await listed(served)).toEqual(members);
  });

  it('loses a change whose commit fails', async () => {
    const served = await filled();
    vi.spyOn(served.db, 'commit').mockRejectedValueOnce(new Error('no commit'));
    await expect(served.backend.update(ALL_KEYS, moveFirstToEnd)).rejects.toThrow('no commit');
    expect(await listed(served)).toEqual(members);
  });
});
