/** A watch and a follower pause, something makes the sequence numbers jump, and both resume. */

import { describe, expect, it } from 'vitest';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { replaceTextSteps } from '../../../src/base/files/replace-file.js';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { type ChangeIndex, decodeIndex, encodeIndex } from '../../../src/engine/changes/index-file.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { openDb } from '../../../src/library/embedded/open.js';
import type { Db } from '../../../src/library/types/embedded.js';
import type { Fault } from '../../../src/tools/sim/env/mem-faults.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv, text, TINY } from '../../engine/db-fixture.js';
import { shown, take } from '../../engine/watch/watch-fixture.js';
import { drive } from './log-fixture.js';

const HISTORY_MS = 60_000;
const OPTIONS = { ...TINY, changeHistoryMs: HISTORY_MS };
const rowsOf = (db: Db) => Array.from(db.scan(), ({ key, value }) => `${text(key)}=${text(value)}`);

class Program {
  env!: SimEnv;
  db!: Db;
  token = '';
  #processes = 0;

  static async start() {
    const program = new Program();
    await program.open();
    return program;
  }

  async open(fs?: MemFs) {
    const clock = new SimClock(fs && this.env.clock.nowMs() + 10);
    this.env = createDbEnv(++this.#processes, fs, { clock });
    this.db = await openDb(this.env, '/db', OPTIONS);
  }

  /** Kills the process, lets `change` alter the disk, and opens the database again. */
  async kill(change?: (fs: MemFs) => void) {
    const fs = this.env.fs.killClone();
    change?.(fs);
    await this.open(fs);
  }

  async restart(change?: (fs: MemFs) => void) {
    await drive(this.env.clock, this.db.close());
    await this.kill(change);
  }

  async followAndPause() {
    const follower = await this.db.followBackup('/backups');
    await this.db.put('a', '1');
    const watch = this.db.watch();
    this.token = watch.token as string;
    await watch.return();
    await drive(this.env.clock, follower.stop());
  }

  async ingest(key = 'in') {
    const writer = new TableWriter(this.env, `/tables-${key}`, {});
    writer.put(key, '1');
    await this.db.ingest((await writer.finish()).map(({ file }) => file));
  }

  async failWrite() {
    this.env.fs.injectFault({ op: 'write', path: '.wal', errno: 'ENOSPC' });
    await expect(this.db.put('failed', '1')).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
  }

  async expectRestore(at: number) {
    const env = createDbEnv(99, this.env.fs.killClone());
    expect((await restoreWith(env, '/backups', '/restored', { at })).warning).toBeUndefined();
    await using restored = await openDb(env, '/restored', TINY);
    expect(rowsOf(restored)).toEqual(rowsOf(this.db));
  }

  /**
   * Resumes both, checks a restore, and returns the gaps of the follower, and the changes or the error code of the
   * watch.
   */
  async resume() {
    const watch = this.db.watch({ after: this.token });
    const follower = await this.db.followBackup('/backups');
    await this.expectRestore(await drive(this.env.clock, follower.checkpoint()));
    await this.db.put('end', '');
    let changes: string[] | string = [];
    try {
      for await (const change of watch) {
        if (shown(change) === 'end=') break;
        changes.push(shown(change));
      }
    } catch (error) {
      changes = (error as { code: string }).code;
    }
    await drive(this.env.clock, this.db.close());
    return { gaps: follower.stats().gaps, changes };
  }
}

const GAP = { gaps: 1, changes: 'NOKV_HISTORY_GONE' };

/** Releases up to 0.7.0 keep no ledger. */
function removeLedger(fs: MemFs) {
  if (fs.stat('/db/changes/ledger.json')) fs.remove('/db/changes/ledger.json');
}

const changeIndex = (change: (index: ChangeIndex) => Partial<ChangeIndex>) => (fs: MemFs) => {
  const index = decodeIndex(fs.readFile('/db/changes/index.json')) as ChangeIndex;
  runBlocking(replaceTextSteps(fs, '/db/changes', 'index.json', encodeIndex({ ...index, ...change(index) })));
};

const INTERRUPTIONS: [string, (program: Program) => Promise<void>][] = [
  ['in the same process', () => Promise.resolve()],
  ['after a restart', (program) => program.restart()],
  ['after two kills', (program) => program.kill().then(() => program.kill())],
  ['after an upgrade', (program) => program.restart(removeLedger).then(() => program.restart())],
];

describe.each(INTERRUPTIONS)('%s', (_, interrupt) => {
  it.each([false, true])('an ingest beyond the retention is a gap (later write: %s)', async (writes) => {
    const program = await Program.start();
    await program.followAndPause();
    program.env.clock.advance(2 * HISTORY_MS);
    await program.ingest();
    // Another watch makes the database keep its history again.
    await program.db.watch().return();
    if (writes) await program.db.put('b', '1');
    await interrupt(program);
    expect(await program.resume()).toEqual(GAP);
  });

  it('failed writes and retained ingests are no gap', async () => {
    const program = await Program.start();
    await program.ingest('before the first watch');
    await program.followAndPause();
    await program.failWrite();
    await program.db.flush();
    await program.failWrite();
    await program.ingest();
    await program.failWrite();
    await program.db.put('b', '1');
    await program.failWrite();
    await interrupt(program);
    expect(await program.resume()).toEqual({ gaps: 0, changes: ['in=1', 'b=1'] });
  });
});

describe('a jump that the history does not explain', () => {
  const withoutIngests = changeIndex(() => ({ ingests: [] }));
  it.each<[string, (fs: MemFs) => void]>([
    ['a lost ingest', withoutIngests],
    ['a lost ingest of an earlier release', (fs) => (withoutIngests(fs), removeLedger(fs))],
    ['a lost segment', changeIndex(({ logs }) => ({ logs: logs.filter((_, i) => i !== 1) }))],
  ])('is a gap: %s', async (_, lose) => {
    const program = await Program.start();
    await program.followAndPause();
    await program.db.flush();
    await program.db.put('b', '1');
    await program.ingest();
    await program.db.put('c', '1');
    await program.db.compact();
    await program.kill(lose);
    expect(await program.resume()).toEqual(GAP);
  });

  it('is a gap if the tables of an ingest could not be retained', async () => {
    const program = await Program.start();
    await program.followAndPause();
    const watch = program.db.watch();
    program.env.fs.injectFault({ op: 'link', path: '.sst', errno: 'EIO' });
    await program.ingest();
    await expect(watch.next()).rejects.toMatchObject({ code: GAP.changes });
    await program.restart();
    expect(await program.resume()).toEqual(GAP);
  });
});

describe.each([false, true])('while an ingest syncs its edit (watched before: %s)', (wasWatched) => {
  it('a new watch and a new follower get its rows', async () => {
    const program = await Program.start();
    const { db, env } = program;
    await db.put('a', '1');
    if (wasWatched) await db.watch().return();
    const held: (() => void)[] = [];
    const syncing = new Promise<void>((resolve) => {
      env.fs.syncMode = 'manual';
      env.fs.onPendingSync = (sync) => {
        const isEdit = sync.path.includes('MANIFEST') && text(env.fs.peek(sync.path))?.includes('"ingest"');
        if (isEdit !== true) return queueMicrotask(() => sync.complete());
        held.push(() => sync.complete());
        env.fs.syncMode = 'microtask';
        resolve();
      };
    });
    const ingesting = program.ingest();
    await syncing;
    const watch = db.watch();
    const after = watch.token as string;
    const follower = await db.followBackup('/backups');
    await env.clock.run(100);
    expect(rowsOf(db)).toEqual(['a=1']);
    for (const complete of held) complete();
    await ingesting;
    await db.put('b', '1');
    expect(await take(watch, 2)).toEqual(['in=1', 'b=1']);
    await program.expectRestore(await drive(env.clock, follower.checkpoint()));
    expect(follower.stats().gaps).toBe(0);
    await program.kill();
    expect(await take(program.db.watch({ after }), 2)).toEqual(['in=1', 'b=1']);
    await program.db.close();
  });
});

it('an unretained ingest of an earlier release is a gap, also among empty segments and in a rewritten manifest', async () => {
  const program = await Program.start();
  const watch = program.db.watch();
  const after = watch.token as string;
  await watch.return();
  await program.ingest();
  await program.db.parts.tree.rewriteManifest();
  await program.restart((fs) => (changeIndex(() => ({ ingests: [] }))(fs), removeLedger(fs)));
  await using db = program.db;
  await db.put('b', '1');
  await expect(db.watch({ after }).next()).rejects.toMatchObject({ code: GAP.changes });
});

it('a watch that begins while a flush retains its segment does not cost the history at the next kill', async () => {
  const program = await Program.start();
  await program.followAndPause();
  const { db, env } = program;
  env.fs.onOperation = ({ op }) => {
    if (op === 'link') queueMicrotask(() => void db.watch().return());
  };
  await db.put('b', '1');
  await db.flush();
  await program.kill();
  expect(await program.resume()).toEqual({ gaps: 0, changes: ['b=1'] });
});

it('a kill at any step of an open is no gap', async () => {
  const program = await Program.start();
  await program.followAndPause();
  // The ingest is positioned at a segment without records.
  await program.ingest();
  await program.db.flush();
  const env = createDbEnv(50, program.env.fs.killClone(), { clock: program.env.clock });
  const disks: MemFs[] = [];
  env.fs.onOperation = ({ op }, phase) => {
    if (phase === 'after' && (op === 'write' || op === 'rename')) disks.push(env.fs.killClone());
  };
  await (await openDb(env, '/db', OPTIONS)).close();
  for (const disk of disks) {
    await program.open(disk);
    expect(await take(program.db.watch({ after: program.token }), 1)).toEqual(['in=1']);
    await program.db.close();
  }
});

it.each([false, true])(
  'an ingest that never happened is not delivered after a full disk (killed: %s)',
  async (isKilled) => {
    const program = await Program.start();
    await program.followAndPause();
    await program.db.put('b', '1');
    const fill = (fs: MemFs, path: string) => fs.injectFault({ op: 'write', path, times: Infinity, errno: 'ENOSPC' });
    const { fs } = program.env;
    let killed: MemFs | undefined;
    const faults: Fault[] = [];
    fs.onOperation = () => {
      const index = fs.peek('/db/changes/index.json');
      if (killed !== undefined || !text(index)?.includes('seqBase')) return;
      killed = fs.killClone();
      faults.push(fill(fs, '/db'), fill(killed, '/db/changes'));
      // A flush would save the index again.
      for (const disk of [fs, killed]) fill(disk, '.sst');
    };
    await expect(program.ingest()).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    if (isKilled) await program.open(killed);
    for (const fault of faults) fault.cancel();
    // These writes get the sequence numbers that the ingest had.
    await program.db.put('c', '1');
    await program.db.put('d', '1');
    await program.kill();
    expect(await program.resume()).toEqual(GAP);
  },
);

it('processes that exit right after the open do not pile up WAL segments', async () => {
  const program = await Program.start();
  await program.followAndPause();
  await program.db.put('b', '1');
  for (let i = 0; i < 20; i++) {
    await program.kill();
    expect(program.db.parts.tree.manifest.version.wals.size).toBeLessThan(10);
  }
  expect(await program.resume()).toEqual({ gaps: 0, changes: ['b=1'] });
});
