/**
 * Pins the bytes of the msgpack encoding to those that 0.10.0 writes. Conditional writes compare bytes, and
 * that release reads new rows during a rolling upgrade, so an update of msgpackr must change neither direction.
 */

import { expect, it } from 'vitest';
import { decodeMsgpack, encodeMsgpack } from '../../../src/library/encoding/msgpack.js';

/** Like the date classes of time zone libraries. */
class ZonedDate extends Date {
  override toJSON(): string {
    return 'text';
  }
}

/** Each case has a name, a value and its bytes, and the decoded value if that differs. */
const CASES: [name: string, value: unknown, hex: string, decoded?: unknown][] = [
  ['a constant', [null, undefined, true, false], '94c0d40000c3c2'],
  [
    'an integer',
    [0, 31, 32, 64, 127, 128, 256, 65_536, -1, -33, -129, -32_769],
    '9c001f20407fcc80cd0100ce00010000ffd0dfd1ff7fd2ffff7fff',
  ],
  [
    'a float',
    [2 ** 32, 0.5, NaN, -Infinity],
    '94cb41f0000000000000cb3fe0000000000000cb7ff8000000000000cbfff0000000000000',
  ],
  ['a bigint', [5n, 2n ** 63n, -(2n ** 63n)], '93d30000000000000005cf8000000000000000d38000000000000000'],
  [
    'a large bigint',
    [2n ** 64n, -(2n ** 70n)],
    '92d84200000000000000010000000000000000d842ffffffffffffffc00000000000000000',
  ],
  ['text', ['', 'aü€😀', '\uFEFFa'], '93a0aa61c3bce282acf09f9880a4efbbbf61'],
  ['an object', { a: { b: [] }, 1: 2 }, '82a13102a16181a16290'],
  ['a Map', new Map([[1, 'a']]), 'd44d009201a161'],
  ['a Set', new Set([1, 'a']), 'd473009201a161'],
  ['a RegExp', /a+/giu, 'd4780092a2612ba3676975'],
  ['an error', new TypeError('a', { cause: 1 }), 'd4650093a9547970654572726f72a16101'],
  ['an AggregateError', new AggregateError([], 'a', { cause: 1 }), 'd4650093ae4167677265676174654572726f72a16101'],
  ['a byte array', Uint8Array.of(1, 2), 'c4020102'],
  ['a typed array', Int16Array.of(1, -2), 'c70574030100feff'],
  ['an ArrayBuffer', Uint8Array.of(1, 2).buffer, 'c70374100102'],
  ['a DataView', new DataView(Uint8Array.of(1, 2).buffer), 'c70374110102'],
  ['a date before 1970', new Date(-1), 'c70cff3b8b87c0ffffffffffffffff'],
  ['a date in whole seconds', new Date(1_700_000_000_000), 'd6ff6553f100'],
  ['a date with milliseconds', new Date(1_700_000_000_123), 'd7ff1d5353006553f100'],
  ['the last date of 32 bits', new Date(2 ** 32 * 1000 - 1), 'd7ffee2e1f00ffffffff'],
  ['the first date beyond 32 bits', new Date(2 ** 32 * 1000), 'c70cff000000000000000100000000'],
  ['a date in an object', { until: new Date('2200-01-01') }, '81a5756e74696cc70cff0000000000000001b09e1900'],
  ['the last date of 34 bits', new Date(2 ** 34 * 1000 - 1), 'c70cff3b8b87c000000003ffffffff'],
  ['the last date', new Date(8.64e15), 'c70cff00000000000007dba8218000'],
  ['a subclass of Date with toJSON', new ZonedDate(1000), 'd6ff00000001', new Date(1000)],
];

it.each(CASES)('%s keeps its bytes', (_name, value, hex, decoded = value) => {
  expect(Buffer.from(encodeMsgpack(value)).toString('hex')).toBe(hex);
  expect(decodeMsgpack(Buffer.from(hex, 'hex'))).toEqual(decoded);
});
