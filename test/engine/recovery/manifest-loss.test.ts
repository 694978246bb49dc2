/**
 * Corruption can truncate a manifest so that the remainder is still valid. A reader that trusted it would miss data,
 * and a writer would delete all newer files. The logs beside the manifest reveal the loss.
 */

import { beforeAll, describe, expect, it } from 'vitest';
import type { Env } from '../../../src/base/env.js';
import { CorruptionError } from '../../../src/base/errors.js';
import { openDb } from '../../../src/engine/db.js';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import { type LoadedManifest, loadManifest } from '../../../src/engine/manifest/manifest-reader.js';
import { checkLeftOverLogs } from '../../../src/engine/recovery/left-over-logs.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { truncate } from '../../support/files.js';
import { rejectionOf } from '../../support/outcomes.js';
import { createDbEnv, openSim, rowsOf, TINY, WORKDIR } from '../db-fixture.js';
import { diskOf } from '../inspect/disk-state.js';
import { openForTest } from '../open-for-test.js';

const MANIFEST = `${WORKDIR}/MANIFEST-000001`;

interface Killed {
  readonly fs: MemFs;
  readonly rows: readonly string[];
  /** The lengths at which the truncated manifest is still valid. */
  readonly ends: readonly number[];
}

/** Creates tables, value-log segments and two non-empty logs, and kills the process. */
async function killedWorkdir(rounds: number): Promise<Killed> {
  const { db, env } = await openSim({ ...TINY, valueThreshold: 400, autoCompaction: false });
  for (let round = 0; round < rounds; round++) {
    for (let i = 0; i < 50; i++) await db.put(`key${i}`, `${round}`.repeat(i % 5 === 0 ? 600 : 60));
    await db.flush();
  }
  for (let i = 0; i < 10; i++) await db.put(`late${i}`, 'x'.repeat(i % 5 === 0 ? 600 : 60));
  const rows = rowsOf(db.scan());
  const fs = env.fs.killClone();
  const { chains } = loadManifest(fs, WORKDIR, env.host.bootId) ?? { chains: new Map() };
  await db.close();
  return { fs, rows, ends: [...chains.keys()] };
}

function cutTo(fs: MemFs, bytes: number): MemFs {
  const cut = fs.clone();
  truncate(cut, MANIFEST, bytes);
  return cut;
}

/** Returns the environment of a later process in the same boot. */
function later(fs: MemFs): Env {
  return createDbEnv(7, fs);
}

async function rowsIn(fs: MemFs, readOnly: boolean): Promise<string[]> {
  const db = await openDb(later(fs), WORKDIR, { ...TINY, readOnly, autoCompaction: false });
  try {
    return rowsOf(db.scan());
  } finally {
    await db.close();
  }
}

/** Like `later`, but the file system switches from `before` to `after` when the workdir is listed. */
function movingOn(before: MemFs, after: MemFs): Env {
  const env = later(after);
  let current = before;
  const fs = new Proxy(after, {
    get: (_, name) => {
      if (name === 'list') current = after;
      const member: unknown = Reflect.get(current, name, current);
      return typeof member === 'function' ? (member.bind(current) as unknown) : member;
    },
  });
  return { ...env, fs };
}

// With one flush, the newest log was created when only the first edits were durable.
describe.each([1, 2])('a truncated manifest, %i flushes', (rounds) => {
  let killed: Killed;
  const cuts = (): number[] => {
    const all = killed.ends.slice(1, -1);
    return all.flatMap((end) => [end, end + 1, end + 30]);
  };

  beforeAll(async () => {
    killed = await killedWorkdir(rounds);
  });

  it('is accepted as long as it is complete', async () => {
    expect(await rowsIn(killed.fs.clone(), true)).toEqual(killed.rows);
    expect((await checkWorkdir(later(killed.fs.clone()), WORKDIR)).is_sound).toBe(true);
    expect(await rowsIn(killed.fs.clone(), false)).toEqual(killed.rows);
    expect(killed.ends.length).toBeGreaterThan(4);
  });

  it('is refused by a writer, which removes nothing, unless nothing is lost', async () => {
    let refused = 0;
    for (const bytes of cuts()) {
      const fs = cutTo(killed.fs, bytes);
      const before = diskOf(fs, WORKDIR).filter((line) => !line.includes('LOCK'));
      const error = await rejectionOf(
        rowsIn(fs, false).then((rows) => {
          expect(rows, `cut to ${bytes}`).toEqual(killed.rows);
        }),
      );
      if (error === undefined) continue;
      expect(error, `cut to ${bytes}`).toBeInstanceOf(CorruptionError);
      expect(diskOf(fs, WORKDIR).filter((line) => !line.includes('LOCK'))).toEqual(before);
      refused++;
    }
    expect(refused).toBeGreaterThan(4);
  });

  it('names the manifest and its end offset if the record of a log was lost', async () => {
    const [, snapshotEnd = 0] = killed.ends;
    const error = await rejectionOf(rowsIn(cutTo(killed.fs, snapshotEnd), false));
    expect(error).toMatchObject({ file: MANIFEST, offset: snapshotEnd });
  });

  it('is refused by a read-only open, too', async () => {
    for (const bytes of cuts()) {
      const error = await rejectionOf(
        rowsIn(cutTo(killed.fs, bytes), true).then((rows) => {
          expect(rows, `cut to ${bytes}`).toEqual(killed.rows);
        }),
      );
      if (error !== undefined) expect(error, `cut to ${bytes}`).toBeInstanceOf(CorruptionError);
    }
  });

  it('is found by a check wherever a writer refuses it', async () => {
    for (const bytes of cuts()) {
      const error = await rejectionOf(rowsIn(cutTo(killed.fs, bytes), false));
      const report = await checkWorkdir(later(cutTo(killed.fs, bytes)), WORKDIR);
      expect(report.is_sound, `cut to ${bytes}`).toBe(error === undefined);
    }
  });

  it('is a valid result of a power loss if its end was not synced', async () => {
    const { db, env } = await openSim(TINY);
    await db.put('a', '1');
    const after = env.fs.crashClone(LOSE_UNSYNCED);
    await db.close();
    expect((await checkWorkdir(later(after.clone()), WORKDIR)).is_sound).toBe(true);
    expect(await rowsIn(after.clone(), true)).toEqual([]);
    expect(await rowsIn(after, false)).toEqual([]);
  });
});

describe('a log that a live writer adds meanwhile', () => {
  it.each([4096, 1_000_000])('is not mistaken for a loss, with a manifest rewrite above %i bytes', async (limit) => {
    const { db, env } = await openForTest({ ...TINY, manifestRewriteBytes: limit });
    await db.put('a', '1');
    await db.flush();
    const before = env.fs.clone();
    for (let i = 0; i < 12; i++) {
      await db.put('a', '2');
      await db.flush();
      await db.put('a', '3');
      const after = env.fs.clone();
      // This imitates a reader that is delayed between reading the manifest and listing the logs.
      const report = await checkWorkdir(movingOn(before.clone(), after.clone()), WORKDIR);
      expect(report.findings.filter(({ kind }) => kind === 'damage')).toEqual([]);
      await using reader = await openDb(movingOn(before.clone(), after.clone()), WORKDIR, {
        readOnly: true,
      });
      expect(rowsOf(reader.scan())[0]).toMatch(/^a=[123]$/);
    }
  });

  it('does not match the old manifest, but matches the current one', async () => {
    const { db, env } = await openForTest(TINY);
    const load = (): LoadedManifest => {
      const loaded = loadManifest(env.fs, WORKDIR, env.host.bootId);
      if (loaded === undefined) throw new Error('no manifest');
      return loaded;
    };
    const before = load();
    await db.put('a', '1');
    await db.flush();
    await db.put('a', '2');
    expect(() => {
      checkLeftOverLogs(env, WORKDIR, before);
    }).toThrow(CorruptionError);
    expect(() => {
      checkLeftOverLogs(env, WORKDIR, before, () => before);
    }).toThrow(CorruptionError);
    checkLeftOverLogs(env, WORKDIR, before, load);
  });
});
