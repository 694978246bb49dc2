import { expect, it } from 'vitest';
import { Prng } from '../../../../src/base/prng.js';
import { PendingWrite } from '../../../../src/redis/backend/embedded/pending-write.js';
import { keyHash } from '../../../../src/redis/backend/embedded/pending.js';
import { WriteTable } from '../../../../src/redis/backend/embedded/write-table.js';

const VALUE = new Uint8Array(0);

/** Uses few distinct hashes, so that many keys collide. */
function writeOf(family: number, name: string): PendingWrite {
  const key = Buffer.from(name);
  return new PendingWrite(1, family, key, VALUE, 0, keyHash(key, 3) & 0xff);
}

it('WriteTable finds the last write of each key, and the previous one after writes are undone', () => {
  const random = new Prng(5);
  const table = new WriteTable(0);
  const model = new Map<string, PendingWrite>();
  for (let round = 0; round < 400; round++) {
    const added: PendingWrite[] = [];
    const before = new Map(model);
    for (let i = random.u32() % 12; i > 0; i--) {
      const [family, name] = [random.u32() % 2, `k${random.u32() % 900}`];
      const write = writeOf(family, name);
      table.add(write);
      expect(write.previous).toBe(model.get(`${family}${name}`));
      added.push(write);
      model.set(`${family}${name}`, write);
    }
    if (random.u32() % 3 === 0) {
      for (const write of added.reverse()) table.undo(write);
      model.clear();
      for (const [name, write] of before) model.set(name, write);
    } else {
      for (const write of added) write.previous = undefined;
    }
    expect(table.all).toEqual([...model.values()]);
    for (const write of added) {
      expect(table.has(write)).toBe(model.has(nameOf(write)) && model.get(nameOf(write)) === write);
    }
  }
  expect(table.all.length).toBeGreaterThan(500);
  for (let i = 0; i < 900; i++) {
    for (const family of [0, 1]) {
      const { key, hash } = writeOf(family, `k${i}`);
      expect(table.find(family, key, hash)).toBe(model.get(`${family}k${i}`));
    }
  }
});

function nameOf({ family, key }: PendingWrite): string {
  return `${family}${Buffer.from(key).toString()}`;
}
