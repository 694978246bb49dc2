/** Random calls of the libraries that are written in TypeScript, with bad input among them. */

import type { Prng } from '../../../src/base/prng.js';

const JSON_PIECES =
  String.raw`[ ] { } , : " "a" "b": [1, {"k": 1 -0 2.5e3 . 01 +1 0x1f inf -nan - true null nul \n \u00e9 \ud83d \ude00 \x`.split(
    ' ',
  );
const FIELDS = 'b B h H i I i3 I7 l L T f d x s c2 c0 < > ! !2 !3 i33'.split(' ');
const BIT_OPERATIONS = 'tobit tohex bnot band bor bxor lshift rshift arshift rol ror bswap'.split(' ');

/** The script, and ARGV[1]. */
export function randomScript(random: Prng): [script: string, value: Buffer] {
  const pick = <T>(items: ArrayLike<T>): T => items[random.below(items.length)]!;
  const some = <T>(max: number, make: () => T): T[] => Array.from({ length: random.below(max + 1) }, make);
  const number = (): string => `(${pick(['', '-'])}2^${random.below(62)} + ${pick([0, -1, 1, 0.5, 0.1])})`;
  const key = (): string => pick(['', '', `${pick('abcdef')} = `, `[${random.below(14)}] = `]);
  const value = (depth: number): string =>
    depth > 0 && random.below(3) > 0
      ? `{${some(5, () => key() + value(depth - 1)).join()}}`
      : pick([number(), number(), 'ARGV[1]', 'true', 'false', 'nil']);
  const bytes = Buffer.from(some(40, () => random.below(256)));
  const fields = some(4, () => pick(FIELDS)).join('');
  // `c0` takes its size from the previous value. Redis casts that value to size_t, which C leaves undefined for most
  // random floats.
  const unpacked = fields.replace(/(?<=[fd][x<>!\d]*)c0/g, 'c2');
  const directive = `%${some(2, () => pick('-+ #0')).join('')}${pick(['', '5', '24'])}${pick(['', '.0', '.15'])}${pick('diuoxXfg')}`;
  return pick<[string, Buffer]>([
    [`return cjson.encode(${value(3)})`, bytes],
    [`return cmsgpack.pack(cjson.decode(cjson.encode(${value(3)})))`, bytes],
    ['return cjson.encode(cjson.decode(ARGV[1]))', Buffer.from(some(6, () => pick(JSON_PIECES)).join(pick(['', ' '])))],
    [`return cmsgpack.pack(cmsgpack.unpack(cmsgpack.pack(${value(3)})))`, bytes],
    ['return {cmsgpack.unpack_one(ARGV[1])}', bytes],
    [`return struct.pack('${fields}', ${number()}, ${number()}, ${number()})`, bytes],
    [`return {struct.unpack('${unpacked}', ARGV[1], ${random.below(5)})}`, bytes],
    [`return bit.${pick(BIT_OPERATIONS)}(${number()}, ${number()})`, bytes],
    [`return string.format('${directive}|%s', ${number()}, ${number()})`, bytes],
  ]);
}
