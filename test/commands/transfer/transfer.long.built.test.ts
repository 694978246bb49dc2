/** Runs import, export and compact as a user does, including a kill -9 midway. */

import { spawnSync, type ChildProcess } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  read,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { open } from '../../../src/index.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { hasLinux } from '../../support/requires.js';
import { nokv } from '../support/in-thread.js';
import { NokvProcess } from '../support/nokv-process.js';
import { type Run, nokv as spawnNokv } from '../support/spawn.js';

const base = suiteDirectory();

const path = (name: string): string => join(base, name);
const jsonOf = (run: Run): { data: Record<string, unknown> } =>
  JSON.parse(run.stdout) as { data: Record<string, unknown> };

/** Returns line `i` of an input in key order. A line has a few KiB. */
const lineOf = (i: number): string =>
  `{"key":"row:${String(i).padStart(6, '0')}","value":"${String(i).repeat(300)}"}\n`;

function writeLines(name: string, count: number): { file: string; text: string } {
  const text = Array.from({ length: count }, (_, i) => lineOf(i)).join('');
  writeFileSync(path(name), text);
  return { file: path(name), text };
}

/** True if the process has the file open. Works only on Linux. */
function hasOpen(child: ChildProcess, file: string): boolean {
  const directory = `/proc/${child.pid}/fd`;
  return readdirSync(directory).some((name) => {
    try {
      return readlinkSync(join(directory, name)) === file;
    } catch {
      return false;
    }
  });
}

describe('import and export', () => {
  it('round-trip their input byte for byte, sorted by key', () => {
    const text =
      '{"key_base64":"/wA=","value":"no UTF-8"}\n' +
      '{"key":"b","value":"\\u0000\\"é\\n"}\n' +
      '{"key":"a!","value_base64":"gA=="}\n' +
      '{"key":"a","value":""}\n';
    writeFileSync(path('few.jsonl'), text);
    const imported = nokv(['import', path('few.jsonl'), '--workdir', path('few'), '--quiet']);
    expect(imported).toMatchObject({ status: 0, stderr: '' });
    expect(imported.stdout).toMatch(/^4 rows, \d+ B, /);
    const sorted = text.trimEnd().split('\n').reverse().join('\n');
    expect(nokv(['export', '--workdir', path('few')])).toEqual({
      status: 0,
      stdout: `${sorted}\n`,
      stderr: '',
    });
  });

  it('preserve expiry times, and count the rows that have expired', async () => {
    const db = await open(path('sessions'));
    await db.put('session', 'token', { ttlMs: 3_600_000 });
    await db.put('user', 'Ada');
    await db.close();
    const text = nokv(['export', '-w', path('sessions')]).stdout;
    expect(text).toMatch(/^\{"key":"session","value":"token","expires_at":\d{13}\}\n\{"key":"user","value":"Ada"\}\n$/);
    expect(nokv(['import', '-', '-w', path('moved')], {}, { input: text }).status).toBe(0);
    expect(nokv(['export', '-w', path('moved')]).stdout).toBe(text);
    const old = '{"key":"old","value":"x","expires_at":1700000000000}\n';
    const late = ['import', '-', '-w', path('late')];
    expect(nokv(late, {}, { input: old + text }).stdout).toContain('2 rows, ');
    expect(nokv(late, {}, { input: old + text }).stdout).toMatch(/, 1 expired row left out$/m);
    expect(jsonOf(nokv([...late, '--json'], {}, { input: old })).data).toMatchObject({
      rows: 0,
      expired_rows: 1,
    });
    expect(nokv(['export', '-w', path('late')]).stdout).toBe(text);
    const build = ['sst', 'build', '-', '--out', path('tables')];
    expect(nokv(build, {}, { input: old + text }).stderr).toContain('1 expired row left out');
    const ingest = ['sst', 'ingest', path('tables/table-000001.sst'), '-w', path('ingested')];
    expect(nokv(ingest).status).toBe(0);
    expect(nokv(['export', '-w', path('ingested')]).stdout).toBe(text);
  });

  it('round-trip the output of scan --json, including binary data', () => {
    const text =
      '{"key_base64":"AP8=","value_base64":"/w=="}\n' +
      '{"key":"YQ==","value":"text that looks like base64 or not"}\n' +
      '{"key":"a","value":"1"}\n';
    expect(nokv(['import', '-', '-w', path('scanned')], {}, { input: text }).status).toBe(0);
    const lines = nokv(['scan', '--json', '-w', path('scanned')]).stdout;
    expect(nokv(['import', '-', '-w', path('rescanned')], {}, { input: lines }).status).toBe(0);
    expect(nokv(['export', '-w', path('rescanned')]).stdout).toBe(text);
  });

  it('resume after the last batch following kill -9, any number of times', async () => {
    const { text } = writeLines('killed.jsonl', 6000); // 7 MiB
    const workdir = path('killed');
    // The import is killed while it waits for input, after it has consumed all but a pipe's capacity.
    for (const share of [0.4, 0.8]) {
      const running = new NokvProcess(['import', '-', '--workdir', workdir], {}, { stdio: 'pipe' });
      const part = text.slice(0, Math.floor(share * text.length));
      await new Promise((resolve) => running.child.stdin?.write(part, resolve));
      expect(await running.end('SIGKILL')).toBe('SIGKILL');
    }
    const last = spawnNokv(['import', '-', '--workdir', workdir, '--json'], {}, { input: text });
    expect(last.status).toBe(0);
    const { data } = jsonOf(last);
    expect(data['continued_from']).toMatchObject({ line: expect.any(Number) as unknown });
    expect(data['rows']).toBeLessThan(3000);
    expect(data['total']).toMatchObject({ rows: 6000, lines: 6000, bytes: text.length });
    expect(nokv(['export', '--workdir', workdir]).stdout).toBe(text);
    // After a completed import, the next one begins at the first line.
    const again = jsonOf(nokv(['import', '-', '--workdir', workdir, '--json'], {}, { input: text }));
    expect(again.data).toMatchObject({ rows: 6000, continued_from: null });
  });

  it('shut down cleanly at SIGINT, also if the pipe is silent', async () => {
    const text = lineOf(1) + lineOf(2);
    const args = ['import', '-', '--workdir', path('interrupted')];
    const running = new NokvProcess(args, {}, { stdio: 'pipe' });
    await new Promise((resolve) => running.child.stdin?.write(text, resolve));
    while (!existsSync(path('interrupted/CURRENT'))) await new Promise(setImmediate);
    expect(await running.end('SIGINT')).toBe(130);
    expect(running.stderr).toContain('[NOKV_INTERRUPTED]');
    // The database was closed cleanly, so it is not locked and opens again.
    expect(nokv([...args, '--quiet'], {}, { input: text }).status).toBe(0);
    expect(nokv(['export', '--workdir', path('interrupted')]).stdout).toBe(text);
  });

  it('end at a signal if the reader is stalled', async () => {
    writeLines('stalled.jsonl', 6000);
    expect(nokv(['import', path('stalled.jsonl'), '-w', path('stalled')]).status).toBe(0);
    const running = new NokvProcess(['export', '-w', path('stalled')], {}, { isReaderStalled: true });
    await new Promise((resolve) => running.child.stdout?.once('readable', resolve));
    expect(await running.end('SIGTERM')).toBe(143);
    expect(running.stderr).toContain('[NOKV_INTERRUPTED]');
  });

  it.runIf(hasLinux())('import shuts down cleanly at SIGINT while a named pipe has no writer', async () => {
    spawnSync('mkfifo', [path('none.fifo')]);
    const args = ['import', path('none.fifo'), '-w', path('of a pipe')];
    const running = new NokvProcess(args);
    while (!hasOpen(running.child, path('none.fifo'))) await new Promise(setImmediate);
    expect(await running.end('SIGINT')).toBe(130);
  });

  it('end at the second signal, even in a blocked system call', async () => {
    writeLines('waits.jsonl', 2000);
    expect(nokv(['import', path('waits.jsonl'), '-w', path('waits')]).status).toBe(0);
    spawnSync('mkfifo', [path('full.fifo')]);
    const reader = openSync(path('full.fifo'), 'r+');
    onTestFinished(() => closeSync(reader));
    const args = ['export', '-w', path('waits'), '--out', path('full.fifo')];
    const running = new NokvProcess(args);
    // The first write exceeds the pipe's capacity, so once one byte has arrived, the writer is blocked.
    await new Promise((resolve) => read(reader, Buffer.alloc(1), 0, 1, null, resolve));
    let ended: string | number | null | undefined;
    void running.ended.then((status) => (ended = status));
    while (ended === undefined) {
      running.child.kill('SIGINT');
      await new Promise(setImmediate);
    }
    expect(ended).toBe('SIGINT');
  });

  it('accept a file in any text encoding, and name input that is not such a file', () => {
    const rows = '{"key":"a","value":"é"}\r\n{"key":"b","value":"2"}\r\n';
    writeFileSync(path('utf16.jsonl'), Buffer.from(`\uFEFF${rows}`, 'utf16le'));
    writeFileSync(path('cr.jsonl'), rows.replaceAll('\n', ''));
    for (const name of ['utf16', 'cr']) {
      expect(nokv(['import', path(`${name}.jsonl`), '-w', path(name)]).status).toBe(0);
      expect(nokv(['export', '-w', path(name)]).stdout).toBe(rows.replaceAll('\r', ''));
    }
    const messageOf = (content: string | Buffer): string | undefined => {
      writeFileSync(path('other'), content);
      const { status, stderr } = nokv(['import', path('other'), '-w', path('other db')]);
      expect(status).toBe(2);
      return stderr.split('\n')[0];
    };
    expect(messageOf(gzipSync(rows))).toContain('it is compressed with gzip');
    expect(messageOf(`[${rows.trim().replace('\r\n', ',')}]`)).toContain('it begins an array');
    expect(messageOf(`[\n${rows}]`)).toContain('it begins an array');
    expect(messageOf('{\n"key":"a"\n}')).toContain('its row spans several lines');
  });

  it('create no database in a directory with foreign files, unless told to', () => {
    const project = path('project');
    mkdirSync(join(project, 'src'), { recursive: true });
    writeFileSync(join(project, 'lost+found'), '');
    const { file } = writeLines('for-a-project.jsonl', 1);
    const imported = ['import', file, '-w', project];
    const created = ['put', 'a', '1', '--create', '-w', project];
    for (const args of [imported, created]) {
      const refused = nokv(args);
      expect(refused.status).toBe(2);
      expect(refused.stderr).toContain('the directory holds other files [NOKV_INVALID]');
      expect(refused.stderr).toContain('src is in');
    }
    expect(readdirSync(project)).toEqual(['lost+found', 'src']);
    expect(nokv([...imported, '--among-files']).status).toBe(0);
    expect(nokv(imported).status).toBe(0);
    rmSync(join(project, 'src'), { recursive: true });
  });

  it('name a bad line, keep the rows before it, and skip it if told to', () => {
    writeFileSync(path('bad.jsonl'), `${lineOf(1)}oops\n${lineOf(2)}`);
    const args = ['import', path('bad.jsonl'), '--workdir', path('bad')];
    const refused = nokv(args);
    expect(refused.status).toBe(2);
    expect(refused.stderr).toMatch(
      /^Error: Cannot import line 2 of .*bad\.jsonl: it is not valid JSON .* \[NOKV_INVALID\]\n {2}hint: .*--skip-bad\n$/,
    );
    expect(nokv(['export', '--workdir', path('bad')]).stdout).toBe(lineOf(1));
    const skipped = nokv([...args, '--skip-bad']);
    expect(skipped.status).toBe(0);
    expect(skipped.stderr).toContain('resuming after line 1');
    expect(skipped.stderr).toContain('left out line 2: it is not valid JSON');
    expect(skipped.stdout).toContain('1 bad line left out');
    expect(nokv(['export', '--workdir', path('bad')]).stdout).toBe(lineOf(1) + lineOf(2));
  });

  it.each([
    ['a missing file', ['import', 'missing.jsonl', '--workdir', path('none')], 3],
    ['a directory', ['import', base, '--workdir', path('none')], 2],
    ['a missing workdir', ['export', '--workdir', path('none')], 3],
    ['a missing workdir', ['compact', '--workdir', path('none')], 3],
    ['a directory to write to', ['export', '--workdir', path('few'), '--out', base], 1],
  ])('refuse %s, and create nothing', (_what, args, status) => {
    expect(nokv(args)).toMatchObject({ status, stdout: '' });
    expect(existsSync(path('none'))).toBe(false);
  });

  it('refuse to continue with a file that changed, until told to begin again', () => {
    writeFileSync(path('changed.jsonl'), `${lineOf(1)}oops\n`);
    const args = ['import', path('changed.jsonl'), '--workdir', path('changed'), '--quiet'];
    expect(nokv(args).status).toBe(2);
    writeFileSync(path('changed.jsonl'), lineOf(2) + lineOf(3));
    const refused = nokv(args);
    expect(refused.status).toBe(9);
    expect(refused.stderr).toContain('--restart');
    expect(nokv([...args, '--restart']).status).toBe(0);
    expect(nokv(['export', '--workdir', path('changed')]).stdout).toBe(lineOf(1) + lineOf(2) + lineOf(3));
  });
});

describe('export', () => {
  it('writes a file that appears only when it is complete, and says so', () => {
    const { file, text } = writeLines('out.jsonl', 500);
    const workdir = path('out');
    expect(nokv(['import', file, '--workdir', workdir]).status).toBe(0);
    const out = path('exported.jsonl');
    const run = nokv(['export', '--workdir', workdir, '--out', out, '--json', '--quiet']);
    expect(run).toMatchObject({ status: 0, stderr: '' });
    expect(jsonOf(run).data).toEqual({ rows: 500, bytes: text.length });
    expect(readFileSync(out, 'utf8')).toBe(text);
    expect(readdirSync(base).filter((name) => name.endsWith('.partial'))).toEqual([]);
    expect(nokv(['export', '--workdir', workdir, '--out', '/dev/null']).status).toBe(0);
    expect(existsSync('/dev/null.partial')).toBe(false);
    expect(existsSync('/dev/null.checksum')).toBe(false);

    writeFileSync(out, lineOf(0));
    const again = ['import', out, '--workdir', path('cut')];
    const cut = nokv(again);
    expect([cut.status, existsSync(path('cut'))]).toEqual([2, false]);
    expect(cut.stderr).toContain('it has 1 row, but the export had 500');
    expect(nokv([...again, '--ignore-checksum']).status).toBe(0);
  });

  it('respects a prefix, bounds and a limit; with --json the last line marks the end', () => {
    const workdir = path('out');
    const range = ['export', '--workdir', workdir, '--from', 'row:000010', '--to', 'row:000013'];
    expect(nokv(range).stdout).toBe(lineOf(10) + lineOf(11) + lineOf(12));
    expect(nokv([...range, '--prefix', 'row:', '--limit', '1', '--json']).stdout).toBe(
      `${lineOf(10)}{"end":true,"rows":1}\n`,
    );
    expect(nokv(['export', '--workdir', workdir, '--prefix', 'x']).stdout).toBe('');
  });

  it('writes at the pace of the reader, and stops with status 0 if the reader exits', async () => {
    const { file } = writeLines('piped.jsonl', 20_000);
    expect(nokv(['import', file, '--workdir', path('piped')]).status).toBe(0);
    const running = new NokvProcess(['export', '--workdir', path('piped')]);
    running.child.stdout?.once('data', () => running.child.stdout?.destroy());
    expect([await running.ended, running.stderr]).toEqual([0, '']);
  });
});

describe('compact', () => {
  it('drops what is deleted, and shows the tree before and after', async () => {
    const workdir = path('compacted');
    const { file } = writeLines('compacted.jsonl', 3000);
    expect(nokv(['import', file, '--workdir', workdir]).status).toBe(0);
    const db = await open(workdir);
    await db.deleteRange('row:001000', 'row:9');
    await db.close();
    const { data } = jsonOf(nokv(['compact', '--workdir', workdir, '--json', '--quiet']));
    const before = data['before'] as Record<string, number>;
    const after = data['after'] as Record<string, number>;
    expect(before['entries']).toBeGreaterThanOrEqual(3000);
    expect(after).toMatchObject({ entries: 1000, tombstones: 0, tables: 1 });
    expect(after['table_bytes']).toBeLessThan(before['table_bytes'] as number);
    const text = spawnNokv(['compact', '--workdir', workdir, '--quiet']);
    expect(text).toMatchObject({ status: 0, stderr: '' });
    expect(text.stdout).toMatch(/^entries +1,000 +1,000$/m);
    expect(nokv(['export', '--workdir', workdir, '--limit', '1']).stdout).toBe(lineOf(0));
  });

  it('compresses files without garbage only with --rewrite', async () => {
    const workdir = path('rewritten');
    const db = await open(workdir, { compression: 'none' });
    await db.put('separated', 'v'.repeat(100_000));
    await db.close();
    const valueLogBytes = (...flags: string[]): unknown => {
      const { data } = jsonOf(nokv(['compact', '-w', workdir, '--json', '--quiet', ...flags]));
      return (data['after'] as Record<string, number>)['value_log_bytes'];
    };
    expect(valueLogBytes()).toBeGreaterThan(100_000);
    expect(valueLogBytes('--rewrite')).toBeLessThan(10_000);
  });
});

describe('a corrupt workdir', () => {
  const workdir = path('damaged');
  const others = Array.from({ length: 3000 }, (_, i) => lineOf(i).replace(/"value":".*"/, '"value":"v"'));

  /** Corrupts one byte in the middle of the only table. */
  function damage(): string {
    writeFileSync(path('damaged.jsonl'), others.join(''));
    expect(nokv(['import', path('damaged.jsonl'), '-w', workdir]).status).toBe(0);
    expect(nokv(['compact', '-w', workdir]).status).toBe(0);
    const [table = ''] = readdirSync(workdir).filter((name) => name.endsWith('.sst'));
    const bytes = readFileSync(join(workdir, table));
    const middle = Math.floor(bytes.length / 3);
    bytes[middle] = (bytes[middle] ?? 0) ^ 0x55;
    writeFileSync(join(workdir, table), bytes);
    return table;
  }

  it('exports all but the corrupt block and names it; repair writes a new workdir', () => {
    const table = damage();
    const before = readdirSync(workdir).map((name) => [name, statOf(join(workdir, name))]);
    expect(nokv(['export', '-w', workdir]).status).toBe(6);
    const run = nokv(['export', '-w', workdir, '--skip-damaged']);
    expect(run.status).toBe(6);
    expect(run.stderr).toMatch(
      new RegExp(`^damage +${table} at \\d+: .*, keys row:\\d+ .. row:\\d+\\nError: Not everything`),
    );
    const lines = run.stdout.split(/(?<=\n)/);
    // A compressed block holds 8 KiB, or about 800 of these rows.
    expect(lines.length).toBeGreaterThan(2100);
    expect(lines.length).toBeLessThan(3000);
    expect(lines.every((line) => others.includes(line))).toBe(true);

    const out = path('repaired');
    const repaired = nokv(['repair', '-w', workdir, '--out', out, '--json', '--quiet']);
    expect(repaired).toMatchObject({ status: 6, stderr: '' });
    expect(JSON.parse(repaired.stdout)).toMatchObject({
      ok: false,
      error: { code: 'NOKV_CORRUPTION' },
      data: { rows: lines.length, doubtful_rows: 0, lost_values: 0, findings: [{ file: table }] },
    });
    expect(nokv(['check', '-w', out]).status).toBe(0);
    expect(nokv(['export', '-w', out]).stdout).toBe(run.stdout);
    expect(readdirSync(workdir).map((name) => [name, statOf(join(workdir, name))])).toEqual(before);
  });

  it('is repaired only into a separate, new directory', () => {
    for (const out of [workdir, join(workdir, 'new'), base, path('repaired')]) {
      expect(nokv(['repair', '-w', workdir, '--out', out]).status, out).toBe(2);
    }
    expect(nokv(['repair', '-w', path('nowhere'), '--out', path('none')]).status).toBe(3);
    expect(existsSync(path('none'))).toBe(false);
    const sound = spawnNokv(['repair', '-w', path('repaired'), '--out', path('again')]);
    expect(sound).toMatchObject({ status: 0, stderr: '' });
    expect(sound.stdout).toMatch(/^2,\d+ rows written to .*again\n$/);
  });
});

function statOf(file: string): number[] {
  const { size, mtimeMs } = statSync(file);
  return [size, mtimeMs];
}
