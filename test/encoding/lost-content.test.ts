/** Tests which values count as lost under each encoding. */

import { Readable } from 'node:stream';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { coderOf } from '../../src/encoding/encoding.js';
import { lostContent } from '../../src/encoding/lost-content.js';

class Money {
  readonly #cents = 5;
  get cents(): number {
    return this.#cents;
  }
}
class Point {
  readonly x = 1;
  get twice(): number {
    return 2 * this.x;
  }
}
class Settings {
  declare readonly theme?: string;
  isDark(): boolean {
    return this.theme === 'dark';
  }
}
const file = new File(['hello'], 'a.txt');
const itself = {
  a: 1,
  toJSON(): object {
    return this;
  },
};

type Example = [name: string, value: unknown, losing: string, path?: unknown[]];

it.each<Example>([
  ['a File', file, 'json msgpack'],
  ['a File with a field', Object.assign(new File([], 'a'), { path: 'a' }), 'json msgpack'],
  ['a Blob', new Blob(['a']), 'json msgpack'],
  ['a stream', Readable.from([]), 'json'],
  ['headers', new Headers({ a: 'b' }), 'json msgpack'],
  ['search parameters', new URLSearchParams('a=b'), 'json msgpack'],
  ['private fields', new Money(), 'json msgpack'],
  ['a Set', new Set([1]), 'json'],
  ['a Map of another realm', runInNewContext('new Map([[1, 2]])'), 'json'],
  ['a RegExp', /a/, 'json'],
  ['an error', new Error('a'), 'json'],
  ['the code of an error', Object.assign(new Error(), { code: 'E1' }), ''],
  ['an AggregateError', new AggregateError([new Error('a')]), 'json', ['errors']],
  ['an ArrayBuffer', new ArrayBuffer(1), 'json'],
  ['a DataView', new DataView(new ArrayBuffer(1)), 'json'],
  ['a promise', Promise.resolve(), 'json'],
  ['Infinity', Infinity, 'json'],
  ['a boxed NaN', Object(NaN), 'json'],
  ['an invalid date', new Date(NaN), 'json'],
  ['a symbol', Symbol('a'), 'json'],
  ['a Set from toJSON', { toJSON: () => ({ a: new Set([1]) }) }, 'json', ['a']],
  ['a File in an instance', Object.assign(new Point(), { file }), 'json msgpack', ['file']],
  ['a date', new Date(0), ''],
  ['a URL', new URL('https://example.com'), ''],
  ['bytes', [Buffer.from('a'), new Uint8Array(1), new Float64Array(0)], ''],
  ['empty containers', [new Set(), new Map(), {}, [], Object.create(null)], ''],
  ['objects of another realm', runInNewContext('[{}, [], { a: new Date(0) }]'), ''],
  ['instances', [new Point(), new Settings(), Object(1), Object('a')], ''],
  ['what JSON omits', { a: undefined, b: [undefined], c: () => 1 }, ''],
  ['a toJSON that returns its object', itself, ''],
])('%s', (_, value, losing, path = []) => {
  const row = { list: [0, value] };
  for (const encoding of ['json', 'msgpack'] as const) {
    try {
      coderOf(encoding, 'valueEncoding').encode(row);
    } catch {
      // MessagePack refuses some of these values by itself.
      expect([encoding, losing.includes(encoding)]).toEqual(['msgpack', false]);
      continue;
    }
    const expected = losing.includes(encoding) ? ['list', 1, ...path] : undefined;
    expect(lostContent(row, encoding === 'json')?.path, encoding).toEqual(expected);
  }
});

it('looks into the containers that MessagePack stores', () => {
  const row = new Map([['a', new Set([1, { cause: file }])]]);
  expect(lostContent(row, false)).toMatchObject({
    path: ['a', 1, 'cause'],
    what: 'the content of this File',
  });
  expect(lostContent(new Map([[new Money(), 1]]), false)?.what).toBe('the content of this Money');
});

it('passes the key to toJSON, as JSON.stringify does', () => {
  const keyed = { toJSON: (key: string) => (['a', '0'].includes(key) ? key : file) };
  expect(lostContent({ a: keyed, list: [keyed] }, true)).toBeUndefined();
  expect(lostContent({ a: keyed, b: keyed }, true)?.path).toEqual(['b']);
});

it('searches a value of any depth', () => {
  let value: unknown = file;
  for (let depth = 0; depth < 50_000; depth++) value = [value];
  expect(lostContent(value, true)?.path).toHaveLength(50_000);
});
