/** The rules of row filters, as docs/guides/filters.md states them. */

import { expect, it } from 'vitest';
import { CONDITIONS_MAX, FILTER_LENGTH_MAX, rowFilter } from '../../../src/tools/filter/row-filter.js';
import { viewFilter } from '../../../src/tools/filter/view-filter.js';

const ROW = {
  cents: -5,
  zip: '10115',
  title: 'A Crash in ΟΔΟΣ (a.*b)',
  big: 9007199254740993n,
  double: 12345678901234567000,
  nan: NaN,
  paid: false,
  email: null,
  created: new Date('2026-01-01T10:00:00Z'),
  iso: '2026-01-01T10:00:00.000Z',
  address: { city: 'New York' },
  'a.b': { 'first name': 'Ada' },
  tags: ['gift', ['nested']],
  none: [],
  items: [{ price: 1 }, { price: 200 }, {}],
  roles: new Set(['admin']),
  map: new Map([['k', { n: 1 }]]),
  hash: Buffer.from('ab'),
  url: 'x?a=1',
};

const holds = (condition: string, value: unknown = ROW): unknown => rowFilter([condition])?.('key', value);
const finds = (text: string, value: unknown = ROW): unknown => rowFilter([], text)?.('Key:1', value);

it.each([
  ...['cents<0', ' cents <= -5 ', 'cents>=-5.0', 'cents=-5', 'cents!="-5"', 'cents={"$bigint":"-5"}'],
  ...['zip="10115"', 'zip!=10115', 'zip>"1"', 'zip~011', 'title~crash', 'title~οδοσ', 'title~(a.*b)'],
  ...['big=9007199254740993', 'big>9007199254740992', 'big>0.5', 'double=12345678901234567000'],
  ...['nan={"$number":"NaN"}', 'paid=false', 'paid!=null', 'email=null', 'absent=null', 'absent!=1'],
  ...['created>=2026-01-01', 'created<2026-01-02', 'created=2026-01-01T11:00+01:00', 'created~2026-01'],
  ...['created>{"$date":"2026-01-01"}', 'iso>=2026-01-01', 'iso<2026-01-02'],
  ...['address.city="New York"', 'address.city=New York', 'address~york', '"a.b".first name=Ada'],
  ...['tags=gift', 'tags=nested', 'tags.0=gift', 'tags!=other', 'none.0=null', 'none!=null'],
  ...['items.price>100', 'items.1.price=200', 'items.price=null', 'roles=admin', 'map.k.n=1'],
  ...['hash=ab', 'hash={"$bytes":"YWI="}', 'hash~B', 'url="x?a=1"', 'url~"a=1"', '.~york'],
  ...['constructor=null', '__proto__=null', 'zip.length=null', 'tags.length=null', 'hash.0=null'],
])('%s holds', (condition) => {
  expect(holds(condition)).toBe(true);
});

it.each([
  ...['cents>0', 'cents<-5', 'cents="-5"', 'cents!=-5', 'zip=10115', 'zip>1', 'title=a crash'],
  ...['title~A.*Crash', 'big=9007199254740992', 'nan<0', 'nan>=0', 'paid=0', 'paid=null', 'email<1'],
  ...['absent<1', 'absent~a', 'absent!=null', 'created=2026-01-01', 'created>0', 'created>"2026-01-01"'],
  ...['address=null', 'address~city', 'a.b.first name=Ada', 'tags!=gift', 'tags.1=gift', 'none=null'],
  ...['items.0.price>100', 'constructor.name=Object'],
])('%s does not hold', (condition) => {
  expect(holds(condition)).toBe(false);
});

it.each([
  ['cents', 'no comparison'],
  ['', 'name of a field is missing'],
  ['a..b=1', 'name of a field is missing'],
  ['items[0]=1', 'contains ['],
  ['a=', 'no value'],
  ['a==1', 'more than one comparison'],
  ['a<>1', 'more than one comparison'],
  ['a=1 or b=2', 'more than one comparison'],
  ["a='x'", 'single quotes'],
  ['a="x', 'not valid JSON'],
  ['a=[1]', 'an array or an object'],
  ['a<null', 'no order'],
  ['a<.5', 'a number or text'],
  ['a>2026-02-30', 'neither a day nor a time'],
  ['a>2026-01-01T12:00', 'neither a day nor a time'],
  ['a={"$date":1}', 'must be a time'],
  [`a=${'x'.repeat(FILTER_LENGTH_MAX)}`, 'too large'],
])('refuses condition %#', (condition, reason) => {
  expect(() => rowFilter([condition])).toThrow(reason);
  expect(() => rowFilter([condition])).toThrow(expect.objectContaining({ code: 'NOKV_INVALID' }));
});

it('combines the conditions and the text by AND, up to a limit', () => {
  expect(rowFilter([], '')).toBeUndefined();
  expect(rowFilter(['cents<0', 'paid=false'], 'york')?.('', ROW)).toBe(true);
  expect(rowFilter(['cents<0', 'paid=true'], 'york')?.('', ROW)).toBe(false);
  expect(rowFilter(['cents<0'], 'paris')?.('', ROW)).toBe(false);
  expect(() => rowFilter(Array<string>(CONDITIONS_MAX + 1).fill('a=1'))).toThrow('too large');
});

it('finds text in the key and in values of any type, but not in names', () => {
  for (const text of ['kEY:', 'NESTED', 'admin', '740993', '-5', 'nan', '01T10', '(a.*b)']) {
    expect(finds(text), text).toBe(true);
  }
  for (const text of ['cents', 'false', 'null', '.*y', '[a-z]', '\\']) expect(finds(text), text).toBe(false);
});

it('finds text across the windows of a large value', () => {
  const value = Buffer.alloc(3 << 20);
  value.write('Größe', (1 << 20) - 3);
  expect(finds('größe', value)).toBe(true);
});

it('gives a value that is not an object no fields', () => {
  expect([holds('.>4', 5), holds('.=a', 'a'), holds('.=null', null)]).toEqual([true, true, true]);
  for (const value of [5, 'a', null, undefined, Buffer.from('a')]) expect(holds('length>0', value)).toBe(false);
  expect(holds('__proto__.a=1', JSON.parse('{"__proto__":{"a":1}}'))).toBe(true);
});

it('ends on cyclic and very deep rows', () => {
  const list: unknown[] = [];
  const cyclic = { list, again: list };
  list.push(list, cyclic, cyclic);
  expect([finds('x', cyclic), holds(`${'list.'.repeat(5)}a=1`, cyclic)]).toEqual([false, false]);
  expect(holds(`${'list.'.repeat(500)}a=1`, cyclic)).toBe(false);
  let deep: unknown = 'x';
  for (let i = 0; i < 100_000; i++) deep = [deep];
  expect([finds('x', { deep }), holds('deep=x', { deep })]).toEqual([true, true]);
});

it.each([
  ['.=2026-01-31T12:00:00Z', '2026-01-31T12:00:00.000Z', true],
  ['.=2026-01-31 14:00+02:00', '2026-01-31T12:00:00.000Z', true],
  ['.={"$date":"2026-01-31T12:00:00Z"}', '2026-01-31T12:00:00.000Z', true],
  ['.=2026-01-31T12:00:00Z', '2026-01-31 13:00:00+01', true],
  ['.=2026-01-31T12:00:00Z', '2026-01-31T17:30:00.000000+0530', true],
  ['.>2026-01-31T12:00:00Z', '2026-01-31T12:00:00.000001Z', true],
  ['.<2026-01-31T12:00:00Z', '2026-01-31T13:00:00+02:00', true],
  ['.!=2026-01-31T12:00:00Z', '2026-01-31T12:00:00.000Z', false],
  // A day, quoted text, a field without a zone and an impossible time are compared as text.
  ['.>=2026-01-31', '2026-01-31T00:30:00+02:00', true],
  ['.=2026-01-31', '2026-01-31T00:00:00.000Z', false],
  ['.=2026-01-31', '2026-01-31', true],
  ['.="2026-01-31T12:00:00Z"', '2026-01-31T12:00:00.000Z', false],
  ['.<2026-01-31T12:00:00+02:00', '2026-01-31T11:00:00', true],
  ['.<2026-03-01T00:00:00Z', '2026-02-30T12:00:00Z', true],
])('%s for the text %s is %s', (condition, value, expected) => {
  expect(holds(condition, value)).toBe(expected);
});

it('compares a number with text that spells a number, but only in Redis keys', () => {
  const values = ['9', '30', '100', '18.0', '-2e1', '030', ' 30', '', 'old', '9007199254740993'];
  const found = (condition: string, flags: object = { redis: true }): string[] =>
    values.filter((age) => viewFilter({ ...flags, where: [condition] })?.('key', new Map([['age', age]])));
  expect(found('age>18')).toEqual(['30', '100', '9007199254740993']);
  expect(found('age<=18', { 'redis-db': 1 })).toEqual(['9', '18.0', '-2e1']);
  expect(found('age=18')).toEqual(['18.0']);
  expect(found('age!=18')).toHaveLength(values.length - 1);
  expect([found('age=9007199254740993'), found('age=9007199254740992')]).toEqual([['9007199254740993'], []]);
  expect([found('age=030'), found('age="18"')]).toEqual([['030'], []]);
  expect(found('age>18', { 'value-encoding': 'json' })).toEqual([]);
  const large = viewFilter({ redis: true, where: ['.>18'] });
  expect([Buffer.from('100'), Buffer.from('9'), ['a', '19']].map((value) => large?.('key', value))).toEqual([
    true,
    false,
    true,
  ]);
});

it.each([NaN, Infinity, -Infinity])('finds %d as JavaScript writes it, and still finds that text', (number) => {
  const values = [number, String(number), 1, '1', null];
  for (const hasNumbersAsText of [false, true]) {
    const found = (condition: string) =>
      values.filter((x) => rowFilter([condition], '', { hasNumbersAsText })!('', { x }));
    expect(found(`x=${number}`)).toEqual([number, String(number)]);
    expect(found(`x!=${number}`)).toEqual([1, '1', null]);
    expect(found(`x="${number}"`)).toEqual([String(number)]);
  }
});

it('finds a date outside the years 0 to 9999 as the data browser shows it', () => {
  const values = [new Date(8.64e15), new Date(-1e14), new Date(0), '+123456-78-90'];
  const found = (condition: string) => values.filter((x) => rowFilter([condition])!('', { x }));
  expect(found('x=+275760-09-13 00:00:00Z')).toEqual([values[0]]);
  expect(found('x=-001199-02-15T14:13:20.000Z')).toEqual([values[1]]);
  expect(found('x=+123456-78-90')).toEqual([values[3]]);
});

it.each<[string, unknown[], boolean]>([
  ['zip=10115', [{ zip: '10115' }, { zip: null }, {}], true],
  ['zip!=10115', [{ zip: '10115' }], true],
  ['zip=10115', [{ zip: '10115' }, { zip: 1n }], false],
  ['zip=10115', [{ zip: null }, {}], false],
  ['zip=null', [{ zip: '10115' }], false],
  ['zip~101', [{ zip: 10115 }], false],
  ['paid="true"', [ROW], true],
  ['paid=true', [ROW], false],
  ['created>"2026"', [ROW], true],
  ['iso>2027-01-01', [ROW], false],
  ['address=Paris', [ROW], true],
  ['items.price="1"', [ROW], true],
  ['hash=x', [ROW], false],
])('tells whether the field of %s never has the type of its value (%#)', (condition, rows, isMismatched) => {
  const filter = rowFilter(['absent=1', condition]);
  for (const row of rows) filter?.('key', row);
  expect(filter?.mismatch?.() !== undefined).toBe(isMismatched);
});
