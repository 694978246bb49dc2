/** planMigration names every blocker and how to fix it, and does not change the disk. */

import { describe, expect, it } from 'vitest';
import { crc32 } from '../../../src/base/bytes/crc32.js';
import { IoError } from '../../../src/base/errors.js';
import { MIB } from '../../../src/base/limits.js';
import { FORMAT_EXTENDED } from '../../../src/base/record-log/format-version.js';
import { shellWord } from '../../../src/base/text/shell-word.js';
import { runWhole } from '../../../src/base/time/sliced-work.js';
import { openDb } from '../../../src/engine/db.js';
import { writeMode } from '../../../src/engine/files/mode-file.js';
import { type Plan, type PlanFacts, planMigration } from '../../../src/tools/migrate/plan.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { createFile } from '../../support/files.js';

const WORKDIR = '/it is data';
const PLACE = `--workdir ${shellWord(WORKDIR)}`;
const REPAIR = `"nokv check ${PLACE}" shows all of it, "nokv repair ${PLACE} --out NEW" saves the rest`;
const FACTS: PlanFacts = {
  holder: undefined,
  obstacle: undefined,
  owner: undefined,
  findings: undefined,
};

async function filled(version?: number): Promise<SimEnv> {
  const env = createDbEnv();
  const db = await openDb(env, WORKDIR, { valueThreshold: 100 });
  await db.put('a', 'v'.repeat(500));
  await db.flush();
  await db.put('b', 'in the log', version === undefined ? {} : { version });
  await db.close();
  return createDbEnv(2, env.fs);
}

function pathOf(fs: MemFs, extension: string, directory = WORKDIR): string {
  const name = fs.list(directory).find((one) => one.includes(extension));
  if (name === undefined) throw new Error(`no ${extension}`);
  return `${directory}/${name}`;
}

function change(fs: MemFs, path: string, edit: (bytes: Uint8Array) => Uint8Array): void {
  const bytes = edit(fs.readFile(path).slice());
  fs.remove(path);
  createFile(fs, path, bytes);
}

/** Changes a header to a format version that no kind of log has yet. */
function newer(bytes: Uint8Array): Uint8Array {
  bytes[8] = FORMAT_EXTENDED + 1;
  new DataView(bytes.buffer, bytes.byteOffset).setUint32(124, crc32(bytes, 0, 124), true);
  return bytes;
}

function older(bytes: Uint8Array): Uint8Array {
  bytes[8] = 0;
  new DataView(bytes.buffer, bytes.byteOffset).setUint32(124, crc32(bytes, 0, 124), true);
  return bytes;
}

const flipped = (bytes: Uint8Array): Uint8Array => {
  const at = Math.floor(bytes.length * 0.6);
  bytes[at] = (bytes[at] as number) ^ 255;
  return bytes;
};

function plan(env: SimEnv, facts: Partial<PlanFacts> = {}): Plan {
  const changes: string[] = [];
  env.fs.onOperation = ({ op, path }) => changes.push(`${op} ${path}`);
  const found = runWhole(planMigration(env, WORKDIR, { ...FACTS, ...facts }));
  env.fs.onOperation = undefined;
  expect(changes).toEqual([]);
  return found;
}

describe('planMigration', () => {
  it('names the next command if there is no blocker', async () => {
    expect(plan(await filled())).toEqual({
      workdir: WORKDIR,
      mode: 'standalone',
      eligible: true,
      blockers: [],
      warnings: [],
      next: `nokv migrate init ${PLACE}`,
    });
  });

  it.each<[string, (fs: MemFs) => void, string]>([
    ['a corrupt log', (fs) => change(fs, pathOf(fs, '.wal'), flipped), REPAIR],
    ['a corrupt manifest', (fs) => change(fs, pathOf(fs, 'MANIFEST'), flipped), REPAIR],
    ['a corrupt CURRENT', (fs) => change(fs, pathOf(fs, 'CURRENT'), flipped), REPAIR],
    ['a missing CURRENT', (fs) => fs.remove(pathOf(fs, 'CURRENT')), REPAIR],
    ['a missing table', (fs) => fs.remove(pathOf(fs, '.sst')), REPAIR],
    ['a missing log', (fs) => fs.remove(pathOf(fs, '.wal')), REPAIR],
    ['the end of a table', (fs) => change(fs, pathOf(fs, '.sst'), (all) => all.subarray(9)), REPAIR],
    ['a missing value log', (fs) => fs.remove(pathOf(fs, '.vlog', `${WORKDIR}/vlog/bucket-000`)), REPAIR],
    ['a newer log', (fs) => change(fs, pathOf(fs, '.wal'), newer), 'use the version of nokv that'],
    ['a newer manifest', (fs) => change(fs, pathOf(fs, 'MANIFEST'), newer), 'newer'],
    ['an older manifest', (fs) => change(fs, pathOf(fs, 'MANIFEST'), older), 'unknown format version'],
    ['a small disk', (fs) => fs.setCapacity(100_000), 'free some space'],
    [
      'a MODE.json in UTF-16',
      (fs) => {
        change(fs, pathOf(fs, 'CURRENT'), (same) => same);
        createFile(fs, `${WORKDIR}/MODE.json`, Buffer.from('{"mode":"standalone"}', 'utf16le'));
      },
      'move it aside if the directory was never migrated',
    ],
    [
      'the Raft log of a store that has lost its MODE.json',
      (fs) => {
        fs.makeDirectory(`${WORKDIR}/raft`);
        fs.open(`${WORKDIR}/raft/00001.rlog`, 'create').close();
      },
      '{"mode":"cluster","store_id":N}',
    ],
  ])('is stopped by %s', async (_what, damage, fix) => {
    const env = await filled();
    damage(env.fs);
    const { eligible, blockers, next } = plan(env);
    expect({ eligible, next }).toEqual({ eligible: false, next: '' });
    expect(blockers).toEqual([expect.stringContaining(fix)]);
  });

  it('explains a version that is ahead of the clock', async () => {
    const { blockers, warnings } = plan(await filled(9e15));
    expect(blockers).toEqual([expect.stringMatching(/^version 9000000000000000 is not below/)]);
    expect(blockers[0]).toContain(`"nokv export ${PLACE} --out rows.jsonl"`);
    expect(warnings).toHaveLength(1);
  });

  it.each([
    ['the WAL', 100, false],
    ['the value log', 100, true],
    ['a table', 32 * MIB, true],
  ])('warns of a value that is too large for a write, in %s', async (_, valueThreshold, isFlushed) => {
    const env = createDbEnv();
    const db = await openDb(env, WORKDIR, { valueThreshold });
    await db.put('a', 'v'.repeat(500));
    await db.put('large', new Uint8Array(16 * MIB));
    if (isFlushed) await db.flush();
    await db.close();
    expect(plan(createDbEnv(2, env.fs))).toMatchObject({
      eligible: true,
      warnings: [expect.stringContaining('limit of 16 MiB, such as 16.0 MiB under the key large')],
    });
  });

  it('relies on the host for the lock holder and the permissions of the directory', async () => {
    const env = await filled();
    const { blockers } = plan(env, {
      holder: 'pid 7',
      obstacle: new IoError({ op: 'change', path: '/x', errno: 'EROFS' }),
    });
    expect(blockers).toEqual([
      'held by pid 7: stop that process, and run this again',
      '/x is on a disk that is mounted read-only: mount it for writing',
    ]);
    expect(plan(env, { owner: 1000 }).warnings[0]).toContain('it belongs to user 1000');
  });

  it('does not ask to stop the node of a replica', async () => {
    const env = await filled();
    writeMode(env.fs, WORKDIR, { mode: 'cluster' });
    const { blockers } = plan(env, { holder: 'pid 7' });
    expect(blockers).toEqual([expect.stringContaining('it is a replica already')]);
  });

  it('warns if its disk has no room for the snapshot that another node needs', async () => {
    const env = await filled();
    env.fs.setCapacity(env.fs.usedBytes + MIB + 500);
    expect(plan(env)).toMatchObject({
      eligible: true,
      warnings: [expect.stringContaining('while another node gets its copy')],
    });
  });
});
