/** The key axis, the lanes and blocks of the page, and the bars of a terminal. */

import { describe, expect, it } from 'vitest';
import { blocksOf, LANES_MAX, lanesOf, WHOLE, zoomAround } from '../../../src/cli/data-browser/shared/tree-layout.js';
import type { TreeTable } from '../../../src/cli/data-browser/shared/tree-messages.js';
import { levelBars } from '../../../src/cli/reports/level-bars.js';
import { encodeKey, FAMILY_DEFAULT, FAMILY_SYSTEM, keySuccessor, locksOf } from '../../../src/engine/key.js';
import { collectionPrefix } from '../../../src/library/encoding/collection-prefix.js';
import { encodeOrdered } from '../../../src/library/encoding/ordered.js';
import { KeyAxis } from '../../../src/tools/diagnose/inspect/key-axis.js';

const rangeOf = (first: string | Uint8Array, last = first, family = FAMILY_DEFAULT) => ({
  lower: encodeKey(family, first),
  upper: keySuccessor(encodeKey(family, last)),
});
const tableOf = (number: number, lower: number, upper: number) =>
  ({ number, lower, upper, maxSeq: number }) as TreeTable;

describe('the key axis', () => {
  it('gives tables equal lengths, however close their keys are, and keeps overlaps', () => {
    const long = 'p'.repeat(500);
    const tables = [rangeOf('a', 'b'), rangeOf(`${long}1`), rangeOf(`${long}2`, 'z')];
    const wide = rangeOf('b', `${long}1`);
    const { positions } = new KeyAxis(tables);
    expect(positions.map((at) => at.toFixed(1))).toEqual(['0.0', '0.3', '0.3', '0.7', '0.7', '1.0']);
    const axis = new KeyAxis([...tables, wide]);
    const ranges = [...tables, wide].map((one) => axis.rangeOf(one));
    expect(ranges.map(({ lower, upper }) => [lower, upper])).toEqual([
      [0, 2],
      [3, 4],
      [5, 6],
      [1, 4],
    ]);
  });

  it('draws flushes of random keys almost equally wide', () => {
    const tables = Array.from({ length: 7 }, (_, i) => rangeOf(`id-000${i}`, `id-fff${9 - i}`));
    const { positions } = new KeyAxis(tables);
    expect(positions[7]! - positions[6]!).toBeGreaterThan(0.7);
  });

  it("gives most of the axis to the data, although a flush ends among the store's own keys", () => {
    const own = rangeOf('apply', 'store', FAMILY_SYSTEM);
    const flush = { lower: rangeOf('a').lower, upper: own.upper };
    const bounds = [rangeOf('').lower, rangeOf('m').lower, Uint8Array.of(FAMILY_DEFAULT + 1)];
    const regions = [0, 1].map((i) => ({ lower: bounds[i]!, upper: bounds[i + 1]! }));
    const axis = new KeyAxis([flush, own], regions);
    const [first, second, ofStore] = [...regions, own].map((range) => {
      const { lower, upper } = axis.rangeOf(range);
      return axis.positions[upper]! - axis.positions[lower]!;
    });
    expect(Math.min(first!, second!)).toBeGreaterThan(0.35);
    expect(ofStore).toBeGreaterThan(0.05);
  });

  it('labels bounds with their collections and families, and escapes control characters', () => {
    const orders = collectionPrefix(new Uint8Array(0), 'orders');
    const row = Buffer.concat([orders.subarray(0, -1), Buffer.from('\xfe\0r\xff', 'latin1')]);
    const all = { lower: encodeKey(FAMILY_DEFAULT, ''), upper: Uint8Array.of(FAMILY_DEFAULT + 1) };
    const axis = new KeyAxis(
      [
        rangeOf('\x1b[2J', 'x'.repeat(300)),
        rangeOf(Buffer.concat([row, encodeOrdered(['ada', 7])]), Buffer.concat([orders, Buffer.from('o1')])),
        rangeOf('l', 'm', locksOf(FAMILY_DEFAULT)),
        rangeOf('s', 't', FAMILY_SYSTEM),
      ],
      [all],
    );
    expect(axis.positions.map((_, index) => axis.labelOf(index))).toEqual([
      '(start)',
      '\\x1b[2J',
      `${'x'.repeat(200)}…`,
      'orders › ["ada",7]',
      'orders › o1',
      '(end)',
      'txn-locks:l',
      'txn-locks:m',
      'system:s',
      'system:t',
    ]);
  });
});

describe('the drawing', () => {
  it('puts a table of L0 above the older tables that it overlaps', () => {
    const lanes = lanesOf([tableOf(4, 0, 1), tableOf(3, 2, 4), tableOf(2, 3, 6), tableOf(1, 1, 3)]);
    expect(lanes.map((lane) => lane.map(({ number }) => number))).toEqual([[3], [4, 1, 2]]);
  });

  it('has few elements for 10,000 tables, and loses none of them', () => {
    const count = 10_000;
    const positions = Array.from({ length: count + 1 }, (_, i) => i / count);
    const sorted = positions.slice(1).map((_, i) => tableOf(i, i, i + 1));
    const blocks = blocksOf(sorted, { positions, zoom: WHOLE, width: 1000 });
    expect(blocks.length).toBeLessThan(200);
    expect(blocks.flatMap(({ items }) => items)).toEqual(sorted);
    const close = blocksOf(sorted, { positions, zoom: zoomAround(2, 0.00195), width: 1000 });
    expect(close.map(({ items }) => items)).toEqual(sorted.slice(-20).map((table) => [table]));
    const deep = lanesOf(sorted.map(({ number }) => tableOf(number, 0, count)));
    expect([deep.length, deep.flat().length]).toEqual([LANES_MAX, count]);
  });
});

it('the bars of a terminal show overlaps and tiny tables, and fit 80 columns', () => {
  const spans = (...ends: [number, number][]) => ends.map(([start, end]) => ({ start, end }));
  const levels = [
    spans([0, 0.5], [0.25, 0.75]),
    [],
    spans([0.5, 0.5001], [0.9999, 1]),
    spans(...Array.from({ length: 10 }, (): [number, number] => [0, 0.125])),
  ];
  expect(levelBars({ levels, firstKey: 'a'.repeat(99), lastKey: '鍵'.repeat(99) })).toEqual([
    'LEVEL  KEY SPACE',
    `L0     ${'█'.repeat(18)}${'2'.repeat(18)}${'▒'.repeat(18)}${'·'.repeat(18)}`,
    `L2     ${'·'.repeat(36)}█${'·'.repeat(34)}▒`,
    `L3     ${'+'.repeat(9)}${'·'.repeat(63)}`,
    `       ${'a'.repeat(32)}...      ${'鍵'.repeat(14)}...`,
    '       █▒ tables, alternating   · no table   2-9, + overlapping tables',
  ]);
});
