/** What the commands on a workdir show, and what they say about a workdir that they cannot read. */

import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { crc32 } from '../../../src/base/bytes/crc32.js';
import { LOG_HEADER_BYTES } from '../../../src/base/record-log/record-log.js';
import { fold } from '../../../src/cli/format/fold.js';
import Check from '../../../src/commands/check.js';
import Compact from '../../../src/commands/compact.js';
import Count from '../../../src/commands/count.js';
import Doctor from '../../../src/commands/doctor.js';
import Export from '../../../src/commands/export.js';
import Find from '../../../src/commands/find.js';
import ManifestCheck from '../../../src/commands/manifest/check.js';
import Manifest from '../../../src/commands/manifest/index.js';
import RaftDump from '../../../src/commands/raft/dump.js';
import Regions from '../../../src/commands/regions.js';
import Repair from '../../../src/commands/repair.js';
import Space from '../../../src/commands/space.js';
import SstInspect from '../../../src/commands/sst/inspect.js';
import Stats from '../../../src/commands/stats.js';
import VlogGc from '../../../src/commands/vlog/gc.js';
import Vlog from '../../../src/commands/vlog/index.js';
import WalDump from '../../../src/commands/wal/dump.js';
import { open } from '../../../src/index.js';
import { COUNTED_ENTRIES_MAX } from '../../../src/tools/diagnose/inspect/workdir-overview.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { type Answer, runInProcess, type Runnable } from '../support/in-process.js';

let workdir: string;

beforeEach(() => {
  vi.stubEnv('NOKV_QUIET', '1');
  workdir = join(temporaryDirectory(), 'data');
});

const useSample = (): void => cpSync(join(import.meta.dirname, 'testdata/workdir'), workdir, { recursive: true });
const piped = (command: Runnable, ...argv: string[]): Promise<Answer> =>
  runInProcess(command, [...argv, '--workdir', workdir]);
const shown = async (command: Runnable, ...argv: string[]): Promise<string> =>
  (await runInProcess(command, [...argv, '--workdir', workdir], true)).stdout;

/** Gives a log the format version of a later release. Without a new checksum, the header is corrupt instead. */
function raiseFormat(name: string, hasChecksum = true): void {
  const bytes = readFileSync(join(workdir, name));
  bytes.writeUInt16LE(99, 8);
  if (hasChecksum) bytes.writeUInt32LE(crc32(bytes, 0, LOG_HEADER_BYTES - 4), LOG_HEADER_BYTES - 4);
  writeFileSync(join(workdir, name), bytes);
}

describe('the reports', () => {
  it('stats begins with the overview, and has no dashes', async () => {
    useSample();
    expect((await shown(Stats)).replace(/ \(.* free\)/, '')).toMatchInlineSnapshot(`
      "rows        47
      size        29.6 KiB on disk
      format      1 (the newest is 5)
      mode        standalone (an embedded database)
      in use      no, closed cleanly

      LEVEL  FILES     SIZE  SCORE  R-AMP  ENTRIES  DELETES  STALE   VALUES
      L6         1  2.9 KiB   0.00      1       50        0    0 B  5.3 KiB
      total      1  2.9 KiB             1       50        0    0 B  5.3 KiB

      entries     54, including old versions and deletes
      value log   1 segment, 21.6 KiB, 73% garbage, 0 to collect, 0 to remove
      WAL         1 segment, 437 B, replay estimate 1.0 ms
      compaction  0 levels due, max score 0.00

      Garbage leaves out deleted, overwritten and expired values until a compaction
      drops their rows. "nokv space" counts them too.
      "
    `);
  });

  it('stats names the format of the WAL where it is newer than that of the workdir', async () => {
    await (await open(workdir)).close();
    expect(await shown(Stats)).toMatch(/^format +5, with a WAL of format 6$/m);
  });

  it('stats names the process that has the workdir open, and marks an estimate', async () => {
    const db = await open(workdir);
    try {
      expect(await shown(Stats)).toMatch(/^rows +0\n[^]*^in use +yes, by pid \d+/m);
      const keys = Array.from({ length: COUNTED_ENTRIES_MAX + 1 }, (_, i) => String(i));
      while (keys.length > 0) await db.batch(keys.splice(0, 5000).map((key) => ({ type: 'put', key, value: '' })));
      await db.flush();
      expect(await shown(Stats)).toMatch(/^rows +about 100,001 /);
      await db.collection('users').put('ada', '');
      await db.flush();
      expect(await shown(Stats)).toMatch(
        /^rows +about [\d,]+ outside collections .*\ncollections +about [\d,]+ stored/,
      );
    } finally {
      await db.close();
    }
  });

  it('stats counts the same rows as count, and the stored keys of collections apart', async () => {
    const db = await open(workdir);
    await db.put('a', '');
    await db.put(Uint8Array.of(0xff, 0xff, 1), '');
    await db.close();
    expect(await shown(Count)).toBe('2\n');
    expect(await shown(Stats)).toMatch(/^rows +2\nsize/);
    const again = await open(workdir);
    await again.del(Uint8Array.of(0xff, 0xff, 1));
    for (const key of ['ada', 'bob', 'eve']) await again.collection('users').put(key, '');
    await again.close();
    expect(await shown(Count)).toBe('1\n');
    expect(await shown(Stats)).toMatch(/^rows +1 outside collections\ncollections +3 stored keys/);
  });

  it('stats names the store of a node, and claims no number of rows for it', async () => {
    useSample();
    writeFileSync(join(workdir, 'MODE.json'), '{"mode":"cluster","cluster_id":"c","store_id":2}');
    expect(await shown(Stats)).toMatch(/^size .*\nformat .*\nmode +cluster \(store 2 of cluster c\)/);
  });

  it('manifest, vlog and vlog gc print tables with units, and bars', async () => {
    useSample();
    expect(await shown(Manifest)).toMatchInlineSnapshot(`
      "manifest    MANIFEST-000001, 4.7 KiB, 16 edits
      format      1
      closed      cleanly
      sequence    205 at the last flush or close
      next file   18

      LEVEL  KEY SPACE
      L6     ████████████████████████████████████████████████████████████████████████
             user:000                                                        user:049
             █▒ tables, alternating   · no table

      LEVEL  FILES     SIZE   VALUES  FILE NUMBERS
      L6         1  2.9 KiB  5.3 KiB  17

      WAL         SIZE  STATE
      00015.wal  437 B  sealed

      VALUE LOG   BUCKET      SIZE  DISCARDED  STATE
      00003.vlog       0  21.6 KiB   15.8 KiB  sealed
      "
    `);
    expect(await shown(Vlog)).toMatchInlineSnapshot(`
      "SEGMENT     BUCKET      SIZE     LIVE   GARBAGE  SHARE                 VERDICT
      00003.vlog       0  21.6 KiB  5.7 KiB  15.8 KiB    73%  ██████████░░░  in-memory

      █           garbage, beside ░ live values
      in-memory   unflushed writes may point into it, so it waits for a flush

      Garbage leaves out deleted, overwritten and expired values until a compaction
      drops their rows. "nokv space" counts them too.
      "
    `);
    expect(await shown(VlogGc, '--ratio', '0.4')).toMatchInlineSnapshot(`
      "SEGMENT     BUCKET      SIZE     LIVE   GARBAGE  SHARE                   VERDICT
      00003.vlog       0  21.6 KiB  5.3 KiB  16.2 KiB    76%  ███████████░░░░  collect

      █           garbage, beside ░ live values
      collect     at least 40% is garbage, so a collection rewrites it

      returned 20.8 KiB: 21.6 KiB before, 765 B after
      "
    `);
  });

  it('vlog gc does not call unflushed values garbage, and says why it returned nothing', async () => {
    const db = await open(workdir);
    await db.put(Buffer.from('key'), Buffer.alloc(100_000, 1));
    await db.close();
    const text = await shown(VlogGc);
    expect(text).toMatch(/^\d+\.vlog .* 0 B +0% +░+ +keep$/m);
    expect(text).toContain('"nokv compact"');
    expect((await piped(VlogGc)).stdout).toContain('nokv compact');
  });

  it('an empty listing says so, and an empty dump does so on standard error', async () => {
    await (await open(workdir)).close();
    for (const command of [Vlog, VlogGc, SstInspect]) {
      expect((await piped(command)).stdout).toMatch(/^The.* no /);
    }
    expect(await shown(Space)).toContain('There is no space to reclaim.');
    vi.stubEnv('NOKV_QUIET', '0');
    for (const command of [WalDump, RaftDump]) {
      expect(await piped(command)).toMatchObject({ stdout: '', stderr: expect.stringMatching(/^The.* no /) });
    }
  });

  it('a unit stays with its number', () => {
    expect(fold('below 50 %', 9)).toEqual(['below', '50 %']);
    expect(fold('about 1.5 MiB in all 12 ms', 9)).toEqual(['about', '1.5 MiB', 'in all', '12 ms']);
    expect(fold('about 15 segments', 9)).toEqual(['about 15', 'segments']);
  });
});

/** Writes one value of 100 KiB eleven times, and leaves the writes in the WAL. */
async function overwritePhoto(isWatched: boolean): Promise<void> {
  await using db = await open(workdir, { compression: 'none' });
  if (isWatched) db.watch();
  for (let i = 0; i < 11; i++) await db.put('photo', new Uint8Array(102_400));
}

it('space and compact tell live values from garbage before a flush', async () => {
  await overwritePhoto(false);
  const text = await shown(Space);
  expect(text).toMatch(/^live values +100 KiB/m);
  expect(text).toMatch(/^value log garbage +1000 KiB/m);
  expect(text).toMatch(/^compact +1000 KiB/m);
  expect(await shown(Compact)).toMatch(/^garbage in it +1000 KiB +0 B$/m);
});

it('compact, vlog gc and space say how much garbage the change history keeps', async () => {
  await overwritePhoto(true);
  for (const command of [Compact, VlogGc, Space]) {
    const text = await shown(command);
    expect(text).toMatch(/change history of watchers keeps 1000 KiB of the value log garbage/);
    expect(text).not.toMatch(/no space to reclaim|nokv compact/);
    expect((await piped(command)).stdout).toContain('of watchers keeps');
  }

  const reopened = await open(workdir, { changeHistoryMs: 0 });
  await reopened.compact();
  await reopened.close();
  expect(await shown(Space)).not.toMatch(/of watchers keeps|value log garbage/);
});

it('regions says that an embedded database has none', async () => {
  useSample();
  const { status, stderr } = await piped(Regions);
  expect(status).toBe(10);
  expect(stderr).toContain('is an embedded database, so it has no regions [NOKV_MODE]');
  expect(stderr).not.toContain('finish');
});

describe('a workdir of a newer format', () => {
  const READERS: [Runnable, ...string[]][] = [
    [Stats],
    [Manifest],
    [ManifestCheck],
    [Check],
    [Doctor],
    [Space],
    [Vlog],
    [Find, 'user:005'],
    [Export, '--skip-damaged'],
  ];

  it('is not called damaged, and its files are not called orphans', async () => {
    useSample();
    raiseFormat('MANIFEST-000001');
    for (const [command, ...argv] of READERS) {
      const { status, stdout, stderr } = await piped(command, ...argv);
      expect(status).toBe(10);
      expect(stdout + stderr).not.toMatch(/damage|^orphan|nothing refers|all files checked/im);
    }
    expect(await shown(Stats)).not.toMatch(/^(rows|entries)/m);
    expect(await shown(Vlog)).toMatch(/^format +MANIFEST/);
  });

  it('is refused by repair, which creates nothing', async () => {
    useSample();
    raiseFormat('MANIFEST-000001');
    const [before, out] = [readdirSync(workdir), `${workdir}-out`];
    expect(await piped(Repair, '--out', out)).toMatchObject({ status: 10, stdout: '' });
    expect(existsSync(out)).toBe(false);
    expect(readdirSync(workdir)).toEqual(before);
  });

  it('is not called damaged by repair if only a log is newer', async () => {
    useSample();
    raiseFormat('00015.wal');
    const { status, stderr } = await piped(Repair, '--out', `${workdir}-out`);
    expect(status).toBe(10);
    expect(stderr).toContain('some files have a newer format');
  });
});

it('the files of a corrupt manifest are not called orphans', async () => {
  useSample();
  raiseFormat('MANIFEST-000001', false);
  for (const command of [Check, ManifestCheck, Space]) {
    const { status, stdout } = await piped(command);
    expect(status).toBe(6);
    expect(stdout).not.toMatch(/^orphan/m);
  }
});

it('stats says that the rows of a corrupt table cannot be counted', async () => {
  useSample();
  const table = readFileSync(join(workdir, '00017.sst'));
  writeFileSync(join(workdir, '00017.sst'), table.fill(0xff, 100, 110));
  expect(await shown(Stats)).toMatch(/^rows +cannot be counted.*"nokv check"/);
});

it.each([true, false])(
  'space names the ratio that reclaims a third of garbage (compacted: %s)',
  async (isCompacted) => {
    {
      await using db = await open(workdir, { compression: 'none', autoCompaction: false });
      for (let i = 0; i < 30; i++) await db.put(`photo:${i}`, crypto.getRandomValues(new Uint8Array(10_240)));
      await db.flush();
      for (let i = 0; i < 30; i += 3) await db.del(`photo:${i}`);
      if (isCompacted) await db.compact();
    }
    expect(await shown(Space)).toMatch(/^vlog gc --ratio 0\.3 +100 KiB/m);
    await piped(Compact);
    expect((await piped(VlogGc, '--ratio', '0.3')).stdout).toMatch(/^returned 100 KiB/m);
    expect(await shown(Space)).toContain('There is no space to reclaim.');
  },
);
