/** How the commands decode the files that users supply, and how `import` chooses their format. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { readPasswordFile, readSecretFile } from '../../../src/cluster/config/secret-file.js';
import Export from '../../../src/commands/export.js';
import Import from '../../../src/commands/import.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { runInProcess } from '../support/in-process.js';

afterEach(() => void vi.unstubAllEnvs());

/** `bytes` has one character for each byte. */
function fileWith(name: string, bytes: string): string {
  const path = join(temporaryDirectory(), name);
  writeFileSync(path, bytes, 'latin1');
  return path;
}

/** Returns the values that an import stores, or its error. */
async function imported(name: string, bytes: string, ...flags: string[]): Promise<string[] | string> {
  const target = ['--workdir', join(temporaryDirectory(), 'db')];
  const { status, stderr } = await runInProcess(Import, [fileWith(name, bytes), ...flags, ...target]);
  if (status !== 0) return stderr;
  const lines = (await runInProcess(Export, target)).stdout.split('\n').filter(Boolean);
  return lines.map((line) => (JSON.parse(line) as { value: string }).value);
}

it.each([
  ['windows-949', '\x8c\x63\xbe\xe7\xb2\xe1', '똠양꿍'],
  ['windows-1251', '\xd7\xe0\xe9', 'Чай'],
  ['windows-1252', '\x80 \x93\xe9\x94', '€ “é”'],
])('imports %s only with its name', async (charset, bytes, text) => {
  for (const [name, file] of [
    ['f.csv', `key,value\r\na,${bytes}\r\n`],
    ['f.jsonl', `{"key":"a","value":"${bytes}"}\n`],
  ] as const) {
    expect(await imported(name, file, '--charset', charset)).toEqual([text]);
    expect(await imported(name, file)).toContain('--charset windows-1252');
  }
});

it('prefers a byte order mark to --charset, which UTF-16 needs without one', async () => {
  expect(await imported('f.csv', '\xef\xbb\xbfkey,value\na,\xc3\xa9', '--charset', 'windows-1251')).toEqual(['é']);
  const wide = Buffer.from('key,value\na,é', 'utf16le').toString('latin1');
  expect(await imported('f', wide, '--charset', 'utf-16le')).toEqual(['é']);
  expect(await imported('f.csv', wide)).toContain('without a byte order mark');
  expect(await imported('f.csv', wide, '--charset', 'nope')).toContain('there is no charset');
});

it('does not apply the variable for the charset of CSV to JSON Lines', async () => {
  vi.stubEnv('NOKV_CSV_CHARSET', 'windows-1252');
  expect(await imported('f.csv', 'key,value\na,\xe9')).toEqual(['é']);
  expect(await imported('f.jsonl', '{"key":"a","value":"\xc3\xa9"}')).toContain('applies only to CSV');
});

it('takes the format from the extension, whatever the first line is', async () => {
  const [title, row] = ['{"draft"}\nkey,value\na,1\n', '{"key":"a","value":"1"}\n'];
  expect(await imported('f.csv', title, '--header-line', '2')).toEqual(['1']);
  expect(await imported('f.csv', row)).toContain('--format jsonl');
  expect(await imported('f.csv', row, '--format', 'jsonl')).toEqual(['1']);
  expect(await imported('f.jsonl', '# rows\n{"id":1}\n', '--key-column', 'id', '--skip-bad')).toEqual(['{"id":1}']);
  expect(await imported('f.jsonl', 'key,value\na,1\n', '--omit-empty')).toContain('applies only to CSV');
  expect(await imported('f.tsv', 'key\na,b\n')).toEqual(['{"key":"a,b"}']);
});

it('reads quotes as the flags say', async () => {
  const file = 'key\tvalue\na\t"x\nb\t27"\n';
  expect(await imported('f.tsv', file)).toContain('--no-quotes');
  expect(await imported('f', file, '--no-quotes')).toEqual(['"x', '27"']);
  expect(await imported('f.tsv', file, '--quotes')).toEqual(['x\nb\t27']);
});

it('refuses a password or a secret that decoding would change, and keeps the line ends of a secret', () => {
  expect(() => readPasswordFile(fileWith('password', 'p\xe4ss\n'))).toThrow('it is not UTF-8');
  expect(() => readSecretFile(fileWith('secret', 'a\0b\0'))).toThrow('without a byte order mark');
  expect(readSecretFile(fileWith('secret', 'BZh\r\nb\r\n'))).toBe('BZh\r\nb');
});
