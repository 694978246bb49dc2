import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { entryKeyStart, entrySize } from '../../../src/engine/entry.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { Fixture, insertRandom, KINDS } from './fixture.js';

function expectPassOverModel({ memtable, model }: Fixture): void {
  const pass = memtable.newPass();
  const keyStarts: number[] = [];
  for (pass.first(); pass.valid; pass.next()) keyStarts.push(pass.keyStart);
  expect(keyStarts).toEqual(model.map(({ at }) => entryKeyStart(memtable.view, at)));
}

describe.each(KINDS)('a pass over a memtable: %s', (kind) => {
  it('shows every version of every key in order, wherever the last batch ends', () => {
    const fixture = new Fixture(kind);
    const random = new Prng(3);
    for (let seq = 1; seq <= 300; seq++) {
      expectPassOverModel(fixture);
      insertRandom(fixture, random, seq);
    }
    expect(fixture.memtable.metrics().keys).toBeGreaterThan(100);
  });

  it('reads nothing behind an entry that ends with the arena', () => {
    const key = encodeKey(FAMILY_DEFAULT, new Uint8Array(200).fill(7));
    const fixture = new Fixture(kind, 1 + entrySize(key.length, 0, false, false));
    fixture.insert(key, 1);
    expectPassOverModel(fixture);
  });
});
