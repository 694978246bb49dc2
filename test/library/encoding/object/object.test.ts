/** The stored bytes of the encoding `object`, its limits, and the memory and the generated code of its decoder. */

import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { coderOf } from '../../../../src/library/encoding/encoding.js';
import { decodeMsgpack, encodeMsgpack } from '../../../../src/library/encoding/msgpack.js';
import { decodeObject } from '../../../../src/library/encoding/object/decode.js';
import { encodeObject } from '../../../../src/library/encoding/object/encode.js';
import { PIECE_UNITS_MAX } from '../../../../src/library/encoding/object/format.js';
import { LITERAL_USES } from '../../../../src/library/encoding/object/shape-list.js';
import { SIZE_MAX, TRACE_USES } from '../../../../src/library/encoding/shaped/compiler.js';

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const rowOf = (hex: string): Buffer => Buffer.from(hex.replaceAll(' ', ''), 'hex');
const listOf = <T>(length: number, item: (i: number) => T): T[] => Array.from({ length }, (_, i) => item(i));
const ORDER = { id: 7, price: 1.5, items: [{ sku: 'a' }, { sku: 'é' }], paid: true, note: null };

/** Returns a decoder that knows no shapes. */
async function newDecoder() {
  vi.resetModules();
  const { decodeObject: decode } = await import('../../../../src/library/encoding/object/decode.js');
  const { OBJECT_COMPILER: compiler } = await import('../../../../src/library/encoding/object/shape-list.js');
  return { decode, compiler };
}

describe('the stored bytes', () => {
  // Stored rows and the conditions on them depend on these bytes, so they must never change.
  it.each<[unknown, string]>([
    [{ id: 7, name: 'Ada' }, 'c101 0c009432 026964 046e616d65 03000000 c0 87 03 06000000 416461'],
    [[null, false, true, undefined, 63], 'c100 06000000 e5 f0 f1 f2 f3 bf'],
    [[-1, 32_768, 0.5], 'c100 12000000 e3 f5ffff f600800000 f7000000000000e03f'],
    [[new Date(1), -2n], 'c100 13000000 e2 f8000000000000f03f f9feffffffffffffff'],
    [[Uint8Array.of(9), new Set()], 'c100 10000000 e2 fd0100000009 fe04000000d4730090'],
    [['é', '😀'], 'c100 03000000 e2 01 02 0d000000 c3a9f09f9880'],
    [listOf(16, () => 0), `c100 15000000 fb10000000 ${'80'.repeat(16)}`],
    [['a'.repeat(1024), 'b'], `c100 08000000 e2 fa00040000 f4 01 00080000 ${'61'.repeat(1024)} 02000000 62`],
    [{ '\uFEFF': 1 }, 'c100 07000000 fc01000000 01 81 07000000 efbbbf'],
  ])('of case %# are frozen', (value, hex) => {
    expect(hexOf(encodeObject(value))).toBe(hexOf(rowOf(hex)));
    expect(decodeObject(rowOf(hex))).toStrictEqual(value);
  });

  it.each([7, 0.5, 'text', null, undefined, 7n, new Date(5), new Map([[1, { a: 2 }]]), Object(7), { toJSON: () => 7 }])(
    'of %o are those of msgpack',
    (value) => expect(hexOf(encodeObject(value))).toBe(hexOf(encodeMsgpack(value))),
  );

  it('are refused by the other encodings', () => {
    const row = encodeObject(ORDER);
    expect(() => decodeMsgpack(row)).toThrow('end of buffer not reached');
    expect(() => coderOf('json', 'valueEncoding').decode(row)).toThrow('not UTF-8');
    expect(() => coderOf('object', 'keyEncoding')).toThrow('"object" is only for values');
  });

  it.each([[{}], [[]], [ORDER], [listOf(16, Number)], [Object.fromEntries(listOf(16, (i) => [i, i]))]])(
    'are never the MessagePack of the array or object %#',
    (value) => expect(() => decodeObject(encodeMsgpack(value))).toThrow('encoding msgpack'),
  );

  it.each([
    ['a name that would set the prototype', `c101 0e000000 09${hexOf(Buffer.from('__proto__'))} 02000000 c0 f0`],
    ['such a name in a dictionary', `c100 07000000 fc01000000 09 f0 12000000 ${hexOf(Buffer.from('__proto__'))}`],
    ['the shape of an earlier row', 'c100 03000000 c0 80 80'],
    ['a string beyond its piece', 'c100 02000000 e1 02 02000000 61'],
    ['text that no string uses', 'c100 01000000 e0 02000000 61'],
    ['bytes beyond the body', 'c100 06000000 e1 fd04000000 02000000 61'],
    ['an invalid date', 'c100 0a000000 e1 f8000000000000f87f'],
    ['an array that is longer than the body', 'c100 05000000 fbffffff00'],
    ['arrays that are nested too deeply', `c100 21000000 ${'e1'.repeat(32)}e0`],
  ])('are malformed with %s', (_, hex) => {
    decodeObject(encodeObject({ a: 1, b: 2 }));
    expect(() => decodeObject(rowOf(hex))).toThrow('malformed');
  });
});

describe('the encoder', () => {
  it('reads each getter and calls each toJSON once, and they may encode other values', () => {
    const nested: Uint8Array[] = [];
    const other = (): string => (nested.push(encodeObject(ORDER)), 'b');
    const row = encodeObject({
      first: 'a',
      get second() {
        return other();
      },
      third: { toJSON: other },
    });
    expect(hexOf(row)).toBe(hexOf(encodeObject({ first: 'a', second: 'b', third: 'b' })));
    expect(nested.map(hexOf)).toEqual(listOf(2, () => hexOf(encodeObject(ORDER))));
  });

  it.each<[string, (inner: unknown) => unknown]>([
    ['objects', (inner) => ({ inner })],
    ['arrays', (inner) => [inner]],
    ['maps', (inner) => new Map([[1, inner]])],
    ['sets', (inner) => new Set([inner])],
    ['errors', (inner) => new Error('outer', { cause: inner })],
  ])('stores 500 levels of %s and no more, like msgpack', (_, wrap) => {
    const deepest = listOf(500, () => 0).reduce<unknown>(wrap, 1);
    const read = decodeObject(encodeObject(deepest));
    expect(hexOf(encodeMsgpack(read))).toBe(hexOf(encodeMsgpack(deepest)));
    for (const encode of [encodeObject, encodeMsgpack]) expect(() => encode(wrap(deepest))).toThrow('500 levels');
  });

  it('refuses a cycle, and leaves nothing of it in the next row', () => {
    const before = hexOf(encodeObject(ORDER));
    const cyclic: Record<string, unknown> = { text: 'left over' };
    cyclic['self'] = [cyclic, cyclic];
    expect(() => encodeObject(cyclic)).toThrow(RangeError);
    expect(hexOf(encodeObject(ORDER))).toBe(before);
  });

  it('stores a large row, whose bytes the result does not share', () => {
    const value = { rows: listOf(20_000, (i) => ({ id: i, name: `ü${i}` })), file: new Uint8Array(300_000).fill(1) };
    const row = Buffer.from(encodeObject(value));
    const read = decodeObject(row);
    row.fill(0);
    expect(hexOf(encodeMsgpack(read))).toBe(hexOf(encodeMsgpack(value)));
  });
});

describe('the decoder', () => {
  it('compiles a literal and then a trace, which read all types in each field', async () => {
    const { decode, compiler } = await newDecoder();
    const row = { id: 1, user: 'ann', seen: 2.5, ok: true, tags: ['a'] };
    const others = Object.keys(row).flatMap((name) =>
      [null, 'text', 'x'.repeat(2000), 300, 70_000, -0.5, false, { id: 1 }].map((value) => ({ ...row, [name]: value })),
    );
    for (const uses of [2, LITERAL_USES, TRACE_USES]) {
      const before = compiler.size;
      for (let i = 0; i < uses; i++) decode(encodeObject(row));
      expect(compiler.size).toBeGreaterThan(before);
      expect(others.map((other) => decode(encodeObject(other)))).toStrictEqual(others);
    }
  });

  it.each([100, 100_000])('reads a row at the very end of a source of %i bytes', (sourceBytes) => {
    for (const value of [{}, [], { a: 1 }, ['a'], [Uint8Array.of(1)], listOf(16, () => 1)]) {
      const row = encodeObject(value);
      const source = Buffer.concat([Buffer.alloc(sourceBytes - row.length), row]);
      expect(decodeObject(source, sourceBytes - row.length, row.length)).toStrictEqual(value);
    }
  });

  it('tells shapes with the same hash apart', async () => {
    const { decode } = await newDecoder();
    const row = Buffer.from(encodeObject({ abcdef: 1 }));
    const other = Buffer.from(row.toString('latin1').replace('cd', 'CD'), 'latin1');
    const reads = listOf(4, () => [decode(row), decode(other)]);
    expect(reads).toEqual(listOf(4, () => [{ abcdef: 1 }, { abCDef: 1 }]));
  });

  it('bounds its memory under ever new names', async () => {
    const { decode, compiler } = await newDecoder();
    const sizes = listOf(3000, (i) => {
      const row = encodeObject({ [`${i}`.padEnd(250, 'n')]: 1 });
      compiler.refill();
      decode(row);
      decode(row);
      return compiler.size;
    });
    expect(Math.max(...sizes)).toBeLessThan(SIZE_MAX);
    expect(sizes.at(-1)).toBeLessThan(Math.max(...sizes));
  });

  it('reads all rows where code generation is forbidden, and tries that only once', async () => {
    const { decode } = await newDecoder();
    const refuse = vi.fn(function () {
      throw new EvalError('Code generation from strings disallowed for this context');
    });
    const row = encodeObject(ORDER);
    vi.stubGlobal('Function', refuse);
    onTestFinished(() => void vi.unstubAllGlobals());
    const reads = new Set(listOf(LITERAL_USES + TRACE_USES + 10, () => JSON.stringify(decode(row))));
    vi.unstubAllGlobals();
    expect([[...reads], refuse.mock.calls.length]).toEqual([[JSON.stringify(ORDER)], 1]);
  });

  it('returns strings that keep at most one piece in memory', () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    const row = encodeObject(listOf(500, (i) => `${i}`.padEnd(32, '東')));
    collect();
    const before = getHeapStatistics().used_heap_size;
    const kept = listOf(500, () => (decodeObject(row) as string[])[100]);
    collect();
    // A piece takes two bytes for each unit. The rest is room for headers and for the heap of the test itself.
    expect(getHeapStatistics().used_heap_size - before).toBeLessThan(3 * PIECE_UNITS_MAX * kept.length);
  });
});
