/** encodeRow and parseRow. */

import { describe, expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { jsonRowPieces } from '../../../src/cli/format/row-json.js';
import { encodeRow, parseRow, TRAILER } from '../../../src/tools/json-lines/row-line.js';
import { seeds } from '../../support/depth.js';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

describe('encodeRow', () => {
  it.each([
    ['text', bytes('user:42'), bytes('Ada'), '{"key":"user:42","value":"Ada"}'],
    ['an empty value', bytes('k'), bytes(''), '{"key":"k","value":""}'],
    ['what JSON must escape', bytes('a"b\\c'), bytes('\n\t\0/'), String.raw`{"key":"a\"b\\c","value":"\n\t\u0000/"}`],
    ['other letters as they are', bytes('é'), bytes('日本😀'), '{"key":"é","value":"日本😀"}'],
    [
      'bytes that are no UTF-8 as base64, each field by itself',
      Uint8Array.of(0, 255),
      bytes('x'),
      '{"key_base64":"AP8=","value":"x"}',
    ],
    ['a byte order mark', bytes('\uFEFFk'), bytes('v'), '{"key":"\uFEFFk","value":"v"}'],
  ])('writes %s', (_what, key, value, line) => {
    expect(encodeRow({ key, value })).toBe(line);
  });

  it('writes the expiry time of a row, and omits it for a row without one', () => {
    const row = { key: bytes('k'), value: bytes('v') };
    expect(encodeRow({ ...row, expiresAt: 0 })).toBe('{"key":"k","value":"v"}');
    expect(encodeRow({ ...row, expiresAt: 1766031554000 })).toBe('{"key":"k","value":"v","expires_at":1766031554000}');
  });

  it('writes a large value as base64 when escapes would make it longer, and never a line that import refuses', () => {
    const key = bytes('k');
    const line = encodeRow({ key, value: new Uint8Array(45 * MIB).fill(1) });
    expect(line.slice(0, 40)).toBe('{"key":"k","value_base64":"AQEBAQEBAQEBA');
    expect(line.length).toBe(60 * MIB + '{"key":"k","value_base64":""}'.length);
    const tooLarge = new Uint8Array(200 * MIB);
    expect(() => encodeRow({ key, value: tooLarge })).toThrow(/its line would be too long/);
  });

  it('writes a large text as text, as it does a small one that is all escapes', () => {
    const key = bytes('k');
    const text = encodeRow({ key, value: Buffer.alloc(41 * MIB, 'line "one"\n\x7f') });
    expect(text.startsWith(String.raw`{"key":"k","value":"line \"one\"`)).toBe(true);
    const small = encodeRow({ key, value: new Uint8Array(1000).fill(1) });
    expect(small.startsWith(String.raw`{"key":"k","value":"\u0001\u0001`)).toBe(true);
  });
});

describe('parseRow', () => {
  it.each(['"key":"a","redis":true', '"key":"","redis":1', '"key":"","redis":false,"redis":true'])(
    'refuses %s',
    (fields) => {
      expect(parseRow(`{${fields},"value":""}`)).toHaveProperty('problem');
    },
  );

  it('round-trips rows and lines with encodeRow', () => {
    for (const seed of seeds(1, 3)) {
      const random = new Prng(seed);
      const some = (lengthMin: number): Uint8Array => {
        const isText = random.u32() % 2 === 0;
        const length = lengthMin + (random.u32() % 20);
        return Uint8Array.from({ length }, () => random.u32() % (isText ? 128 : 256));
      };
      for (let i = 0; i < 300; i++) {
        const row = { key: some(1), value: some(0) };
        const line = encodeRow(row);
        const parsed = parseRow(line);
        if (parsed === TRAILER || 'problem' in parsed) throw new Error(`seed ${seed}: ${line}`);
        const back = { key: Buffer.from(parsed.key), value: Buffer.from(parsed.value) };
        expect(back, `seed ${seed}`).toEqual({
          key: Buffer.from(row.key),
          value: Buffer.from(row.value),
        });
        expect(encodeRow(back), `seed ${seed}`).toBe(line);
      }
    }
  });

  it('accepts spaces, any field order and any escapes', () => {
    const line = String.raw` { "value" : "\u0041" , "key" : "k" } `;
    expect(parseRow(line)).toEqual({ key: 'k', value: 'A', expiresAt: 0 });
  });

  it('accepts the lines of scan --json', () => {
    const row = { key: Buffer.of(0, 255), value: Buffer.from('a'), expiresAt: 1766031554000 };
    const line = [...jsonRowPieces(row, false)].join('');
    expect(line).toBe('{"key_base64":"AP8=","value_utf8":"a","value_base64":"YQ==","expires_at":1766031554000}');
    expect(parseRow(line)).toEqual(row);
  });

  it('accepts the lines that scan --json of 0.10.0 wrote, and uses their base64 fields', () => {
    const both = '"key":"AP8=","value":"YQ==","value_utf8":"a"';
    const line = `{${both},"key_base64":"AP8=","value_base64":"YQ==","expires_at":1766031554000}`;
    expect(parseRow(line)).toEqual({
      key: Buffer.of(0, 255),
      value: Buffer.from('a'),
      expiresAt: 1766031554000,
    });
    // This line is unambiguous, because it has both the text and its bytes.
    expect(parseRow('{"key":"a","key_base64":"YQ==","value":""}')).toMatchObject({
      key: Buffer.from('a'),
    });
  });

  it('accepts an optional expiry time', () => {
    const lineOf = (time: string): string => `{"key":"a","value":"b","expires_at":${time}}`;
    expect(parseRow(lineOf('1766031554000'))).toMatchObject({ expiresAt: 1766031554000 });
    expect(parseRow(lineOf('null'))).toMatchObject({ expiresAt: 0 });
    expect(parseRow(lineOf('0'))).toMatchObject({ expiresAt: 0 });
  });

  it('treats field names, quotes and escapes inside keys and values as data', () => {
    for (const text of ['key', '"key":', '\\"key":"value"\\', '\\', '\u0001"value"', 'value\\\\"']) {
      for (const name of ['key', 'value_base64']) {
        const value = name === 'key' ? text : Buffer.from(text).toString('base64');
        const fields = { [name]: value, [name === 'key' ? 'value' : 'key']: text };
        for (const line of [JSON.stringify(fields), JSON.stringify(fields, null, 1)]) {
          expect(parseRow(line), line).not.toHaveProperty('problem');
        }
      }
    }
  });

  it('recognizes the last line of export --json', () => {
    expect(parseRow('{"end":true,"rows":2}')).toBe(TRAILER);
  });

  it.each([
    ['a code fence', '```json', /^it is not valid JSON \(.*code fence/],
    ['a comment', '# rows', /^it is not valid JSON \(.*comments/],
    ['a comment after a row', '{"key":"a","value":"b"} // first', /^it is not valid JSON \(.*comments/],
    ['NaN', '{"key":"http://a#b","value":{"n":NaN}}', /^it is not valid JSON \(JSON has no NaN/],
    ['no JSON after the word NaN', '{"key":"\\"NaN","value":x}', /^it is not valid JSON \(Unexpected token\)/],
    ['no JSON', '{"key":"a","value":"b"', /^it is not valid JSON \(/],
    ['no object', '["key","value"]', /^it is not a JSON object$/],
    ['null', 'null', /^it is not a JSON object$/],
    ['no key', '{"value":"b"}', /^it has neither "key" nor "key_base64"$/],
    ['two keys', '{"key":"a","key_base64":"Yg==","value":"b"}', /^"key_base64" and "key" hold different/],
    [
      'two values, one as text',
      '{"key":"a","value":"Yg==","value_base64":"Yg==","value_utf8":"c"}',
      /^"value_base64" and "value" hold different bytes$/,
    ],
    [
      'a key that scan printed before it gave the bytes by name',
      '{"key":"YQ==","key_utf8":"a","value":"Yg==","value_utf8":"b"}',
      /^it has "key_utf8" without "key_base64"$/,
    ],
    ['seconds', '{"key":"a","value":"b","expires_at":1766031554}', /^"expires_at" is not a time/],
    ['a date', '{"key":"a","value":"b","expires_at":"2026-12-18"}', /^"expires_at" is not a time/],
    ['two times', '{"expires_at":0,"key":"a","value":"b","expires_at":1766031554000}', /^it has a duplicate field$/],
    ['no value', '{"key":"a"}', /^it has neither "value" nor/],
    ['a number', '{"key":"a","value":1}', /^"value" is not a string$/],
    ['an unknown field', '{"key":"a","valeu":"b"}', /^it has an unknown field "valeu"$/],
    ['an end beside a row', '{"key":"a","value":"b","end":true}', /^it has an unknown field "end"$/],
    ['an end beside a key', '{"end":true,"key_base64":"YQ=="}', /^it has an unknown field "end"$/],
    ['a long key', `{"key":"${'é'.repeat(32_768)}","value":""}`, /^its key has 65536 bytes/],
    ['bad base64', '{"key_base64":"YQ=","value":"b"}', /^"key_base64" is not padded base64/],
    ['base64 of another alphabet', '{"key_base64":"_-8=","value":""}', /^"key_base64" is no/],
    ['a key given twice', '{"key":"a","key":"b","value":"c"}', /^it has a duplicate field$/],
    ['a value given twice', '{"key":"a","value":"b","value":"c"}', /^it has a duplicate field$/],
    ['the same twice', '{"value":"","key":"a","value":""}', /^it has a duplicate field$/],
    ['another type first', '{"key":{"key":[1]},"key":"a","value":""}', /^it has a duplicate field$/],
    ['base64 given twice', '{"key_base64":"YQ==","value":"b","key_base64":"Yg=="}', /^it has a duplicate field$/],
    ['a name spelled differently', String.raw`{"key":"a","value":"b","\u006bey":"c"}`, /^it has a duplicate field$/],
    ['half a pair', String.raw`{"key":"a","value":"\ud83d"}`, /^"value" has half a surrogate/],
  ])('says what is wrong with %s', (_what, line, problem) => {
    expect(parseRow(line)).toEqual({ problem: expect.stringMatching(problem) as unknown });
  });
});
