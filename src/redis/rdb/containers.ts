/** Reads the other containers of RDB: intsets, ziplists (before Redis 7) and zipmaps (before 2.6). All throw RdbError. */
import { check } from './format.js';
import { COUNT_UNKNOWN, type Element, END } from './listpack.js';
import { RdbInput } from './rdb-input.js';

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

/** width u32 | count u32 | ascending integers */
export function* readIntset(bytes: Buffer): Generator<Element> {
  const input = new RdbInput(bytes);
  const width = input.unsigned(4);
  const count = input.unsigned(4);
  check(
    [2, 4, 8].includes(width) && bytes.length === input.at + width * count,
    'an intset is damaged',
  );
  while (!input.isAtEnd) yield input.signed(width);
}

/** total bytes u32 | offset of the last u32 | count u16 | for each: length of the one before, encoding, data | 0xff */
export function* readZiplist(bytes: Buffer): Generator<Element> {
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

/** count u8 | for each: length, field, length, unused bytes u8, value, unused bytes | 0xff */
export function* readZipmap(bytes: Buffer): Generator<Element> {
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
