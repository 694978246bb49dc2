/** Tests which values count as lost under each encoding. */

import { Readable } from 'node:stream';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { BYTE_ROWS } from '../../../src/library/encoding/call-options.js';
import { coderOf } from '../../../src/library/encoding/encoding.js';
import { checkJsonContent, LostContentError } from '../../../src/library/encoding/lost-content.js';

/** Returns the refusal of the encoder, if it refuses the value. */
function lossOf(value: unknown, encoding: 'json' | 'msgpack', hasSchema = false): LostContentError | undefined {
  try {
    coderOf(encoding, 'valueEncoding').encode(value, hasSchema);
    return undefined;
  } catch (error) {
    if (error instanceof LostContentError) return error;
    throw error;
  }
}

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
class Secret {
  readonly #text = 'a';
  reveal(): string {
    return this.#text;
  }
}
class Settings {
  declare readonly theme?: string;
}
const file = new File(['hello'], 'a.txt');

type Example = [name: string, value: unknown, losing: string, path?: unknown[]];

it.each<Example>([
  ['a File', file, 'json msgpack'],
  ['a File with a field', Object.assign(new File([], 'a'), { path: 'a' }), 'json msgpack'],
  ['a Blob', new Blob(['a']), 'json msgpack'],
  ['a stream', Readable.from([]), 'json msgpack'],
  ['headers', new Headers({ a: 'b' }), 'json msgpack'],
  ['search parameters', new URLSearchParams('a=b'), 'json msgpack'],
  ['private fields', new Money(), 'json msgpack'],
  ['private fields behind a method', new Secret(), 'json msgpack'],
  ['an iterator', new Map([[1, 2]]).values(), 'json msgpack'],
  ['an iterator of an array', [1].values(), 'json msgpack'],
  ['a Set', new Set([1]), 'json'],
  ['a Map of another realm', runInNewContext('new Map([[1, 2]])'), 'json'],
  ['a RegExp', /a/, 'json'],
  ['an error', new Error('a'), 'json'],
  ['the code of an error', Object.assign(new Error(), { code: 'E1' }), ''],
  ['an AggregateError', new AggregateError([new Error('a')]), 'json', ['errors']],
  ['an ArrayBuffer', new ArrayBuffer(1), 'json'],
  ['a DataView', new DataView(new ArrayBuffer(1)), 'json'],
  ['a promise', Promise.resolve(), 'json msgpack'],
  ['a promise with a field', Object.assign(Promise.resolve(), { id: 1 }), 'json msgpack'],
  ['an error with an opaque cause', new Error('a', { cause: new Headers({ a: 'b' }) }), 'json'],
  ['Infinity', Infinity, 'json'],
  ['a boxed NaN', Object(NaN), 'json'],
  ['an invalid date', new Date(NaN), 'json msgpack'],
  ['a symbol', Symbol('a'), 'json msgpack'],
  ['a Set from toJSON', { toJSON: () => ({ a: new Set([1]) }) }, 'json', ['a']],
  ['a File in an instance', Object.assign(new Point(), { file }), 'json msgpack', ['file']],
  ['a date', new Date(0), ''],
  ['a URL', new URL('https://example.com'), ''],
  ['bytes', [Buffer.from('a'), new Uint8Array(1), new Float64Array(0)], ''],
  ['inherited fields', Object.create({ a: 1 }), 'json msgpack'],
  ['an empty Set', new Set(), 'json'],
  ['empty containers', [{}, [], Object.create(null)], ''],
  ['objects of another realm', runInNewContext('[{}, [], { a: new Date(0) }]'), ''],
  ['instances', [new Point(), new Settings(), Object(1), Object('a')], ''],
  ['what JSON omits', { a: undefined, b: [undefined] }, ''],
  ['a function', Date.now, 'json msgpack'],
  ['a function in a field', { a: 1, c: () => 1 }, 'json msgpack', ['c']],
  ['a toJSON that copies itself', { a: 1, toJSON: (): object => ({ a: 1, toJSON: () => 1 }) }, ''],
  ['NaN in a typed array', Float32Array.of(1, NaN), 'json', ['1']],
])('%s', (_, value, losing, path = []) => {
  const row = { list: [0, value] };
  for (const encoding of ['json', 'msgpack'] as const) {
    const expected = losing.includes(encoding) ? ['list', 1, ...path] : undefined;
    expect(lossOf(row, encoding)?.path, encoding).toEqual(expected);
  }
});

it('looks into the containers that MessagePack stores', () => {
  const row = new Map([['a', new Set([1, { cause: file }])]]);
  expect(lossOf(row, 'msgpack')).toMatchObject({
    path: ['a', 1, 'cause'],
    what: 'the content of this File',
  });
  expect(lossOf(new Map([[new Money(), 1]]), 'msgpack')?.what).toBe('the content of this Money');
});

it('passes the key to toJSON, as JSON.stringify does', () => {
  const keyed = { toJSON: (key: string) => (['a', '0'].includes(key) ? key : file) };
  expect(lossOf({ a: keyed, list: [keyed] }, 'json')).toBeUndefined();
  expect(lossOf({ a: keyed, b: keyed }, 'json')?.path).toEqual(['b']);
});

it('searches a value of any depth', () => {
  let value: unknown = file;
  for (let depth = 0; depth < 50_000; depth++) value = [value];
  const path: unknown = expect.objectContaining({ length: 50_000 });
  expect(() => checkJsonContent(value)).toThrow(expect.objectContaining({ path }));
});

it('refuses a thenable under json, and accepts a toJSON that returns its own object', () => {
  const itself = { a: 1, toJSON: (): object => itself };
  expect(lossOf({ user: { id: 1, then: () => undefined } }, 'json')).toMatchObject({ path: ['user'] });
  expect(lossOf({ itself }, 'json')).toBeUndefined();
});

it('refuses an object that returns as a primitive only under msgpack with a schema', () => {
  for (const price of [{ toJSON: () => '19.99' }, { toJSON: () => 19.99 }, new URL('https://example.com')]) {
    expect(lossOf({ price }, 'msgpack', true)?.path).toEqual(['price']);
    expect([lossOf({ price }, 'msgpack'), lossOf({ price }, 'json', true)]).toEqual([undefined, undefined]);
  }
  const error = new Error('a', { cause: new URL('https://example.com') });
  expect(lossOf([new Date(0), Buffer.from('a'), error, { toJSON: () => ({}) }], 'msgpack', true)).toBeUndefined();
});

it('names the field of a bigint under json, and still reports a cycle', () => {
  const format = BYTE_ROWS.with({ valueEncoding: 'json' });
  expect(() => format.valueOf({ a: {}, users: [{ id: 1n }] }, 'k')).toThrow(
    /a bigint in field "users.0.id".*'msgpack'/,
  );
  expect(lossOf(1n, 'json')?.path).toEqual([]);
  expect(lossOf({ id: Object(1n) as object }, 'json')?.path).toEqual(['id']);
  const cycle: unknown[] = [];
  cycle.push(cycle, 1n);
  expect(() => format.valueOf(cycle, 'k')).toThrow('circular');
});

it('names the key and the field', () => {
  const format = BYTE_ROWS.with({ keyEncoding: 'json', valueEncoding: 'json' });
  expect(() => format.valueOf({ users: [{ roles: new Set([1]) }] }, 'k')).toThrow(
    `Cannot use the value of key 'k' as json: the encoding cannot store the content of this Set in field "users.0.roles"`,
  );
  expect(() => format.keyOf([NaN])).toThrow('cannot store the number NaN');
});
