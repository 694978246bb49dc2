/**
 * A C `long` and Lua's integer type have 32 bits in WebAssembly and 64 bits in Redis. These wrappers give the results
 * of Redis where Lua's libraries use one: `string.format('%d', milliseconds)`, `tonumber(text, 16)`, and all integer
 * arguments.
 */

import { NUMBER, STRING } from './c-api.js';
import type { HostFunction, Lua } from './lua.js';

const INT32_MAX = 2 ** 31 - 1;
const UINT64_MAX = 2n ** 64n - 1n;
const DIRECTIVE = /%([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?(.)/gs;
const RADIX: Readonly<Record<string, number>> = { d: 10, i: 10, u: 10, o: 8, x: 16, X: 16 };

/** musl, the C library of the WebAssembly, reads this as 0. For glibc it is not a number. */
const BARE_HEX_PREFIX = /^\s*[-+]?0x\s*(?:\0|$)/i;

/** The first and the last integer argument of a function. */
type IntegerArguments = readonly [library: string, name: string, first: number, last: number];

/** These functions keep all 64 bits. A position beyond 32 bits lies outside every string, so it can be clamped. */
const POSITIONS: readonly IntegerArguments[] = [
  ['string', 'sub', 2, 3],
  ['string', 'byte', 2, 3],
  ['string', 'find', 3, 3],
  ['string', 'match', 3, 3],
];

/** These functions cast the integer to a C `int`, which keeps its low 32 bits. */
const INTS: readonly IntegerArguments[] = [
  ['string', 'char', 1, Infinity],
  ['string', 'rep', 2, 2],
  ['string', 'gsub', 4, 4],
  ['table', 'remove', 2, 2],
  ['table', 'concat', 3, 4],
  ['math', 'ldexp', 2, 2],
  ['_G', 'select', 1, 1],
  ['_G', 'error', 2, 2],
];

export function widenIntegers(lua: Lua): void {
  lua.wrap('string', 'format', (original) => format(lua, original));
  lua.wrap('_G', 'tonumber', (original) => toNumber(lua, original));
  lua.wrap('table', 'insert', (original) => {
    // With two arguments, the second one is the value.
    if (lua.top === 3) narrowArgument(lua, 2, toInt);
    return original();
  });
  for (const integers of POSITIONS) narrowArguments(lua, integers, toPosition);
  for (const integers of INTS) narrowArguments(lua, integers, toInt);
}

/** C's cast of a double to a signed integer of 64 bits, on x86-64. */
export function toInt64(value: number): bigint {
  return Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n);
}

/** The same for an unsigned one. */
export function toUint64(value: number): bigint {
  if (value >= 2 ** 64) return 0n;
  return value >= 0 ? BigInt(Math.trunc(value)) : BigInt.asUintN(64, toInt64(value));
}

/** The result of `luaL_checkint` in Redis. */
export function toInt(value: number): number {
  return Math.abs(value) < 2 ** 63 ? value | 0 : 0;
}

function toPosition(value: number): number {
  return value > 0 && value < 2 ** 63 ? INT32_MAX : -INT32_MAX;
}

function narrowArguments(
  lua: Lua,
  [library, name, first, last]: IntegerArguments,
  narrow: (value: number) => number,
): void {
  lua.wrap(library, name, (original) => {
    const end = Math.min(last, lua.top);
    for (let index = first; index <= end; index++) narrowArgument(lua, index, narrow);
    return original();
  });
}

/** Replaces a number, or a string that converts to one, if it does not fit into 32 bits. */
function narrowArgument(lua: Lua, index: number, narrow: (value: number) => number): void {
  if (!lua.isNumber(index)) return;
  const value = lua.number(index);
  if (Math.abs(value) <= INT32_MAX) return;
  lua.pushNumber(narrow(value));
  lua.replace(index);
}

/** Prints the integers here, and passes them on as strings. */
function format(lua: Lua, original: HostFunction): number {
  const template = lua.text(1);
  const { top } = lua;
  let rewritten = '';
  let copied = 0;
  let index = 1;
  for (const match of template.matchAll(DIRECTIVE)) {
    const [whole, flags = '', width = '', precision, kind = ''] = match;
    lua.spend(10);
    if (kind === '%') continue;
    if (++index > top) break;
    if (RADIX[kind] === undefined || !lua.isNumber(index)) continue;
    const isLeft = flags.includes('-');
    const hasZeros = flags.includes('0') && !isLeft && precision === undefined;
    const [prefix, digits] = integerText(lua.number(index), kind, flags, Number(precision ?? 1));
    lua.pushText(prefix + digits.padStart(hasZeros ? Number(width) - prefix.length : 0, '0'));
    lua.replace(index);
    rewritten += `${template.slice(copied, match.index)}%${isLeft ? '-' : ''}${width}s`;
    copied = match.index + whole.length;
  }
  lua.pushText(rewritten + template.slice(copied));
  lua.replace(1);
  return original();
}

function integerText(value: number, kind: string, flags: string, precision: number): [prefix: string, digits: string] {
  const isSigned = kind === 'd' || kind === 'i';
  const integer = isSigned ? toInt64(value) : toUint64(value);
  const bare = integer === 0n ? '' : (integer < 0n ? -integer : integer).toString(RADIX[kind]);
  const digits = (kind === 'X' ? bare.toUpperCase() : bare).padStart(precision, '0');
  if (integer < 0n) return ['-', digits];
  if (isSigned) return [['+', ' '].find((sign) => flags.includes(sign)) ?? '', digits];
  if (!flags.includes('#') || kind === 'u') return ['', digits];
  if (kind === 'o') return [digits.startsWith('0') ? '' : '0', digits];
  return [integer === 0n ? '' : `0${kind}`, digits];
}

/** Lua checks the text; its value is computed again, as strtoul does it with 64 bits. */
function toNumber(lua: Lua, original: HostFunction): number {
  narrowArgument(lua, 2, toInt);
  const radix = lua.integer(2, 10);
  const results = original();
  if (lua.type(-1) !== NUMBER) return results;
  if (lua.number(-1) === 0 && lua.type(1) === STRING && BARE_HEX_PREFIX.test(lua.text(1))) {
    lua.pushNil();
    return 1;
  }
  if (radix === 10) return results;
  const pattern = radix === 16 ? /([-+]?)(?:0x)?0*(\w{1,65})/i : /([-+]?)0*(\w{1,65})/;
  const [, sign, digits = ''] = pattern.exec(lua.text(1)) ?? [];
  let value = 0n;
  for (const digit of digits) value = value * BigInt(radix) + BigInt(parseInt(digit, 36));
  if (value > UINT64_MAX) value = UINT64_MAX;
  else if (sign === '-') value = BigInt.asUintN(64, -value);
  lua.pushNumber(Number(value));
  return 1;
}
