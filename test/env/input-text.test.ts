/** decodeText and textChunks: one text in every form that it is saved in. */

import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { decodeText, textChunks } from '../../src/env/input-text.js';

const LINES = ['{"a":1}', 'é 日本 😀', '', '\t x=y '];
const LINE_ENDS = { LF: '\n', CRLF: '\r\n', CR: '\r' };

const utf16be = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16();
const ENCODINGS: Readonly<Record<string, (text: string) => Uint8Array>> = {
  'UTF-8': (text) => Buffer.from(text),
  'UTF-8 with a mark': (text) => Buffer.from(`\uFEFF${text}`),
  'UTF-16 little-endian': (text) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
  'UTF-16 big-endian': (text) => utf16be(`\uFEFF${text}`),
};

async function* inChunks(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array, void, void> {
  for (let at = 0; at < bytes.length; at += size) {
    await Promise.resolve();
    yield bytes.subarray(at, at + size);
  }
}

async function readChunks(bytes: Uint8Array, size: number): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of textChunks(inChunks(bytes, size), 'x.txt')) {
    chunks.push(Uint8Array.from(chunk));
  }
  return Buffer.concat(chunks);
}

describe.each(Object.entries(ENCODINGS))('%s', (_name, encode) => {
  it.each(Object.entries(LINE_ENDS))('with %s is read as it was meant', async (_end, end) => {
    const bytes = encode(LINES.join(end) + end);
    const expected = `${LINES.join('\n')}\n`;
    expect(decodeText(bytes, 'x.txt')).toBe(expected);
    for (const size of [1, 2, 3, 7, 1000]) {
      const text = (await readChunks(bytes, size)).toString().replace(/^\uFEFF/, '');
      expect(text.replaceAll('\r\n', '\n'), `chunks of ${size}`).toBe(expected);
    }
  });
});

describe('textChunks', () => {
  it('leaves UTF-8 byte for byte in its place, but for a CR alone', async () => {
    const text = '\uFEFFa\r\nb\rc\r\r\nd\r';
    const changed = '\uFEFFa\r\nb\nc\n\r\nd\n';
    for (const size of [1, 2, 5, 100]) {
      expect(String(await readChunks(Buffer.from(text), size))).toBe(changed);
    }
    expect(await readChunks(Buffer.from([0xff, 0x0a, 0xc3]), 2)).toEqual(Buffer.from([0xff, 0x0a, 0xc3]));
  });

  it('does not write into the memory of its source', async () => {
    const bytes = Buffer.from('a\rb\n');
    await readChunks(bytes, 100);
    expect(String(bytes)).toBe('a\rb\n');
  });
});

describe('input that is not text', () => {
  it.each([
    ['compressed with gzip', gzipSync('{"key":"a","value":"b"}\n'), /compressed with gzip/],
    ['half a character of UTF-16', Buffer.from([0xff, 0xfe, 0x61, 0, 0x62]), /not (valid )?UTF-16LE/i],
    ['UTF-16LE without a mark', Buffer.from('a=b\n', 'utf16le'), /UTF-16 without a byte order mark/],
    ['UTF-16BE without a mark', utf16be('a=b\n'), /UTF-16 without a byte order mark/],
    ['UTF-32', Buffer.from('fffe000061000000', 'hex'), /UTF-32/],
  ])('is refused by its name: %s', async (_what, bytes, message) => {
    const error = { code: 'NOKV_INVALID', message: expect.stringMatching(message) as unknown };
    expect(() => decodeText(bytes, 'x.txt')).toThrow(expect.objectContaining(error));
    for (const size of [1, 100]) {
      await expect(readChunks(bytes, size)).rejects.toMatchObject(error);
    }
  });

  it('is refused at the first byte of another code page', () => {
    expect(() => decodeText(Buffer.from('a\r\ncaf\xe9\r', 'latin1'), 'x.txt')).toThrow('not UTF-8 (line 2, column 4)');
  });
});
