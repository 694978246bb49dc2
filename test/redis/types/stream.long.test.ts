/** Compares long streams with a model, counts the rows that their commands access, and tests blocking reads. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { NIL_ARRAY } from '../../../src/redis/protocol/reply.js';
import { idOfKey, keyOfId } from '../../../src/redis/types/stream/record.js';
import { PART_MAX, streamId } from '../../../src/redis/types/stream/stream-id.js';
import { seeds } from '../../support/depth.js';
import { MeteredStore, runOn } from './metered-store.js';

const entry = (ms: number): unknown => [`${ms}-0`, ['n', String(ms)]];
const readNew = (consumer: string, count: number): string[] =>
  `xreadgroup group g ${consumer} count ${count} block 0 streams s >`.split(' ');

/** The stream `s` with the ids 1 to `count`, and the group `g` before them. */
function storeOf(count: number): MeteredStore {
  const store = new MeteredStore();
  store.run('xgroup', 'create', 's', 'g', 0, 'mkstream');
  for (let ms = 1; ms <= count; ms++) store.run('xadd', 's', ms, 'n', ms);
  return store;
}

class Model {
  readonly store = storeOf(0);
  ids: number[] = [];
  readonly owners = new Map<number, string>();
  #last = 0;
  #delivered = 0;

  change(random: Prng): void {
    const { store, owners } = this;
    const count = 1 + random.below(100);
    const consumer = `c${random.below(20)}`.repeat(random.chance(1, 2) ? 1 : 80);
    const from = 1 + random.below(this.#last + 1);
    const some = Array.from({ length: count }, (_, i) => from + 2 * i);
    const step = random.below(10);
    if (step < 3) {
      for (let i = 0; i < count; i++) {
        this.ids.push(++this.#last);
        store.run('xadd', 's', this.#last, 'n', this.#last);
      }
    } else if (step < 5) {
      const fresh = this.ids.filter((ms) => ms > this.#delivered).slice(0, count);
      expect(store.run(...readNew(consumer, count))).toEqual(
        fresh.length === 0 ? NIL_ARRAY : [['s', fresh.map(entry)]],
      );
      for (const ms of fresh) owners.set((this.#delivered = ms), consumer);
    } else if (step === 5) {
      expect(store.run('xack', 's', 'g', ...some)).toBe(some.filter((ms) => owners.delete(ms)).length);
    } else if (step === 6) {
      store.run('xclaim', 's', 'g', consumer, 0, ...some);
      for (const ms of some) if (owners.delete(ms) && this.ids.includes(ms)) owners.set(ms, consumer);
    } else if (step === 7) {
      store.run('xdel', 's', ...some);
      this.ids = this.ids.filter((ms) => !some.includes(ms));
    } else if (step === 8) {
      this.ids.splice(0, count >> 2);
      store.run('xtrim', 's', 'maxlen', this.ids.length);
    } else {
      const owned = [...owners].filter(([ms, owner]) => owner === consumer && owners.delete(ms));
      expect(store.run('xgroup', 'delconsumer', 's', 'g', consumer)).toBe(owned.length);
    }
  }
}

describe('a stream', () => {
  it.each(seeds(1, 2))('equals its model and leaks no row, seed %i', async (seed) => {
    const random = new Prng(seed);
    const model = new Model();
    for (let i = 0; i < 300; i++) model.change(random);
    const { store } = model;
    const pending = [...model.owners].sort(([a], [b]) => a - b).map(([ms, owner]) => [`${ms}-0`, owner]);
    store.run('copy', 's', 'copy');
    for (const key of ['s', 'copy']) {
      expect(store.run('xrange', key, '-', '+')).toEqual(model.ids.map(entry));
      expect((store.run('xpending', key, 'g', '-', '+', 1e6) as unknown[][]).map((row) => row.slice(0, 2))).toEqual(
        pending,
      );
    }
    store.run('xgroup', 'destroy', 's', 'g');
    store.run('xdel', 's', ...model.ids);
    expect(await store.rowTags('s')).toBe('');
  });

  it('stores ids in their order', () => {
    const parts = [0n, 1n, 255n, 256n, 2n ** 48n - 1n, 2n ** 48n, 2n ** 53n + 1n, PART_MAX];
    const ids = parts.flatMap((ms) => parts.map((seq) => streamId(ms, seq)));
    expect(
      ids
        .map(keyOfId)
        .reverse()
        .sort((a, b) => Buffer.compare(a, b))
        .map(idOfKey),
    ).toEqual(ids);
  });

  it('touches few rows when it is long', () => {
    const store = storeOf(10_000);
    store.run(...readNew('ann', 5000));
    const costs = [
      store.costOf(() => store.run('xadd', 's', 'maxlen', '~', 10_000, '*', 'f', 'v'), 300),
      store.costOf((i) => store.run('xrange', 's', 4000 + i, '+', 'count', 1), 50),
      store.costOf(() => store.run(...readNew('ann', 1)), 50),
      store.costOf((i) => store.run('xack', 's', 'g', 1 + 90 * i), 50),
      store.costOf((i) => store.run('xdel', 's', 500 + 90 * i), 50),
    ];
    for (const { reads, writes } of costs) {
      expect(reads).toBeLessThan(20);
      expect(writes).toBeLessThan(8);
    }
  });

  it('is trimmed to a few at the cost of those, and keeps its groups', () => {
    const store = storeOf(3000);
    store.run(...readNew('ann', 2));
    const cost = store.costOf(() => expect(store.run('xtrim', 's', 'maxlen', 2)).toBe(2998));
    expect(cost.reads + cost.writes).toBeLessThan(30);
    expect(store.run(...readNew('ann', 9))).toEqual([['s', [entry(2999), entry(3000)]]]);
    expect(store.run('xpending', 's', 'g')).toEqual([4, '1-0', '3000-0', [['ann', '4']]]);
  });

  it('loses whole nodes only when the trim is approximate', () => {
    const store = storeOf(450);
    store.run('xdel', 's', 1, 101);
    expect(store.run('xtrim', 's', 'minid', '~', 100)).toBe(0);
    expect(store.run('xtrim', 's', 'maxlen', '~', 0, 'limit', 250)).toBe(198);
    expect(store.run('xtrim', 's', 'maxlen', '~', 1)).toBe(200);
  });
});

describe('a read that waits', () => {
  it('writes only to record its consumer, and nothing when it is woken in vain', () => {
    storeOf(0).inKeyspace((keyspace) => {
      expect(runOn(keyspace, readNew('ann', 1))).toBe(NIL_ARRAY);
      expect(keyspace.blocked?.type).toBe('stream');
      const { writes } = keyspace;
      expect(writes).toBeGreaterThan(0);
      runOn(keyspace, readNew('ann', 1));
      keyspace.readyKey = Buffer.from('s');
      runOn(keyspace, readNew('bob', 1));
      expect(keyspace.writes).toBe(writes);
    });
  });

  it('keeps the id that $ stood for', () => {
    storeOf(3).inKeyspace((keyspace) => {
      runOn(keyspace, 'xread block 5 streams none s $ $'.split(' '));
      expect(keyspace.blocked?.args?.join(' ')).toBe('xread block 5 streams none s 0-0 3-0');
    });
  });
});
