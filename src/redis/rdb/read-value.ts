/** Parses one value of RDB, of any type and encoding, into items (items.ts). Every parser throws RdbError. */

import { parseInteger } from '../arguments/data-arguments.js';
import { FIELD_LAST_MS_MAX } from '../types/table/field-expiries.js';
import { check, RdbError, TYPE, VALKEY_VERSION } from './format.js';
import type { FieldItem, Item, Unsupported } from './items.js';
import { COUNT_UNKNOWN, type Element, Elements, END, readListpack } from './listpack.js';
import { counted, type Parser, RdbInput, repeated } from './rdb-input.js';
import { skipModule } from './read-module.js';
import { readStream } from './read-stream.js';

type Found = Item | Unsupported;
type ValueParser = (input: RdbInput) => Parser<Found>;
/** Makes one item of the next strings. */
type ItemOf = (next: () => Uint8Array) => Found;

const PLAIN_NODE = 1;
const PACKED_NODE = 2;
/** The length bytes that stand for a special score instead of the length of a textual one. */
const SPECIAL_SCORES: Readonly<Record<number, number>> = {
  253: NaN,
  254: Infinity,
  255: -Infinity,
};
const SCORE_BYTES_MAX = 255;

const listItem: ItemOf = (next) => ({ type: 'list', value: next() });
const setItem: ItemOf = (next) => ({ type: 'set', name: next() });
const hashItem = (next: () => Uint8Array): FieldItem => ({
  type: 'hash',
  name: next(),
  value: next(),
});
const zsetItem: ItemOf = (next) => scored(next(), parseScore(next()));
const expiringHashItem: ItemOf = (next) => withExpiry(hashItem(next), parseInteger(next()), 0);

/** A length byte with this value means that a u32 length follows. */
const LONG_LENGTH = 254;
const ZIPLIST_WIDTHS: Readonly<Record<number, number>> = {
  0xfe: 1,
  0xc0: 2,
  0xf0: 3,
  0xd0: 4,
  0xe0: 8,
};
const ZIPLIST_ZERO = 0xf1;
const ZIPLIST_DAMAGED = 'a ziplist is damaged';

const listZiplist = packed(readZiplist, listItem);
const listListpack = packed(readListpack, listItem);

const COMMON_PARSERS: Readonly<Record<number, ValueParser>> = {
  *[TYPE.string](input) {
    yield { type: 'string', value: yield* input.whole(() => input.string()) };
  },
  [TYPE.list]: plain(listItem),
  [TYPE.listZiplist]: listZiplist,
  [TYPE.listOfZiplists]: (input) => repeated(input, () => listZiplist(input)),
  [TYPE.listOfListpacks]: (input) => repeated(input, () => readListNode(input)),
  [TYPE.set]: plain(setItem),
  [TYPE.setIntset]: packed(readIntset, setItem),
  [TYPE.setListpack]: packed(readListpack, setItem),
  [TYPE.hash]: plain(hashItem),
  [TYPE.hashZipmap]: packed(readZipmap, hashItem),
  [TYPE.hashZiplist]: packed(readZiplist, hashItem),
  [TYPE.hashListpack]: packed(readListpack, hashItem),
  [TYPE.zset]: (input) => counted(input, () => scored(input.string(), input.raw(8).readDoubleLE())),
  [TYPE.zsetText]: (input) => counted(input, () => scored(input.string(), readTextScore(input))),
  [TYPE.zsetZiplist]: packed(readZiplist, zsetItem),
  [TYPE.zsetListpack]: packed(readListpack, zsetItem),
  [TYPE.stream1]: (input) => readStream(input, 1),
  [TYPE.stream2]: (input) => readStream(input, 2),
  [TYPE.stream3]: (input) => readStream(input, 3),
  *[TYPE.module](input) {
    yield { type: 'unsupported', what: `a value of the module type ${yield* skipModule(input)}` };
  },
};

const REDIS_PARSERS: Readonly<Record<number, ValueParser>> = {
  // Both hashes begin with the earliest expiry of their fields.
  *[TYPE.hashWithExpiry](input) {
    const earliest = Number(yield* input.whole(() => input.signed(8)));
    yield* counted(input, () => {
      const offset = Number(input.number());
      return offset === 0 ? readField(input) : withExpiry(readField(input), earliest + offset - 1);
    });
  },
  *[TYPE.hashListpackWithExpiry](input) {
    yield* input.whole(() => input.raw(8));
    yield* packed(readListpack, expiringHashItem)(input);
  },
  [TYPE.stream4]: (input) => readStream(input, 4),
  [TYPE.stream5]: (input) => readStream(input, 5),
};

const VALKEY_PARSERS: Readonly<Record<number, ValueParser>> = {
  [TYPE.valkeyHashWithExpiry]: (input) => counted(input, () => withExpiry(readField(input), input.signed(8), -1)),
};

/** The parser for the first byte of a value. An empty collection gives no item. Repeated members are not noticed. */
export function parserOf(type: number, version: number): ValueParser {
  const own = version >= VALKEY_VERSION ? VALKEY_PARSERS : REDIS_PARSERS;
  const parser = COMMON_PARSERS[type] ?? own[type];
  if (parser === undefined) throw new RdbError(`the type ${type} is not known`, true);
  return parser;
}

function plain(itemOf: ItemOf): ValueParser {
  return (input) => counted(input, () => itemOf(() => input.string()));
}

/** The elements are in a container, which is stored as one string. */
function packed(open: (bytes: Buffer) => Iterator<Element>, itemOf: ItemOf): ValueParser {
  return function* (input) {
    const elements = new Elements(open(yield* input.whole(() => input.string())));
    while (elements.hasMore) yield itemOf(() => elements.bytes());
  };
}

function* readListNode(input: RdbInput): Parser<Found> {
  const kind = yield* input.whole(() => input.length());
  check(kind === PLAIN_NODE || kind === PACKED_NODE, 'a list is damaged');
  if (kind === PACKED_NODE) yield* listListpack(input);
  else yield yield* input.whole(() => listItem(() => input.string()));
}

function readField(input: RdbInput): FieldItem {
  return hashItem(() => input.string());
}

/**
 * `none` is the number with which the encoding marks a field that does not expire. Valkey allows later times than
 * Redis.
 */
function withExpiry(field: FieldItem, lastMs: number | bigint | undefined, none?: number): FieldItem {
  check(lastMs !== undefined && (lastMs >= 0 || lastMs === none), 'the expiry of a field is damaged');
  return lastMs === none ? field : { ...field, lastMs: Math.min(Number(lastMs), FIELD_LAST_MS_MAX) };
}

function scored(name: Uint8Array, score: number): Item {
  check(!Number.isNaN(score), 'a score is not a number');
  return { type: 'zset', name, score };
}

function readTextScore(input: RdbInput): number {
  const length = input.u8();
  return SPECIAL_SCORES[length] ?? parseScore(input.raw(length));
}

function parseScore(bytes: Uint8Array): number {
  if (bytes.length === 0 || bytes.length > SCORE_BYTES_MAX) return NaN;
  return Number(String.fromCharCode(...bytes).replace('inf', 'Infinity'));
}

/** An intset: width u32 | count u32 | ascending integers */
function* readIntset(bytes: Buffer): Generator<Element> {
  const input = new RdbInput(bytes);
  const width = input.unsigned(4);
  const count = input.unsigned(4);
  check([2, 4, 8].includes(width) && bytes.length === input.at + width * count, 'an intset is damaged');
  while (!input.isAtEnd) yield input.signed(width);
}

/**
 * Before Redis 7: total bytes u32 | offset of the last u32 | count u16 | for each: length of the one before, encoding,
 * data | 0xff
 */
function* readZiplist(bytes: Buffer): Generator<Element> {
  const input = new RdbInput(bytes);
  check(input.unsigned(4) === bytes.length && input.unsigned(4) < bytes.length, ZIPLIST_DAMAGED);
  const declared = input.unsigned(2);
  let count = 0;
  let before = 0;
  for (let first = input.u8(); first !== END; first = input.u8(), count++) {
    const start = input.at - 1;
    check(lengthFrom(input, first) === before, ZIPLIST_DAMAGED);
    yield readZiplistElement(input);
    before = input.at - start;
  }
  check(input.isAtEnd && (declared === count || declared === COUNT_UNKNOWN), ZIPLIST_DAMAGED);
}

function readZiplistElement(input: RdbInput): Element {
  // Strings have the lengths of RDB.
  if ((input.bytes[input.at] ?? 0) <= 0x80) return input.raw(input.length());
  const encoding = input.u8();
  const width = ZIPLIST_WIDTHS[encoding];
  if (width !== undefined) return input.signed(width);
  check(encoding >= ZIPLIST_ZERO && encoding !== END, ZIPLIST_DAMAGED);
  return encoding - ZIPLIST_ZERO;
}

/** Before Redis 2.6: count u8 | for each: length, field, length, unused bytes u8, value, unused bytes | 0xff */
function* readZipmap(bytes: Buffer): Generator<Element> {
  const input = new RdbInput(bytes);
  const declared = input.u8();
  let count = 0;
  for (let first = input.u8(); first !== END; first = input.u8(), count++) {
    yield input.raw(lengthFrom(input, first));
    const length = lengthFrom(input, input.u8());
    const unused = input.u8();
    yield input.raw(length);
    input.raw(unused);
  }
  check(input.isAtEnd && (declared === count || declared === LONG_LENGTH), 'a zipmap is damaged');
}

function lengthFrom(input: RdbInput, first: number): number {
  return first === LONG_LENGTH ? input.unsigned(4) : first;
}
