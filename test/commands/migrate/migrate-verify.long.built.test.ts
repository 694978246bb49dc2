import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { open } from '../../../src/index.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { nokv } from '../support/in-thread.js';

const base = suiteDirectory();
const WORKDIR = join(base, 'data');

interface Verified {
  readonly data: { readonly digest: string; readonly as_of: number; readonly rows: number };
}

const verify = (...args: readonly string[]): Verified => {
  const { status, stdout } = nokv(['migrate', 'verify', '--json', '--workdir', WORKDIR, ...args]);
  expect(status).toBe(0);
  return JSON.parse(stdout) as Verified;
};

/** Names, bytes and times of change of all files. */
function stateOf(directory: string): string {
  const hash = createHash('sha256');
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  for (const name of names.sort()) {
    const path = join(directory, name);
    const stat = statSync(path);
    hash.update(`${name} ${stat.mtimeMs}\n`);
    if (stat.isFile()) hash.update(readFileSync(path));
  }
  return hash.digest('hex');
}

describe('migrate verify', () => {
  it('prints the same digest for the same rows, beside a running process, too, and writes nothing', async () => {
    const db = await open(WORKDIR);
    await db.put('a', '1');
    await db.put('b', '22', { columnFamily: 'write' });
    await db.put('c', '3', { ttlMs: 3_600_000 });
    const before = stateOf(WORKDIR);
    const running = verify('--as-of', '2h');
    expect(running.data).toEqual({
      digest: expect.stringMatching(/^[0-9a-f]{16}$/) as string,
      as_of: expect.any(Number) as number,
      rows: 2,
      bytes: 5,
      max_version: 2,
      families: {
        default: { rows: 1, bytes: 2 },
        lock: { rows: 0, bytes: 0 },
        write: { rows: 1, bytes: 3 },
      },
    });
    expect(stateOf(WORKDIR)).toBe(before);
    await db.compact();
    await db.close();
    expect(verify('--as-of', String(running.data.as_of))).toEqual(running);
    expect(verify().data.rows).toBe(3);
  });

  it('prints the same digest after init, and after rollback', async () => {
    const db = await open(WORKDIR);
    await db.put('redis/empty', 'of the empty key', { columnFamily: SYSTEM_FAMILY });
    await db.deleteRange('a', 'b');
    await db.close();
    const before = verify('--as-of', '2h');
    expect(before.data.rows).toBe(2);
    const asOf = String(before.data.as_of);
    for (const step of ['init', 'rollback']) {
      expect(nokv(['migrate', step, '--workdir', WORKDIR]).status).toBe(0);
      expect(verify('--as-of', asOf)).toEqual(before);
    }
  });

  it('warns of a past time, and refuses an invalid one', () => {
    const run = (asOf: string) => nokv(['migrate', 'verify', '-w', WORKDIR, '--as-of', asOf]);
    expect(run('2020-01-01')).toMatchObject({
      status: 0,
      stderr: expect.stringContaining('--as-of is in the past') as string,
    });
    expect(run('-1h').stdout).toMatch(/^digest +[0-9a-f]{16}\nas of /);
    expect(run('yesterday')).toMatchObject({ status: 2, stdout: '' });
    expect(nokv(['migrate', 'verify', '-w', join(base, 'nothing')]).status).toBe(3);
  });
});
