import { runInNewContext } from 'node:vm';
import { pack, unpack } from 'msgpackr';
import { describe, expect, it } from 'vitest';
import { coderOf, type Encoding } from '../../../src/library/encoding/encoding.js';

const bytesOf = (bytes: Uint8Array | string): Uint8Array => (typeof bytes === 'string' ? Buffer.from(bytes) : bytes);
const roundTrip = (encoding: Encoding, value: unknown): unknown => {
  const coder = coderOf(encoding, 'valueEncoding');
  return coder.decode(Uint8Array.from(bytesOf(coder.encode(value))));
};

const JSON_VALUES = [null, true, 0, -1.5, 'ü😀', '', [], [1, [2]], {}, { a: { b: [null] } }];

describe('msgpack', () => {
  const more = [
    undefined,
    5n,
    -(2n ** 70n),
    2 ** 40,
    NaN,
    Infinity,
    new Date(1_766_483_469_123),
    new Date(-1),
    new Map<unknown, unknown>([
      ['a', 1],
      [7, new Map([[{ b: 1 }, new Set([1, 'x'])]])],
    ]),
    new Map(),
    new Set([new Set(), undefined]),
    Uint8Array.of(1, 2, 3),
    Float64Array.of(1.5, -2),
    { list: [1, { when: new Date(5), big: 7n, none: undefined }], bytes: new Uint8Array(300) },
    Object.fromEntries(Array.from({ length: 70_000 }, (_, i) => [`k${i}`, i])),
    'x'.repeat(100_000),
  ];

  it.each([...JSON_VALUES, ...more].map((value) => [value]))('round-trips case %#', (value) => {
    expect(roundTrip('msgpack', value)).toEqual(value);
  });

  it('keeps values of another realm, as Jest makes them, and of subclasses', () => {
    const code = `[new Date(5), Float32Array.of(1, 2).subarray(1), /a/g, new TypeError('x'), new Number(3),
      new (class Vector extends Int16Array {})([7]), Uint8Array.of(1).buffer, new SharedArrayBuffer(1),
      new DataView(Uint8Array.of(1, 2).buffer, 1)]`;
    expect(roundTrip('msgpack', runInNewContext(code))).toStrictEqual([
      new Date(5),
      Float32Array.of(2),
      /a/g,
      new TypeError('x'),
      3,
      Int16Array.of(7),
      Uint8Array.of(1).buffer,
      new ArrayBuffer(1),
      new DataView(Uint8Array.of(2).buffer),
    ]);
  });

  it('stores a NaN that a box or a toJSON holds', () => {
    const held: unknown[] = [Object(NaN), { toJSON: () => NaN }];
    expect(roundTrip('msgpack', [held, { 0: held[0], 1: held[1] }])).toEqual([[NaN, NaN], { 0: NaN, 1: NaN }]);
  });

  it('round-trips every other kind of typed array', () => {
    const integers = [Int8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array];
    const kinds = [...integers, Float32Array, Float64Array, BigInt64Array, BigUint64Array];
    const arrays = kinds.map((Kind) => new Kind(2));
    expect(roundTrip('msgpack', arrays)).toStrictEqual(arrays);
  });

  it.each(['Error', 'RangeError', 'AggregateError', 'AbortError', '__proto__', 'constructor'])(
    'round-trips an error named %s',
    (name) => {
      const error = roundTrip('msgpack', Object.assign(new Error('why', { cause: 7 }), { name }));
      expect(error).toBeInstanceOf(Error);
      expect(error).toMatchObject({ name, message: 'why', cause: 7 });
    },
  );

  it('writes self-contained values that other decoders can read', () => {
    const { encode, decode } = coderOf('msgpack', 'valueEncoding');
    const value = { a: 1, b: [true, 'x'], c: new Date(5000) };
    const first = encode(value);
    expect(encode(value)).toEqual(first);
    expect(unpack(first as Uint8Array)).toEqual(value);
    // Record structures, as lmdb writes them, can be read if they are inside the value.
    expect(decode(pack([{ a: 1 }, { a: 2 }]))).toEqual([{ a: 1 }, { a: 2 }]);
  });

  it('uses the JSON form of an object, and returns bytes that do not share the stored ones', () => {
    expect(roundTrip('msgpack', new URL('http://a.b/'))).toBe('http://a.b/');
    const stored = bytesOf(coderOf('msgpack', 'valueEncoding').encode([Uint8Array.of(7)]));
    const [own] = coderOf('msgpack', 'valueEncoding').decode(stored) as [Uint8Array];
    stored.fill(0);
    expect(own).toEqual(Uint8Array.of(7));
  });

  it('ignores inherited properties, and checks own ones in an object without a prototype', () => {
    const heir = Object.assign(Object.create({ method: () => 1 }) as object, { a: 1 });
    expect(roundTrip('msgpack', heir)).toEqual({ a: 1 });
    const bare = Object.assign(Object.create(null) as object, { a: () => 1 });
    expect(() => roundTrip('msgpack', bare)).toThrow('cannot store a function');
  });

  it.each([
    [() => 1, 'cannot store a function'],
    [{ a: [Symbol('x')] }, 'cannot store a symbol'],
    [new Date(NaN), 'invalid date'],
    ['\ud800', 'surrogate'],
    [JSON.parse('{"__proto__": 1}'), '__proto__'],
    [{ '\ud800': 1 }, 'surrogate'],
    [{ [`\uFEFF${'x'.repeat(100)}`]: 1 }, 'byte order mark'],
    [{ user: Promise.resolve(1) }, 'cannot store a promise'],
    [new WeakMap(), 'weak collection'],
    [new Float16Array(2), 'cannot store a Float16Array'],
    [{ a: [new Map([[1, new Set([new Float16Array(2)])]])] }, 'cannot store a Float16Array'],
    [new Error('x', { cause: new Float16Array(2) }), 'cannot store a Float16Array'],
    [new Error('\ud800'), 'surrogate'],
    [new RegExp(String.fromCharCode(0xd800)), 'surrogate'],
  ])('refuses what it would change: case %#', (value, reason) => {
    expect(() => coderOf('msgpack', 'valueEncoding').encode(value)).toThrow(reason);
  });

  it('refuses arrays that announce more elements than the input holds, before it allocates them', () => {
    const { encode, decode } = coderOf('msgpack', 'valueEncoding');
    for (const hex of ['dd00ffffff'.repeat(20), `dc0300${'dc0200'.repeat(300)}`, '82a161c401dda162d47300dd7fffffff']) {
      expect(() => decode(Buffer.from(hex, 'hex'))).toThrow('more elements than it has bytes');
    }
    // Every type of value may contain the bytes that begin an array.
    const marks = Uint8Array.from({ length: 70_000 }, (_, i) => (i % 2 === 0 ? 0xdd : 0xff));
    const sizes = [1, 2, 4, 8, 15, 300, 70_000];
    const parts = [
      ...sizes.flatMap((size) => [marks.slice(0, size), new Int8Array(marks.slice(0, size)), '\u0750'.repeat(size)]),
      ...[
        0xdd,
        0xdddd,
        0xdddddddd,
        -35,
        -8739,
        -572662307,
        -1.45e144,
        0xddddddddddddddddn,
        new Date(0xdddddddd * 1000),
      ],
      ...[new Set(Array.from({ length: 20 }, (_, i) => i)), new Map([[0xdd, 1]]), Array<number>(70_000).fill(0)],
    ];
    const stored = Buffer.from(bytesOf(encode(parts)));
    expect(stored.equals(bytesOf(encode(decode(stored))))).toBe(true);
  });

  it('refuses bytes that are not valid msgpack', () => {
    const { encode, decode } = coderOf('msgpack', 'valueEncoding');
    const whole = Uint8Array.from(bytesOf(encode({ name: 'Ada', list: [1, 2, 3] })));
    for (let end = 0; end < whole.length; end++) {
      expect(() => decode(whole.subarray(0, end))).toThrow();
    }
    for (const text of ['{"a":1}', 'hello', '\u00c1']) expect(() => decode(Buffer.from(text))).toThrow();
    expect(() => decode(Uint8Array.of(0xc1))).toThrow('no MessagePack');
  });
});

describe('json and utf8', () => {
  it.each(JSON_VALUES.map((value) => [value]))('json round-trips case %#', (value) => {
    expect(roundTrip('json', value)).toEqual(value);
  });

  it('refuse values that they cannot represent', () => {
    const { encode } = coderOf('json', 'valueEncoding');
    for (const value of [undefined, () => 1, 5n]) expect(() => encode(value)).toThrow(TypeError);
    for (const value of [5, null, Uint8Array.of(1), '\udc00']) {
      expect(() => coderOf('utf8', 'valueEncoding').encode(value)).toThrow(TypeError);
    }
  });

  it('refuse bytes that are not UTF-8, and accept the replacement character', () => {
    const { decode } = coderOf('utf8', 'valueEncoding');
    expect(() => decode(Uint8Array.of(0x61, 0xff))).toThrow('not UTF-8');
    expect(roundTrip('utf8', '\uFFFD\uFEFF')).toBe('\uFFFD\uFEFF');
    expect(() => coderOf('json', 'valueEncoding').decode(Uint8Array.of(0x22, 0xff, 0x22))).toThrow('not UTF-8');
  });
});

it.each([null, 7, {}, { encode: () => '' }, 'toString'])('%j is not an encoding', (encoding) => {
  expect(() => coderOf(encoding as Encoding, 'keyEncoding')).toThrow('Cannot use keyEncoding');
});
