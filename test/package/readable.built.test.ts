/** What an uncaught error and a debugger show of the code that Node runs. */

import { readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload, type SourceMapping } from 'node:module';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ROOT, runNode } from '../commands/support/spawn.js';

describe('an uncaught error', () => {
  /** Returns the line of code that Node prints above the stack trace. */
  function printedLine(...flags: string[]): string {
    const script = `require('./entry/index.cjs').open('package.json/data')`;
    const { status, stderr } = runNode([...flags, '--eval', script], {}, { cwd: ROOT });
    const errno = process.platform === 'win32' ? 'ENOENT' : 'ENOTDIR';
    expect([status, stderr]).toEqual([1, expect.stringContaining(errno)]);
    return stderr.split(/\r?\n/)[1] ?? '';
  }

  it('shows a formatted line with --enable-source-maps', () => {
    expect(printedLine('--enable-source-maps')).toMatch(
      /^ +if \(errno .* return new IoError\(\{ op, .*\{ cause: thrown \}\);$/,
    );
  });

  it('shows a short line with the real names of variables without that flag', () => {
    const line = printedLine();
    expect(line).toMatch(/\b(errno|thrown)\b/);
    expect(line.length).toBeLessThan(200);
  });
});

it.each(['worker', 'owner'])('maps the code of the %s thread to its source', (thread) => {
  const path = join(ROOT, `dist/env/${thread}-entry.js`);
  const lines = readFileSync(path, 'utf8').split('\n');
  expect(lines.at(-2)).toBe(`//# sourceMappingURL=${thread}-entry.js.map`);
  expect(Math.max(...lines.map(({ length }) => length))).toBeLessThan(1000);
  const payload = JSON.parse(readFileSync(`${path}.map`, 'utf8')) as SourceMapPayload;
  const code = 'function toIoError(';
  const line = lines.findIndex((text) => text.includes(code));
  const { originalSource, originalLine } = new SourceMap(payload).findEntry(
    line,
    lines[line]!.indexOf(code),
  ) as SourceMapping;
  const source = payload.sourcesContent[payload.sources.indexOf(originalSource)];
  expect(source?.split('\n')[originalLine]).toContain(`export ${code}`);
});
