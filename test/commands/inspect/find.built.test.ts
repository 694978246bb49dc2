import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { open } from '../../../src/index.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { nokv } from '../support/in-thread.js';
import { ROOT } from '../support/spawn.js';

const base = suiteDirectory();
const SOUND = join(base, 'sound');

beforeAll(() => cpSync(join(ROOT, 'test/commands/inspect/testdata/workdir'), SOUND, { recursive: true }));

const find = (key: string, ...args: string[]): ReturnType<typeof nokv> =>
  nokv(['find', key, '--workdir', SOUND, ...args]);

describe('nokv find', () => {
  it('prints the versions of a key in lines that fit a terminal', () => {
    const { status, stdout, stderr } = find('user:012');
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    expect(stdout).toBe(
      [
        'user:012 in default: a reader sees nothing',
        'SEQ  WHAT          STATE           WHERE',
        '201  range-delete  delete          00015.wal at 128; in memory after an open;',
        '                                   keys user:010 .. user:015',
        '163  put 40 B      deleted by 201  L6 00017.sst block 1; compaction idle',
        '                                   2024-01-01T00:00:00.000Z from 00016, 00014,',
        '                                   00008',
        '',
      ].join('\n'),
    );
  });

  it('shows a range delete without an end, as the dumps do', async () => {
    const workdir = join(base, 'cleared');
    const db = await open(workdir);
    await db.clear({ gte: 'm', keyEncoding: 'stored' });
    await db.close();
    expect(nokv(['find', 'z', '--workdir', workdir]).stdout).toMatch(/keys\s+m\s+\.\.\s+\(end\)/);
    expect(nokv(['wal', 'dump', '--workdir', workdir]).stdout).toContain('default m .. (end) @1');
  });

  it('accepts binary keys, and a single column family', () => {
    expect(find('00ff0a', '--key-format', 'hex').stdout).toContain('00ff0a in default: a reader');
    expect(find('session', '--column-family', 'default').stdout).toMatch(/value\s+vlog\/bucket-000/);
    expect(find('session', '--column-family', 'write').status).toBe(3);
  });

  it('has the fields in JSON that docs/operations/find.md lists, and no other', () => {
    const { data } = JSON.parse(find('session', '--json').stdout) as { data: object };
    const names = new Set<string>();
    const collect = (value: unknown): void => {
      if (typeof value !== 'object' || value === null) return;
      for (const [name, inner] of Object.entries(value)) {
        if (!Array.isArray(value) && !name.endsWith('_utf8')) names.add(name);
        collect(inner);
      }
    };
    collect(data);
    const page = readFileSync(join(ROOT, 'docs/operations/find.md'), 'utf8');
    const listed = new Set(Array.from(page.matchAll(/`(\w+)`/g), ([, name]) => name));
    expect([...names].filter((name) => !listed.has(name))).toEqual([]);
    expect(names).toContain('reader_sees');
  });

  it('exits with status 3 if the key or the database does not exist', () => {
    for (const flags of [[], ['--json']]) {
      const { status, stdout, stderr } = find('nobody', ...flags);
      expect([status, (stdout + stderr).includes('NOKV_NOT_FOUND')]).toEqual([3, true]);
    }
    expect(nokv(['find', 'k', '--workdir', join(base, 'nowhere')]).status).toBe(3);
    expect(find('').status).toBe(3);
    expect(find('k'.repeat(65_536)).status).toBe(2);
  });

  it('exits with status 6 if something cannot be read, and prints the rest', () => {
    const workdir = join(base, 'damaged');
    cpSync(SOUND, workdir, { recursive: true });
    const table = readdirSync(workdir).find((name) => name.endsWith('.sst')) ?? '';
    const bytes = readFileSync(join(workdir, table));
    bytes[40] = (bytes[40] ?? 0) ^ 1;
    writeFileSync(join(workdir, table), bytes);
    writeFileSync(join(workdir, '00009.sst'), 'left over');
    const { status, stdout, stderr } = nokv(['find', 'user:001', '--workdir', workdir]);
    expect(status).toBe(6);
    expect(stdout).toMatch(/^202 +delete +delete +00015\.wal at 192/m);
    expect(stdout).toContain('not searched: 00009.sst: nothing refers to it');
    expect(stdout).toContain(`damage  ${table}: block checksum mismatch`);
    expect(stderr).toContain('NOKV_CORRUPTION');
  });
});
