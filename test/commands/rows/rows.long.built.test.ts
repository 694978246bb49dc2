import { spawnSync } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { open } from '../../../src/index.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { nokv, spawnOnce } from '../support/in-thread.js';
import { NokvProcess } from '../support/nokv-process.js';
import { cleanEnv, RUN_JS, runNode, nokv as spawnNokv } from '../support/spawn.js';

spawnOnce('largest');

const base = suiteDirectory();
const WORKDIR = join(base, 'data');
const env = { NOKV_WORKDIR: WORKDIR };

const json = (text: string): unknown => JSON.parse(text);
const jsonLines = (text: string): unknown[] => text.trimEnd().split('\n').map(json);

describe('put, get and del', () => {
  it('create a workdir only when asked to', () => {
    const refused = spawnNokv(['put', 'a', '1'], env);
    expect(refused).toMatchObject({ status: 3, stdout: '' });
    expect(refused.stderr).toContain('[NOKV_NOT_FOUND]');
    expect(existsSync(WORKDIR)).toBe(false);
    expect(spawnNokv(['put', 'a', '1', '--create'], env)).toEqual({
      status: 0,
      stdout: '',
      stderr: '',
    });
    expect(spawnNokv(['get', 'a'], env)).toEqual({ status: 0, stdout: '1', stderr: '' });
  });

  it('accept and print keys and values in every format', () => {
    expect(nokv(['put', '00ff', 'AAEC', '--key-format=hex', '--value-format=base64'], env).status).toBe(0);
    const read = nokv(['get', '\\0\\xff', '--key-format=escaped', '--value-format=hex'], env);
    expect(read).toEqual({ status: 0, stdout: '000102\n', stderr: '' });
    expect(json(nokv(['get', '00ff', '--key-format=hex', '--json'], env).stdout)).toEqual({
      ok: true,
      schema: 2,
      data: { key: 'AP8=', value: 'AAEC', expires_at: null },
    });
  });

  it('accept a value of any size and content from a file or standard input, unchanged', () => {
    const path = join(base, 'value.bin');
    const value = Buffer.alloc(300_000, Uint8Array.from([0, 10, 0xff, 0x41, 13]));
    writeFileSync(path, value);
    const read = (key: string): Buffer => {
      const { stdout } = nokv(['get', key, '--value-format=base64'], env);
      return Buffer.from(stdout, 'base64');
    };
    expect(nokv(['put', 'from a file', '--value-file', path], env).status).toBe(0);
    expect(read('from a file').equals(value)).toBe(true);
    const out = join(base, 'raw.bin');
    const stdout = openSync(out, 'w');
    const get = [RUN_JS, 'get', 'from a file'];
    expect(runNode(get, env, { stdout })).toMatchObject({ status: 0, stderr: '' });
    closeSync(stdout);
    expect(readFileSync(out).equals(value)).toBe(true);
    const refused = runNode([...get, '--value-format=raw', '--json'], env);
    expect(refused.status).toBe(2);
    expect(refused.stdout).toContain('Cannot print raw bytes with --json');
    const piped = spawnNokv(['put', 'piped', '--value-file=-', '--json'], env, {
      input: 'two\nlines\n',
    });
    expect(json(piped.stdout)).toMatchObject({ ok: true, data: { bytes: 10 } });
    expect(read('piped').toString()).toBe('two\nlines\n');
    const empty = nokv(['put', 'empty', '--value-file', '-'], env, { input: '' });
    expect(empty.status).toBe(0);
    expect(nokv(['get', 'empty'], env)).toMatchObject({ status: 0, stdout: '' });
  });

  it.each([
    ['neither a value nor a file', ['put', 'k'], 2],
    ['both', ['put', 'k', 'v', '--value-file', 'x'], 2],
    ['a format for a file', ['put', 'k', '--value-file', 'x', '--value-format=hex'], 2],
    ['a file that is not there', ['put', 'k', '--value-file', join(base, 'none')], 3],
    ['a directory', ['put', 'k', '--value-file', base], 2],
  ])('put is refused with %s, and writes nothing', (_what, args, status) => {
    const refused = nokv(args, env);
    expect(refused).toMatchObject({ status, stdout: '' });
    expect(refused.stderr).toMatch(/Cannot (put|open)/);
    expect(nokv(['get', 'k'], env).status).toBe(3);
  });

  it('delete several keys at once, and ignore missing ones', () => {
    expect(nokv(['del', '\\0\\xff', 'missing', '--key-format=escaped'], env).status).toBe(0);
    expect(nokv(['get', '00ff', '--key-format=hex'], env).status).toBe(3);
  });

  it('refuse arguments that are not UTF-8, which would all become the same key', () => {
    const workdir = join(base, 'no-utf8');
    expect(nokv(['put', 'k', 'v', '-w', workdir, '--create']).status).toBe(0);
    for (const args of ['put $1 one', 'put one $1', 'get $1', 'del $1', 'scan --prefix $1', 'scan --from $1']) {
      const command = `set -- "$(printf '\\377')"; exec "$NODE" "$RUN_JS" ${args} -w "$WORKDIR"`;
      const { status, stderr } = spawnSync('sh', ['-c', command], {
        encoding: 'utf8',
        env: cleanEnv({ NODE: process.execPath, RUN_JS, WORKDIR: workdir }),
      });
      expect([args, status]).toEqual([args, 2]);
      expect(stderr).toContain('it contains invalid UTF-8');
      expect(stderr).toContain('--key-format hex');
    }
    expect(nokv(['scan', '-w', workdir]).stdout).toBe('k\tv\n');
  });

  it('print into a pipe what others can read, byte for byte', () => {
    const value = Buffer.from('{"a":"\u0000\\ é\u001b[31m"}\n\xff', 'latin1');
    const file = join(base, 'piped.bin');
    writeFileSync(file, value);
    expect(nokv(['put', 'bytes', '--value-file', file], env).status).toBe(0);
    const command = `"$NODE" "$RUN_JS" get bytes | od -An -v -tx1 | tr -d ' \\n'`;
    const { stdout } = spawnSync('sh', ['-c', command], {
      encoding: 'utf8',
      env: cleanEnv({ ...env, NODE: process.execPath, RUN_JS }),
    });
    expect(stdout).toBe(value.toString('hex'));
    const text = nokv(['get', 'bytes', '--value-format=auto'], env).stdout;
    expect(text).toContain('\\x1b[31m');
  });

  it('say when a key expires', () => {
    const before = Date.now();
    expect(nokv(['put', 'lasts', 'x', '--ttl=1h'], env).status).toBe(0);
    const { stdout, stderr } = nokv(['get', 'lasts'], env);
    expect(stdout).toBe('x');
    expect(stderr).toMatch(/^expires 20\d\d-.*Z, in (59 m \d+ s|1 h 0 m)\n$/);
    expect(nokv(['get', 'lasts', '--quiet'], env).stderr).toBe('');
    const { data } = json(nokv(['get', 'lasts', '--json'], env).stdout) as {
      data: { expires_at: number };
    };
    expect(data.expires_at - before).toBeGreaterThanOrEqual(3_600_000);
    const time = new Date(data.expires_at).toISOString();
    const scan = ['scan', '--prefix=lasts'];
    expect(nokv(scan, env).stdout).toBe(`lasts\tx\texpires ${time}\n`);
    expect(nokv([...scan, '--keys-only'], env).stdout).toBe('lasts\n');
    expect(jsonLines(nokv([...scan, '--json'], env).stdout)[0]).toMatchObject({
      key_utf8: 'lasts',
      expires_at: data.expires_at,
    });
  });

  it('accept the empty key', () => {
    expect(nokv(['put', '', 'of nothing', '--create'], env).status).toBe(0);
    expect(nokv(['get', ''], env)).toMatchObject({ status: 0, stdout: 'of nothing' });
    expect(nokv(['scan', '--limit=1'], env).stdout).toBe('\tof nothing\n');
    const line = nokv(['export', '--limit=1'], env).stdout;
    expect(line).toBe('{"key":"","value":"of nothing"}\n');
    expect(nokv(['del', ''], env).status).toBe(0);
    expect(nokv(['import', '-'], env, { input: line }).status).toBe(0);
    expect(nokv(['get', '', '--json'], env).stdout).toContain('"key": ""');
    expect(nokv(['del', ''], env).status).toBe(0);
    expect(nokv(['get', ''], env).status).toBe(3);
  });

  it('let a key expire', () => {
    expect(nokv(['put', 'short', 'x', '--ttl=1us'], env).status).toBe(0);
    expect(nokv(['get', 'short'], env).status).toBe(3);
  });

  it.each([
    ['a missing key', ['get', 'missing'], 3, 'NOKV_NOT_FOUND'],
    ['a range that ends before all keys', ['scan', '--to='], 2, 'NOKV_INVALID'],
    ['a prefix that was forgotten', ['del', '--prefix=', '--yes'], 2, 'NOKV_INVALID'],
    ['a malformed key', ['get', 'xyz', '--key-format=hex'], 2, 'NOKV_INVALID'],
    ['a malformed duration', ['put', 'k', 'v', '--ttl=5'], 2, 'NOKV_INVALID'],
    ['no key', ['get'], 2, 'NOKV_INVALID'],
    ['an unknown format', ['get', 'k', '--key-format=rot13'], 2, 'NOKV_INVALID'],
  ])('exit for %s with the same status in text and JSON', (_what, args, status, code) => {
    const text = nokv(args, env);
    expect(text).toMatchObject({ status, stdout: '' });
    expect(text.stderr).toMatch(new RegExp(`^Error: .* \\[${code}\\]\n  hint: .*\n$`));
    const asJson = nokv([...args, '--json'], env);
    expect(asJson).toMatchObject({ status, stderr: '' });
    expect(json(asJson.stdout)).toMatchObject({ ok: false, schema: 2, error: { code } });
  });

  it('name the process that holds a locked workdir', async () => {
    const db = await open(WORKDIR);
    try {
      const refused = spawnNokv(['put', 'a', '2'], env);
      expect(refused.status).toBe(5);
      expect(refused.stderr).toContain('[NOKV_LOCKED]');
      expect(refused.stderr).toContain(String(process.pid));
    } finally {
      await db.close();
    }
  });
});

describe('del --prefix', () => {
  const workdir = join(base, 'prefixes');
  const left = (): string => nokv(['scan', '--keys-only', '-w', workdir]).stdout;

  beforeAll(async () => {
    const db = await open(workdir);
    for (const key of ['a:1', 'a:2', 'b:1']) await db.put(key, '1');
    await db.close();
  });

  it('deletes many rows only when that is confirmed', () => {
    const args = ['del', '--prefix', 'a:', '-w', workdir];
    const refused = nokv(args);
    expect(refused.status).toBe(2);
    expect(refused.stderr).toContain('Delete 2 rows whose keys begin with "a:"?');
    expect(refused.stderr).toContain('hint: Give --yes');
    expect(left()).toBe('a:1\na:2\nb:1\n');
    const { status, stdout } = nokv([...args, '--yes', '--json']);
    expect([status, json(stdout)]).toEqual([
      0,
      { ok: true, schema: 2, data: { prefix: 'YTo=', prefix_utf8: 'a:', rows: 2 } },
    ]);
    expect(left()).toBe('b:1\n');
    expect(nokv(args)).toMatchObject({ status: 0, stderr: 'there are no such rows\n' });
  });

  it.each([[['del']], [['del', 'b:1', '--prefix', 'b:', '--yes']], [['del', '--prefix=', '--yes']]])(
    'refuses %j',
    (args) => {
      expect(nokv([...args, '-w', workdir]).status).toBe(2);
      expect(left()).toBe('b:1\n');
    },
  );
});

describe('put --ttl', () => {
  it.each(['0', '0ms', '100000001d', '1e400d'])('%s is refused, and writes nothing', (ttl) => {
    const refused = nokv(['put', 'short-lived', 'v', '--ttl', ttl], env);
    expect(refused).toMatchObject({ status: 2, stdout: '' });
    expect(refused.stderr).toContain('[NOKV_INVALID]');
    expect(nokv(['get', 'short-lived'], env).status).toBe(3);
  });
});

describe('a workdir without a database', () => {
  it('is refused, with a hint on how to create one', () => {
    const refused = nokv(['put', 'k', 'v', '-w', join(base, 'nothing')]);
    expect(refused.status).toBe(3);
    expect(refused.stderr).toContain('put --create');
  });
});

describe('stats --expvar', () => {
  it.each(['ftp://127.0.0.1', 'http://'])('%s is wrong usage', (url) => {
    expect(nokv(['stats', '--expvar', url])).toMatchObject({ status: 2, stdout: '' });
  });
});

describe('standard streams', () => {
  it.each([[['get', 'a']], [['scan']], [['export']], [['stats', '--json']]])(
    '%j exits with the disk-full status if stdout is on a full disk',
    (args) => {
      const full = openSync('/dev/full', 'w');
      onTestFinished(() => {
        closeSync(full);
      });
      const { status, stderr } = spawnNokv(args, env, { stdout: full });
      expect(stderr).toBe(
        'Error: Cannot write standard output: no space left [NOKV_NO_SPACE]\n' +
          '  hint: Check the file or device that the output goes to, and run the command again\n',
      );
      expect(status).toBe(8);
    },
  );

  it('do not stop a command if stderr is full', () => {
    const full = openSync('/dev/full', 'w');
    onTestFinished(() => {
      closeSync(full);
    });
    const rows = join(base, 'few.jsonl');
    writeFileSync(rows, '{"key":"few","value":"rows"}\n');
    const workdir = join(base, 'few');
    const imported = spawnNokv(['import', rows, '-w', workdir], env, { stderr: full });
    expect(imported.status).toBe(0);
    expect(spawnNokv(['get', 'few', '-w', workdir]).stdout).toBe('rows');
    expect(spawnNokv(['get', 'none'], env, { stderr: full }).status).toBe(3);
  });

  it('show no terminal control codes, whatever a message quotes', () => {
    const rows = join(base, '\u001b[31mred.jsonl');
    writeFileSync(rows, '\u001b[31mred\n{"key":"a","value":"b"}\n');
    const refused = nokv(['import', rows, '-w', join(base, 'codes')]);
    expect(refused.status).toBe(2);
    expect(refused.stderr).toContain('\\x1b[31mred');
    expect(refused.stderr).not.toContain('\u001b');
    const skipped = nokv(['import', rows, '-w', join(base, 'codes'), '--skip-bad']);
    expect(skipped.status).toBe(0);
    expect(skipped.stderr).not.toContain('\u001b');
  });

  it('are not touched by a command that does not read them, because a shell may share the stdin pipe', () => {
    const watch = join(base, 'watch.cjs');
    writeFileSync(watch, `Object.defineProperty(process, 'stdin', { get() { console.error('stdin was opened'); } });`);
    for (const args of [['get', 'a'], ['export'], ['stats'], ['check']]) {
      const run = runNode(['-r', watch, RUN_JS, ...args, '--quiet'], env, { input: '' });
      expect(run).toMatchObject({ status: 0, stderr: '' });
    }
  });

  it('do not supply omitted arguments', () => {
    const inspected = spawnNokv(['sst', 'inspect'], env, { input: 'no-such-file\n' });
    expect(inspected).toMatchObject({ status: 0, stderr: '' });
    expect(spawnNokv(['get'], env, { input: 'a\n' }).status).toBe(2);
    const rows = '{"key":"piped","value":"row"}\n';
    const workdir = join(base, 'piped');
    const args = ['import', '-', '--quiet', '-w', workdir];
    expect(spawnNokv(args, {}, { input: rows }).status).toBe(0);
    expect(spawnNokv(['export', '--out', '-', '-w', workdir]).stdout).toBe(rows);
  });
});

describe('--options', () => {
  const FILE = join(base, 'nokv.toml');

  it('opens the workdir with the options of a file, under the flags', () => {
    writeFileSync(FILE, 'value_threshold = 1\nvalue_log_buckets = 1\n');
    const workdir = join(base, 'options');
    expect(nokv(['put', 'k', 'v', '--create', '-w', workdir, '--options', FILE]).status).toBe(0);
    const valueLog = json(nokv(['vlog', '-w', workdir, '--json']).stdout) as {
      data: { buckets: { segments: unknown[] }[] };
    };
    expect(valueLog.data.buckets.map(({ segments }) => segments.length)).toEqual([1]);
    expect(nokv(['get', 'k', '-w', workdir]).stdout).toBe('v');
    for (const command of [['del', 'k'], ['compact'], ['vlog', 'gc']]) {
      expect(nokv([...command, '-w', workdir, '--options', FILE]).status).toBe(0);
    }
    const existing = join(base, 'error-if-exists.toml');
    writeFileSync(existing, 'error_if_exists = true\ncreate_if_missing = true\n');
    expect(nokv(['compact', '-w', workdir, '--options', existing]).status).not.toBe(0);
    expect(nokv(['compact', '-w', join(base, 'none'), '--options', existing]).status).toBe(3);
  });

  it.each([
    ['cache_byte = 1', 2, 'nokv.toml, line 1: unknown option "cache_byte"; did you mean'],
    ['\ndurability = 1', 2, 'nokv.toml, line 2: "durability" must be one of disk, os'],
    ['durability =', 2, 'nokv.toml, line 1: invalid TOML'],
  ])('refuses the file "%s" and leaves the workdir alone', (text, status, message) => {
    writeFileSync(FILE, text);
    const workdir = join(base, 'untouched');
    const refused = nokv(['put', 'k', 'v', '--create', '-w', workdir, '--options', FILE]);
    expect(refused).toMatchObject({ status, stdout: '' });
    expect(refused.stderr).toContain(message);
    expect(existsSync(workdir)).toBe(false);
  });

  it('exits with status 3 if the file does not exist', () => {
    const refused = nokv(['compact', '--options', join(base, 'no.toml')], env);
    expect(refused).toMatchObject({ status: 3, stdout: '' });
    expect(refused.stderr).toContain('no.toml [NOKV_NOT_FOUND]');
  });
});

describe('scan', () => {
  const SCANNED = join(base, 'scanned');
  const scanned = { NOKV_WORKDIR: SCANNED };
  const ROWS = 20_000;

  beforeAll(async () => {
    const db = await open(SCANNED);
    const put = (key: string): Promise<void> => db.put(key, `value of ${key}`);
    await Promise.all(Array.from({ length: ROWS }, (_, i) => put(`row:${String(i).padStart(5, '0')}`)));
    await put('other\n');
    await db.close();
  });

  it('prints keys and values in order, within bounds, in either direction', () => {
    expect(nokv(['scan', '--limit=2'], scanned).stdout).toBe(
      'other\\n\tvalue of other\\n\nrow:00000\tvalue of row:00000\n',
    );
    const bounded = ['scan', '--from=row:00010', '--to=row:00013', '--keys-only'];
    expect(nokv(bounded, scanned).stdout).toBe('row:00010\nrow:00011\nrow:00012\n');
    expect(nokv([...bounded, '--reverse'], scanned).stdout).toBe('row:00012\nrow:00011\nrow:00010\n');
    expect(nokv(['scan', '--prefix=none'], scanned)).toEqual({ status: 0, stdout: '', stderr: '' });
  });

  it('are counted, and the largest named', () => {
    expect(nokv(['count'], scanned)).toEqual({ status: 0, stdout: `${ROWS + 1}\n`, stderr: '' });
    expect(nokv(['count', '--prefix=row:0001'], scanned).stdout).toBe('10\n');
    const run = nokv(['largest', '--limit=2'], scanned);
    expect(run).toMatchObject({ status: 0, stderr: '' });
    expect(run.stdout).toMatch(/^20,001 rows, .*\n\nPREFIX +ROWS +SIZE +SHARE +LARGEST\nrow: +20,000 /);
    const { data } = json(nokv(['largest', '--json'], scanned).stdout) as { data: object };
    expect(data).toMatchObject({
      rows: ROWS + 1,
      prefixes: [{ prefix_utf8: 'row:', rows: ROWS }, {}],
    });
  });

  it('prints JSON Lines, and a last line that marks the end', () => {
    const lines = jsonLines(spawnNokv(['scan', '--prefix=row:', '--json'], scanned).stdout);
    expect(lines).toHaveLength(ROWS + 1);
    expect(lines[0]).toMatchObject({ key_utf8: 'row:00000', value_utf8: 'value of row:00000' });
    expect(lines.at(-1)).toEqual({ end: true, rows: ROWS });
  });

  it('stops with status 0 if the reader of the pipe exits', async () => {
    const scan = new NokvProcess(['scan'], scanned);
    scan.child.stdout?.once('data', () => scan.child.stdout?.destroy());
    expect([await scan.ended, scan.stderr]).toEqual([0, '']);
  });
});
