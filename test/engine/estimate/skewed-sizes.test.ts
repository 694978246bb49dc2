/**
 * The sizes of ranges whose rows differ greatly in size and in how well they compress, in a memtable and in a table.
 */

import { expect, it } from 'vitest';
import { KIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { estimateRange } from '../../../src/engine/estimate/range-estimate.js';
import { RangeSizes } from '../../../src/engine/estimate/range-sizes.js';
import { FAMILY_DEFAULT, encodeKey } from '../../../src/engine/key.js';
import { seeds } from '../../support/depth.js';
import { utf8 } from '../../support/utf8.js';
import { openSim } from '../db-fixture.js';

/** Each round writes to all ranges, so that their rows alternate in the memtable. */
const RANGES = [
  { prefix: 'a', rows: 1, bytes: 50 * KIB, isRandom: true },
  { prefix: 'b', rows: 60, bytes: 40, isRandom: true },
  { prefix: 'c', rows: 4, bytes: 1500, isRandom: false },
  { prefix: 'd', rows: 4, bytes: 1500, isRandom: true },
  { prefix: 'e', rows: 1, bytes: 5 * KIB, isRandom: false },
];

it.each(seeds(1, 20))('are within a quarter, seed %i', async (seed) => {
  await using opened = await openSim({ compression: 'lz4' });
  const { db } = opened;
  const random = new Prng(seed);
  const truth = new Map<string, number>();
  for (let round = 0; round < 150; round++) {
    const batch = RANGES.flatMap(({ prefix, rows, bytes, isRandom }) =>
      Array.from({ length: rows }, () => {
        const key = `${prefix}${random.u32()}`;
        const value = new Uint8Array(bytes / 2 + random.below(bytes / 2));
        if (isRandom) random.fill(value);
        truth.set(prefix, (truth.get(prefix) ?? 0) + key.length + value.length);
        return { type: 'put', key, value } as const;
      }),
    );
    await db.batch(batch);
  }
  for (const place of ['memtable', 'table']) {
    const state = db.parts.state()!;
    const sizes = new RangeSizes();
    sizes.refresh(state);
    for (const [prefix, bytes] of truth) {
      const [start, end] = [utf8(prefix), utf8(`${prefix}~`)];
      const span = {
        lower: encodeKey(FAMILY_DEFAULT, start),
        upper: encodeKey(FAMILY_DEFAULT, end),
      };
      const found = {
        region: sizes.bytesIn(start, end),
        estimate: estimateRange(state, span).bytes,
      };
      for (const [name, size] of Object.entries(found)) {
        expect.soft(Math.abs(size / bytes - 1), `${name} of ${prefix} in a ${place}`).toBeLessThan(0.25);
      }
    }
    await db.flush();
  }
});

it('count the long key of a separated value once', async () => {
  await using opened = await openSim();
  const { db } = opened;
  const random = new Prng(1);
  const [rows, keyBytes, valueBytes] = [40, 60_000, 100_000];
  for (let i = 0; i < rows; i++) {
    const [key, value] = [new Uint8Array(keyBytes).fill(0x41 + i), new Uint8Array(valueBytes)];
    random.fill(value);
    await db.put(key, value);
  }
  await db.flush();
  const all = { lower: Uint8Array.of(FAMILY_DEFAULT), upper: Uint8Array.of(FAMILY_DEFAULT + 1) };
  expect(estimateRange(db.parts.state()!, all).bytes / (rows * (keyBytes + valueBytes))).toBeCloseTo(1, 2);
});
