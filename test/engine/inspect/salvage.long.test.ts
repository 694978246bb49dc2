/** The rows that are salvaged from a corrupt workdir are correct, and little more than the corrupt data is missing. */

import { describe, expect, it } from 'vitest';
import { IoError } from '../../../src/base/errors.js';
import { withBadSectors } from '../../../src/engine/corruption/bad-sectors.js';
import { openDb } from '../../../src/engine/db.js';
import { openInspection } from '../../../src/engine/inspect/open-inspection.js';
import { Salvage } from '../../../src/engine/inspect/salvage.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { rangeOf } from '../../../src/engine/requests.js';
import { TableReader } from '../../../src/engine/sst/table-reader.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { repetitions } from '../../support/depth.js';
import { createDbEnv, filesBelow, flip } from '../db-fixture.js';

const ROWS = 3000;
const keyOf = (i: number): string => `k${String(i).padStart(5, '0')}`;
const WHOLE = rangeOf(FAMILY_DEFAULT, {});

interface Salvaged {
  readonly rows: ReadonlyMap<string, string>;
  readonly doubtful: number;
  readonly files: readonly string[];
}

/** Two levels: the upper one has newer values, deletes, and a range delete for some of the rows below. */
async function build(): Promise<{ disk: SimEnv['fs']; rows: Map<string, string> }> {
  const env = createDbEnv(7);
  const db = await openDb(env, '/db', {
    valueThreshold: 300,
    valueLogBuckets: 1,
    compression: 'none',
  });
  const all = Array.from({ length: ROWS }, (_, i) => i);
  await db.batch(all.map((i) => ({ type: 'put', key: keyOf(i), value: `old ${i} ${'.'.repeat(60)}` })));
  await db.compact();
  for (let i = 0; i < ROWS; i += 10) await db.put(keyOf(i), `new ${i} ${'-'.repeat(60)}`);
  for (let i = 5; i < ROWS; i += 30) await db.del(keyOf(i));
  for (let i = 7; i < ROWS; i += 500) await db.put(keyOf(i), `${i} `.repeat(200));
  await db.deleteRange(keyOf(1000), keyOf(1100));
  await db.flush();
  const rows = new Map([...db.scan()].map(({ key, value }) => [String(Buffer.from(key)), String(Buffer.from(value))]));
  await db.close();
  return { disk: env.fs, rows };
}

function salvage(disk: SimEnv['fs'], isKeepingDoubtful = false): Salvaged {
  const env = createDbEnv(8, disk);
  const inspection = openInspection({ ...env, fs: withBadSectors(env.fs) }, '/db', {
    withoutCurrent: true,
  });
  const salvaging = new Salvage(inspection, isKeepingDoubtful);
  try {
    const rows = new Map<string, string>();
    for (const { key, value } of salvaging.read(WHOLE)) {
      rows.set(String(Buffer.from(key)), String(Buffer.from(value)));
    }
    const files = salvaging.findings.map(({ file }) => file);
    return { rows, doubtful: salvaging.doubtfulRows, files };
  } finally {
    salvaging.close();
    inspection.close();
  }
}

function damaged(disk: SimEnv['fs'], path: string, at: number): SimEnv['fs'] {
  const clone = disk.killClone();
  flip(clone, path, at, 0x55);
  return clone;
}

function wrongRows(found: Salvaged, rows: ReadonlyMap<string, string>): string[] {
  return [...found.rows].filter(([key, value]) => rows.get(key) !== value).map(([key]) => key);
}

describe('Salvage', () => {
  it('reads an intact workdir completely', async () => {
    const { disk, rows } = await build();
    expect(salvage(disk)).toEqual({ rows, doubtful: 0, files: [] });
  });

  it('never returns an old value or a deleted row, whichever byte is corrupt', async () => {
    const { disk, rows } = await build();
    const losses: number[] = [];
    for (const path of filesBelow(disk, '/db')) {
      const bytes = disk.stat(path)?.bytes ?? 0;
      for (let at = 1; at < bytes; at += Math.ceil(bytes / repetitions(15, 40))) {
        const found = salvage(damaged(disk, path, at));
        expect(wrongRows(found, rows), `${path} at ${at}`).toEqual([]);
        losses.push(rows.size - found.rows.size);
      }
    }
    losses.sort((a, b) => a - b);
    // A block is a few dozen rows.
    expect(losses[Math.floor(0.9 * losses.length)]).toBeLessThan(ROWS / 20);
  });

  it('loses nothing if a filter, the manifest or CURRENT is corrupt', async () => {
    const { disk, rows } = await build();
    const manifest = disk.list('/db').find((name) => name.startsWith('MANIFEST')) ?? '';
    const places = [`/db/${manifest} 130`, `/db/${manifest} 900`, '/db/CURRENT 3'];
    for (const path of filesBelow(disk, '/db').filter((name) => name.endsWith('.sst'))) {
      const table = TableReader.openAlone(disk, path);
      places.push(`${path} ${table.partBytes.data + 10}`);
      table.close();
    }
    for (const place of places) {
      const [path = '', at = ''] = place.split(' ');
      const result = salvage(damaged(disk, path, Number(at)));
      expect(result.rows, place).toEqual(rows);
      expect(result.files, place).toEqual([path.replace('/db/', '')]);
    }
  });

  it('keeps old values when told to, and counts them', async () => {
    const { disk, rows } = await build();
    const tables = filesBelow(disk, '/db').filter((name) => name.endsWith('.sst'));
    const clone = damaged(disk, tables.at(-1) ?? '', 5000);
    const strict = salvage(clone);
    const kept = salvage(clone, true);
    expect(strict.doubtful).toBeGreaterThan(0);
    expect(kept.doubtful).toBe(strict.doubtful);
    expect(kept.rows.size).toBe(strict.rows.size + strict.doubtful);
    expect(wrongRows(kept, rows).length).toBeLessThanOrEqual(kept.doubtful);
  });

  it('keeps its doubts while another range is read in between', async () => {
    const { disk } = await build();
    const clone = damaged(disk, filesBelow(disk, '/db').findLast((name) => name.endsWith('.sst')) ?? '', 5000);
    const inspection = openInspection(createDbEnv(8, clone), '/db', {});
    const salvaging = new Salvage(inspection, false);
    const keys: string[] = [];
    for (const { key } of salvaging.read(WHOLE)) {
      keys.push(String(Buffer.from(key)));
      expect([...salvaging.read(rangeOf(FAMILY_DEFAULT, { gte: 'z' }))]).toEqual([]);
    }
    salvaging.close();
    inspection.close();
    expect(keys).toEqual([...salvage(clone).rows.keys()]);
  });

  it('continues after an unreadable part of the disk', async () => {
    const { disk, rows } = await build();
    const tables = filesBelow(disk, '/db').filter((name) => name.endsWith('.sst'));
    const clone = disk.killClone();
    const [table = ''] = tables;
    const { open } = clone;
    clone.open = (path, mode) => {
      const file = open.call(clone, path, mode);
      if (path !== table) return file;
      const read = file.read.bind(file);
      file.read = (target, start, length, position) => {
        if (position <= 20_000 && position + length > 20_000) {
          throw new IoError({ op: 'read', path, errno: 'EIO' });
        }
        return read(target, start, length, position);
      };
      return file;
    };
    const found = salvage(clone);
    expect(wrongRows(found, rows)).toEqual([]);
    expect(found.rows.size).toBeLessThan(rows.size);
    expect(found.rows.size).toBeGreaterThan(0.9 * rows.size);
  });
});
