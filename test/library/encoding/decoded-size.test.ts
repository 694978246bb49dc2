/** A value whose objects cannot fit into the heap gives an error, and any other value is decoded. */

import v8 from 'node:v8';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { BYTE_ROWS } from '../../../src/library/encoding/call-options.js';
import { checkJsonSize, checkMsgpackSize } from '../../../src/library/encoding/decoded-size.js';
import { encodeMsgpack } from '../../../src/library/encoding/msgpack.js';

const getHeapStatistics = vi.spyOn(v8, 'getHeapStatistics');
getHeapStatistics.mockReturnValue({ heap_size_limit: 8 * MIB } as v8.HeapInfo);
afterAll(() => getHeapStatistics.mockRestore());

const COUNT = 1000;
const listOf = (item: (i: number) => unknown, length = COUNT): unknown[] => Array.from({ length }, (_, i) => item(i));

/**
 * Items of a list, with the heap that V8 takes for each after JSON.parse and after msgpackr. 0 means that JSON has no
 * such value.
 */
const ITEMS: readonly (readonly [string, (i: number) => unknown, number, number])[] = [
  ['numbers', (i) => i + 0.5, 8, 8],
  ['empty objects', () => ({}), 64, 64],
  ['nested arrays', () => [[]], 96, 96],
  ['records', (i) => ({ id: i, 'a long name of a property': null }), 48, 64],
  ['equal short strings', () => 'abc', 8, 32],
  ['different short strings', (i) => `id${i}`, 32, 32],
  ['strings that look like structure', () => '"[{},{}]:\\\u0001'.repeat(4), 72, 72],
  ['strings beyond Latin-1', () => '漢字'.repeat(20), 104, 104],
  ['dates', (i) => new Date(i), 0, 104],
  ['binaries', () => new Uint8Array(1), 0, 192],
  ['sets', () => new Set(), 0, 160],
];

describe('the size of a decoded value', () => {
  it.each(ITEMS)('is bounded closely from below for %s', (_, item, json, msgpack) => {
    const value = listOf(item);
    for (const [check, bytes, each] of [
      [checkJsonSize, Buffer.from(JSON.stringify(value, undefined, 1)), json],
      [checkMsgpackSize, encodeMsgpack(value), msgpack],
    ] as const) {
      if (each === 0) continue;
      check(bytes, COUNT * each + 1000);
      expect(() => check(bytes, COUNT * each * 0.75)).toThrow(RangeError);
    }
  });

  it('counts each property name of a large object, and arrays that are never closed', () => {
    const value = Object.fromEntries(listOf((i) => [`key${i}`, 0]) as [string, number][]);
    expect(() => checkJsonSize(Buffer.from(JSON.stringify(value)), COUNT * 50)).toThrow(RangeError);
    expect(() => checkMsgpackSize(encodeMsgpack(value), COUNT * 50)).toThrow(RangeError);
    expect(() => checkJsonSize(Buffer.alloc(COUNT, '['), COUNT * 24)).toThrow(RangeError);
  });
});

describe.each(['json', 'msgpack', 'object'] as const)('a value in %s', (valueEncoding) => {
  const format = BYTE_ROWS.with({ valueEncoding });
  const roundTrip = (value: unknown): unknown => format.valueFrom(Buffer.from(format.valueOf(value, 'k')), 'k');

  it('is refused by name if it cannot fit into the heap', () => {
    expect(() => roundTrip(listOf(() => ({}), 140_000))).toThrow(
      expect.objectContaining({
        code: 'NOKV_ENCODING',
        message: expect.stringMatching(/key 'k'.*more than the heap of 8 MiB.*max-old-space-size/),
      }),
    );
  });

  it('is refused if only its parts together exceed the heap', () => {
    const part = listOf(() => ({}), 10_000);
    const parts = listOf(() => (valueEncoding === 'json' ? part : new Set([part])), 16);
    expect(() => roundTrip(parts)).toThrow('more than the heap');
  });

  it.each(['a', 'ü'])('is decoded if it is long but fits (%s)', (letter) => {
    const value = { text: letter.repeat(MIB / 4) };
    expect(roundTrip(value)).toEqual(value);
  });

  it('is not examined if it is short', () => {
    vi.mocked(getHeapStatistics).mockClear();
    roundTrip(listOf(() => ({})));
    expect(getHeapStatistics).not.toHaveBeenCalled();
  });
});
