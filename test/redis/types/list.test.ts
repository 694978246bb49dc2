/** Compares long lists with an array, and counts the rows that their commands access. */

import { beforeAll, describe, expect, it } from 'vitest';
import { crc32Of } from '../../../src/base/bytes/crc32.js';
import { Prng } from '../../../src/base/prng.js';
import { lrange } from '../../../src/redis/commands/list/elements.js';
import { RespWriter } from '../../../src/redis/protocol/resp-writer.js';
import { heldBytesOf } from '../../../src/redis/session/reply-queue.js';
import { seeds } from '../../support/depth.js';
import { MeteredStore, runOn } from './metered-store.js';

const LENGTHS = [0, 0, 0, 0, 20, 48, 48, 49, 64, 400, 860];

/** One random change of both. Returns the model. */
function change(store: MeteredStore, model: string[], random: Prng, scale: number): string[] {
  const element = (): string => String(random.below(40)).padEnd(LENGTHS[random.below(LENGTHS.length)] as number, '.');
  const count = 1 + random.below(random.chance(1, 4) ? scale : 2);
  const at = random.below(model.length + 1);
  const old = model[at];
  const fresh = element();
  const step = old === undefined ? 0 : random.below(9);
  if (old === undefined || step < 3) {
    const elements = Array.from({ length: count }, element);
    const isLeft = random.chance(1, 2);
    store.run(isLeft ? 'lpush' : 'rpush', 'l', ...elements);
    return isLeft ? [...elements.reverse(), ...model] : [...model, ...elements];
  }
  if (step === 3) expect(store.run('lpop', 'l', count)).toEqual(model.splice(0, count));
  if (step === 4) expect(store.run('rpop', 'l', count)).toEqual(model.splice(-count).reverse());
  if (step === 5) store.run('lset', 'l', at, (model[at] = fresh));
  if (step === 6) {
    store.run('linsert', 'l', 'after', old, fresh);
    model.splice(model.indexOf(old) + 1, 0, fresh);
  }
  if (step === 7) {
    store.run('lrem', 'l', -count, old);
    for (let i = 0; i < count && model.includes(old); i++) model.splice(model.lastIndexOf(old), 1);
  }
  if (step < 8) return model;
  const from = random.chance(1, 10) ? at : 1;
  store.run('ltrim', 'l', from, -count - 1);
  return model.slice(from, -count);
}

describe('a list', () => {
  it.each(seeds(3, 6))('equals an array and leaks no row, seed %i', async (seed) => {
    const random = new Prng(seed);
    const store = new MeteredStore();
    let model: string[] = [];
    for (let i = 1; i <= 300; i++) {
      model = change(store, model, random, [3, 60, 1500][seed % 3] as number);
      expect(store.run('llen', 'l')).toBe(model.length);
      if (i % 30 > 0) continue;
      const { reads } = store.costOf(() => expect(store.run('lrange', 'l', 0, -1)).toEqual(model));
      // A full read visits the key and each row once.
      expect((await store.rowTags('l')).length).toBe(reads - 1);
    }
  });

  it.each([0, 3, 70])('takes single pushes and pops of up to %i bytes at both ends', (bytesMax) => {
    const random = new Prng(bytesMax);
    const store = new MeteredStore();
    const model: string[] = [];
    // It grows, then shrinks to nothing: the counts in its head change their width on the way.
    for (let i = 0; i < 6000; i++) {
      const isLeft = random.chance(1, 2);
      if (random.chance(i < 2500 ? 3 : 1, 4)) {
        const element = String(i)
          .padStart(70, '.')
          .slice(70 - random.below(bytesMax + 1));
        const length = isLeft ? model.unshift(element) : model.push(element);
        expect(store.run(isLeft ? 'lpush' : 'rpush', 'l', element)).toBe(length);
      } else {
        const element = (isLeft ? model.shift() : model.pop()) ?? null;
        expect(store.run(isLeft ? 'lpop' : 'rpop', 'l')).toBe(element);
      }
      if (i % 500 === 0) expect(store.run('lrange', 'l', 0, -1)).toEqual(model);
    }
  });

  it('has no rows while it is small, also with long elements', async () => {
    const store = new MeteredStore();
    store.run('rpush', 'l', 'x'.repeat(500), 'y'.repeat(300));
    expect(await store.rowTags('l')).toBe('');
  });

  it('tells long elements of one checksum apart', () => {
    const [a = '', b = ''] = ['plumless', 'buckeroo'].map((word) => word.padEnd(1000, '.'));
    expect(crc32Of(Buffer.from(a))).toBe(crc32Of(Buffer.from(b)));
    const store = new MeteredStore();
    store.run('rpush', 'l', a, b);
    expect(store.run('lpos', 'l', b)).toBe(1);
  });

  it('replies a range as it was, when a later command changes it', () => {
    const store = new MeteredStore();
    store.run('rpush', 'l', 'a'.repeat(500), 'bc', '');
    const args = ['lrange', 'l', '1', '2'].map((word) => Buffer.from(word));
    const reply = store.inKeyspace((keyspace) => lrange(keyspace, args));
    store.run('lset', 'l', 1, 'xy');
    expect(heldBytesOf(reply)).toBeGreaterThan(500);
    const sent: Uint8Array[] = [];
    const writer = new RespWriter();
    writer.write(reply);
    writer.send({
      bufferedBytes: 0,
      write: (bytes) => sent.push(bytes) > 0,
      cork: () => {},
      uncork: () => {},
    });
    expect(Buffer.concat(sent).toString()).toBe('*2\r\n$2\r\nbc\r\n$0\r\n\r\n');
  });

  it('reads no long neighbour', () => {
    const store = new MeteredStore();
    store.run('rpush', 'l', 'x'.repeat(1e6), 'a', 'y'.repeat(1e6));
    expect(store.costOf(() => store.run('lrem', 'l', 0, 'a')).bytesRead).toBeLessThan(100);
  });

  it('serves a client that has waited from the key that has changed', () => {
    const store = new MeteredStore();
    store.run('set', 'a', 'text');
    store.run('rpush', 'b', 'x');
    store.inKeyspace((keyspace) => {
      keyspace.readyKey = Buffer.from('b');
      expect(runOn(keyspace, ['blpop', 'a', 'b', 2])).toEqual(['b', 'x']);
      expect(keyspace.blocked).toBeUndefined();
      runOn(keyspace, ['blpop', 'a', 'b', 2]);
      expect(keyspace.blocked).toMatchObject({ type: 'list', timeoutMs: 2000 });
    });
  });
});

describe('a list of 300,000', () => {
  const store = new MeteredStore();
  beforeAll(() => {
    for (let from = 0; from < 300_000; from += 10_000) {
      store.run('rpush', 'long', ...Array.from({ length: 10_000 }, (_, i) => from + i));
    }
  });

  it.each(['lpush long x', 'rpush long x', 'lpop long', 'rpop long', 'rpoplpush long long', 'ltrim long 1 -1'])(
    '%s touches little but the key',
    (line) => {
      const cost = store.costOf(() => store.run(...line.split(' ')), 500);
      expect(cost.reads).toBeLessThan(1.2);
      expect(cost.writes).toBeLessThan(1.2);
      expect(cost.bytesWritten).toBeLessThan(850);
    },
  );

  it('finds a position by one path', () => {
    expect(store.costOf(() => store.run('lset', 'long', 123_456, 'y'))).toMatchObject({
      reads: 5,
      writes: 2,
    });
    expect(store.costOf(() => expect(store.run('lindex', 'long', 123_456)).toBe('y')).reads).toBe(5);
  });

  it('writes one path for a change in the middle', () => {
    expect(store.costOf(() => store.run('linsert', 'long', 'before', 150_000, 'z')).writes).toBeLessThan(9);
    expect(store.costOf(() => expect(store.run('lrem', 'long', 0, 'z')).toBe(1)).writes).toBe(5);
  });

  it('is trimmed to a few at the cost of those', () => {
    store.run('copy', 'long', 'copy');
    const cost = store.costOf(() => store.run('ltrim', 'copy', 5000, 5199));
    expect(cost.reads + cost.writes).toBeLessThan(30);
    expect(store.run('lrange', 'copy', 0, -1)).toEqual(store.run('lrange', 'long', 5000, 5199));
  });
});
