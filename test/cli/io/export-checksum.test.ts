import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { checkExport, commitExport } from '../../../src/cli/io/export-checksum.js';
import { openSource } from '../../../src/cli/io/source.js';
import { OutputFile } from '../../../src/env/output-file.js';
import { canonicalLines } from '../../../src/tools/json-lines/canonical-lines.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { hasLinux, hasPosix } from '../../support/requires.js';

const directory = suiteDirectory();
const LINES = ['{"key":"a","value":"é"}', '{"key":"b","value_base64":"//4=","expires_at":1766031554000}'];
const TEXT = `${LINES.join('\n')}\n`;

async function exportTo(name: string, lines = LINES, rows = lines.length): Promise<string> {
  const path = join(directory, name);
  const file = await OutputFile.create(path);
  for (const line of lines) await file.line(line);
  await commitExport(file, path, rows).finally(() => file.dispose());
  return path;
}

async function check(path: string, content?: string | Buffer): Promise<void> {
  if (content !== undefined) writeFileSync(path, content);
  const source = await openSource('import', path, new AbortController().signal);
  await checkExport(source, canonicalLines, true).finally(source.close);
}

it('has the released format', async () => {
  expect(readFileSync(`${await exportTo('format')}.checksum`, 'utf8')).toBe(
    '{"format":1,"rows":2,"sha256":"e667aa59c3352814bbc011162ff58ce4b17453052c52849a60301aad0f23cb9c"}\n',
  );
});

it('accepts the rows of an export however both files were saved', async () => {
  const path = await exportTo('saved');
  await check(path);
  const pretty = JSON.stringify(JSON.parse(readFileSync(`${path}.checksum`, 'utf8')), null, 2);
  writeFileSync(`${path}.checksum`, Buffer.from(`\uFEFF${pretty}`, 'utf16le'));
  await check(path, `\uFEFF${TEXT.replaceAll('\n', '\r\n\r\n')}`);
  await check(path, Buffer.from(`\uFEFF${TEXT.trim()}`, 'utf16le'));
  await check(path, TEXT.replace(LINES[0]!, '{ "value": "\\u00e9", "key": "a" }'));
  // The re-saved checksum is still enforced, so the files above were accepted because they match it.
  await expect(check(path, TEXT.replace('é', 'e'))).rejects.toThrow('its rows differ');
});

it('refuses a file that was cut off or changed, and a checksum that it cannot read', async () => {
  const path = await exportTo('damaged');
  await expect(check(path, `${LINES[0]}\n`)).rejects.toThrow('it has 1 row, but the export had 2');
  await expect(check(path, TEXT.slice(0, -9))).rejects.toThrow('it has 1 row');
  await expect(check(path, '')).rejects.toThrow('it has 0 rows');
  await expect(check(path, TEXT.replace('é', 'e'))).rejects.toThrow('its rows differ');
  writeFileSync(`${path}.checksum`, '');
  await expect(check(path, TEXT)).rejects.toThrow('it is not the checksum of an export');
  rmSync(`${path}.checksum`);
  await check(path, '');
});

it.runIf(hasPosix('open files without a path'))(
  'imports a file without a path, and one beside the checksum of another program',
  async () => {
    const path = await exportTo('foreign');
    await expect(check(path, `${LINES[0]}\n`)).rejects.toThrow('it has 1 row');
    writeFileSync(`${path}.checksum`, `${'9f'.repeat(32)}  foreign\n`);
    await check(path, `${LINES[0]}\n`);
    const source = await openSource('import', path, new AbortController().signal);
    for (const name of [path, `${path}.checksum`]) rmSync(name);
    onTestFinished(source.close);
    await checkExport(source, canonicalLines, true);
    expect(await textOf(source.chunks)).toBe(`${LINES[0]}\n`);
  },
);

it.runIf(hasLinux('/dev/fd'))('exports into a pipe without a path', async () => {
  const fifo = join(directory, 'fifo');
  execFileSync('mkfifo', [fifo]);
  const pipe = await open(fifo, 'r+');
  rmSync(fifo);
  symlinkSync(`/dev/fd/${pipe.fd}`, join(directory, 'stdout'));
  await exportTo('stdout');
  const { buffer, bytesRead } = await pipe.read().finally(() => pipe.close());
  expect(buffer.toString('utf8', 0, bytesRead)).toBe(TEXT);
});

it.runIf(hasPosix('symbolic links'))('never leaves the checksum of an earlier export', async () => {
  const path = await exportTo('again');
  symlinkSync(path, join(directory, 'link'));
  const link = await exportTo('link', LINES.slice(1));
  await check(path);
  await expect(check(link, TEXT)).rejects.toThrow('the export had 1');
  // A count that JSON cannot hold makes the export fail between its two files.
  await expect(exportTo('again', LINES, 1n as unknown as number)).rejects.toThrow();
  expect(existsSync(`${path}.checksum`)).toBe(false);
});
