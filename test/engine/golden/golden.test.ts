/** Workdirs that older builds wrote open with all their data, and accept further writes. */

import { describe, expect, it } from 'vitest';
import { FORMAT_VERSION } from '../../../src/base/record-log/format-version.js';
import { openDb } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { FOOTER_BYTES } from '../../../src/engine/sst/format.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv, rowsOf, text, WORKDIR } from '../db-fixture.js';
import { diskOf } from './golden-disk.js';

describe('a workdir of format version 1', () => {
  it('opens with its rows, versions and large values, accepts an ingest, and opens again', async () => {
    const env = diskOf('version-1');
    const db = await openDb(env, WORKDIR);
    // The old build would misread a manifest in its own format that lists an ingested table.
    const manifest = env.fs.list(WORKDIR).filter((name) => name.startsWith('MANIFEST'));
    expect(manifest).toHaveLength(1);
    expect(env.fs.readFile(`${WORKDIR}/${manifest[0]}`)[8]).toBe(FORMAT_VERSION);
    const keys = [...db.scan({ prefix: 'key-' })].map(({ key }) => text(key));
    expect(keys).toHaveLength(16);
    expect(keys).not.toContain('key-01');
    expect(keys).not.toContain('key-06');
    expect(text(db.get('key-00'))).toBe('in the log');
    expect(text(db.get('large'))).toBe('L'.repeat(100));
    expect(text(db.get('managed', { version: 15 }))).toBe('ten');
    const writer = new TableWriter(env, '/in');
    writer.put('key-01', 'ingested');
    await db.ingest((await writer.finish()).map(({ file }) => file));
    const rows = rowsOf(db.scan());
    expect(rows).toContain('key-01=ingested');
    await db.close();
    await using again = await openDb(createDbEnv(2, env.fs), WORKDIR);
    expect(rowsOf(again.scan())).toEqual(rows);
  });
});

describe('a workdir of format version 2', () => {
  it('opens with its rows, including ingested and logged ones, and mixes both checksum types afterwards', async () => {
    const env = diskOf('version-2');
    const db = await openDb(env, WORKDIR, { valueThreshold: 64 });
    const manifest = env.fs.list(WORKDIR).find((name) => name.startsWith('MANIFEST')) as string;
    expect(env.fs.readFile(`${WORKDIR}/${manifest}`)[8]).toBe(FORMAT_VERSION);
    const keys = [...db.scan({ prefix: 'key-' })].map(({ key }) => text(key));
    expect(keys).toHaveLength(16);
    expect(text(db.get('key-00'))).toBe('in the log');
    expect(text(db.get('large'))).toBe('L'.repeat(100));
    expect(text(db.get('large in the log'))).toBe('M'.repeat(100));
    expect(text(db.get('managed', { version: 15 }))).toBe('ten');
    expect(text(db.get('outside'))).toBe('ingested');
    await db.put('large too', 'N'.repeat(100));
    await db.put('key-02', 'new');
    await db.flush();
    const rows = rowsOf(db.scan());
    expect(checksumTypesOf(env)).toEqual({ sst: [1, 2], vlog: [1, 2] });
    await db.compact();
    expect(rowsOf(db.scan())).toEqual(rows);
    await db.close();
    await using again = await openDb(createDbEnv(2, env.fs), WORKDIR);
    expect(rowsOf(again.scan())).toEqual(rows);
    expect(checksumTypesOf(env).sst).toEqual([2]);
  });
});

describe('a workdir of format version 3', () => {
  it('keeps its rows, and is closed to older builds before it accepts an empty key', async () => {
    const env = diskOf('version-3');
    const versions = (): unknown[] =>
      env.fs
        .list(WORKDIR)
        .filter((name) => name.startsWith('MANIFEST'))
        .map((name) => env.fs.readFile(`${WORKDIR}/${name}`)[8]);
    expect(versions()).toEqual([3]);
    const db = await openDb(env, WORKDIR);
    expect(versions()).toEqual([FORMAT_VERSION]);
    const rows = rowsOf(db.scan());
    expect(rows.length).toBeGreaterThan(10);
    await db.put('', 'first');
    await db.compact();
    await db.close();
    const again = await openDb(createDbEnv(2, env.fs), WORKDIR);
    expect(rowsOf(again.scan())).toEqual(['=first', ...rows]);
    await again.close();
  });
});

/** The checksum types in the footers of tables and the headers of value-log segments, ascending. */
function checksumTypesOf(env: SimEnv): { sst: number[]; vlog: number[] } {
  const typesOf = (directory: string, extension: string, at: (length: number) => number): number[] => {
    const types = env.fs
      .list(directory)
      .filter((name) => name.endsWith(extension))
      .map((name) => env.fs.readFile(`${directory}/${name}`))
      .map((bytes) => bytes[at(bytes.length)] as number);
    return [...new Set(types)].sort();
  };
  const vlog = env.fs
    .list(`${WORKDIR}/vlog`)
    .flatMap((bucket) => typesOf(`${WORKDIR}/vlog/${bucket}`, '.vlog', () => 10));
  return {
    sst: typesOf(WORKDIR, '.sst', (length) => length - FOOTER_BYTES + 10),
    vlog: [...new Set(vlog)].sort(),
  };
}
