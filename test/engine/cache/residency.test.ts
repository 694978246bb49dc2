import { describe, expect, it } from 'vitest';
import { KIB, MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { Residency, type ResidencyCandidate } from '../../../src/engine/cache/residency.js';

class Table implements ResidencyCandidate {
  readonly residentBytes: number;
  lookups = 0;
  isResident = false;
  changes = 0;

  constructor(residentBytes: number) {
    this.residentBytes = residentBytes;
  }

  setResident(isResident: boolean): void {
    this.isResident = isResident;
    this.changes++;
  }
}

/** Spreads lookups evenly over the list, and checks the limit after each. */
function read(residency: Residency, tables: readonly Table[], lookups: number): void {
  const random = new Prng(1);
  for (let i = 0; i < lookups; i++) {
    residency.count(tables[random.below(tables.length)] as Table);
    const { bytes, bytesMax } = residency.stats();
    if (bytes > bytesMax) throw new Error(`${bytes} bytes are resident`);
  }
}

describe('Residency', () => {
  it('admits a table after one lookup for each 16 KiB, and never one that is too large', () => {
    const residency = new Residency(16 * MIB);
    const [table, large] = [new Table(1600 * KIB), new Table(17 * MIB)];
    read(residency, [table], 99);
    expect(table.isResident).toBe(false);
    read(residency, [table], 1);
    read(residency, [large], 2000);
    expect([table.changes > 0, large.changes]).toEqual([true, 0]);
  });

  it('prefers the tables with the fewest bytes for their lookups, even if they come last', () => {
    const residency = new Residency(16 * MIB);
    const large = new Table(14 * MIB);
    const small = [new Table(3 * MIB), new Table(3 * MIB)];
    read(residency, [large], 1000);
    expect(large.isResident).toBe(true);
    read(residency, [large, ...small], 10_000);
    expect([large, ...small].map((table) => table.isResident)).toEqual([false, true, true]);
  });

  it('does not keep exchanging tables of equal use', () => {
    const residency = new Residency(16 * MIB);
    const tables = Array.from({ length: 6 }, () => new Table(4 * MIB));
    read(residency, tables, 30_000);
    expect(tables.map((table) => table.changes).sort()).toEqual([0, 0, 1, 1, 1, 1]);
  });

  it('does not spend the cache on a table that gets few of the lookups', () => {
    const residency = new Residency(16 * MIB);
    const rare = new Table(8 * MIB);
    read(residency, [rare, ...Array.from({ length: 19 }, () => new Table(Infinity))], 30_000);
    expect(rare.changes).toBe(0);
  });

  it('frees the share of a table that is idle or closed', () => {
    const residency = new Residency(16 * MIB);
    const [idle, closed] = [new Table(MIB), new Table(MIB)];
    read(residency, [idle, closed], 1000);
    expect(residency.stats()).toMatchObject({ tables: 2, bytes: 2 * MIB });
    residency.forget(closed);
    read(residency, [new Table(Infinity)], 10_000);
    expect(residency.stats()).toMatchObject({ tables: 0, bytes: 0 });
    expect([idle.changes, closed.changes]).toEqual([2, 2]);
  });
});
