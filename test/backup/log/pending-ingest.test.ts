/**
 * An ingest is pending while its manifest edit waits for a sync. Followers, watches, backups and readers must not show
 * it until then.
 */

import { describe, expect, it } from 'vitest';
import { type Chain, openChains } from '../../../src/backup/log/chain.js';
import {
  type ClosedChunk,
  encodeChunk,
  transactionsOf,
  writeChange,
  writeTransaction,
} from '../../../src/backup/log/chunk.js';
import type { RestoreChoice } from '../../../src/backup/restore/restore-source.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { ByteWriter } from '../../../src/base/bytes/byte-writer.js';
import type { Watch } from '../../../src/base/rows/change.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import type { PendingSync } from '../../../src/tools/sim/env/mem-operation.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import { createDbEnv, text, TINY } from '../../engine/db-fixture.js';
import { shown } from '../../engine/watch/watch-fixture.js';
import { LocalMachine } from '../../library/multi-process/local-machine.js';

const TARGET = '/backups';
const rowsOf = (db: Db) => Array.from(db.scan(), ({ key, value }) => `${text(key)}=${text(value)}`);

/** Collects the changes of a watch until it ends. */
function collect(watch: Watch): string[] {
  const changes: string[] = [];
  const read = async () => {
    for await (const change of watch) changes.push(shown(change));
  };
  read().catch((error: unknown) => changes.push(String(error)));
  return changes;
}

/** A database with the row `a`. If it is shared, `db` is a member that does not run the owner. */
async function start(isShared: boolean, disk?: MemFs, nowMs?: number) {
  const machine = new LocalMachine(disk, { clock: new SimClock(nowMs) });
  const { fs, clock } = machine;
  fs.syncMode = 'microtask';
  const settled = <T>(work: Promise<T>) => machine.settled(work);
  const { env } = machine.start();
  if (isShared) await settled(machine.open(TINY));
  const db = await settled(openBytes(env, '/db', { ...TINY, multiProcess: isShared }));
  if (disk === undefined) await settled(db.put('a', '1'));

  /** Lasts for two polls of a follower. */
  const pass = () => machine.settled(clock.sleep(2100), 300);

  /**
   * Starts an ingest, and holds the sync of its edit. Later syncs of the manifest would make the edit durable, so they
   * are held too, unless `isOvertaken` is set. Returns a function that ends the held syncs, and waits for the ingest.
   */
  async function beginIngest(key: string, isOvertaken = false) {
    const writer = new TableWriter(env, `/tables-${key}`, {});
    writer.put(key, '1');
    const files = (await writer.finish()).map(({ file }) => file);
    const edits = (path: string) => text(fs.peek(path))?.split('"ingest"').length ?? 0;
    const manifest = `/db/${fs.list('/db').find((name) => name.startsWith('MANIFEST'))}`;
    const before = edits(manifest);
    const held: PendingSync[] = [];
    fs.syncMode = 'manual';
    fs.onPendingSync = (sync) => {
      const isAfterEdit = edits(manifest) > before;
      const isHeld = isAfterEdit && !(isOvertaken && held.length > 0);
      if (sync.path === manifest && isHeld) held.push(sync);
      else queueMicrotask(() => sync.complete());
    };
    const ingesting = db.ingest(files);
    ingesting.catch(() => undefined);
    while (held.length === 0) await machine.quiet();
    await pass();
    return async (errno?: string) => {
      fs.syncMode = 'microtask';
      for (const sync of held) {
        if (errno === undefined) sync.complete();
        else sync.fail(errno);
      }
      await settled(ingesting);
    };
  }

  async function restored(choice: RestoreChoice) {
    const other = createDbEnv(99, fs.killClone(), { clock: new SimClock(clock.nowMs()) });
    expect((await restoreWith(other, TARGET, '/restored', choice)).warning).toBeUndefined();
    await using copy = await openBytes(other, '/restored', TINY);
    return rowsOf(copy);
  }

  /** Returns the keys in all chunks of the log. */
  async function logged() {
    const keys: unknown[] = [];
    for (const chain of (await openChains(await openTarget(env, TARGET))).chains) {
      for (const info of await chain.chunksIn(0)) {
        for (const { changes } of transactionsOf(await chain.read(info), info.name)) {
          keys.push(...changes.map((change) => 'key' in change && text(change.key)));
        }
      }
    }
    return keys;
  }

  async function follow() {
    const follower = await settled(db.followBackup(TARGET));
    return { follower, checkpoint: () => settled(follower.checkpoint()) };
  }

  return { db, env, fs, clock, settled, pass, beginIngest, restored, logged, follow };
}

describe.each([false, true])('while an ingest is pending (multiProcess: %s)', (isShared) => {
  it('the follower logs it only when it is visible, also several in a row', async () => {
    const { db, settled, beginIngest, restored, logged, follow } = await start(isShared);
    const { follower, checkpoint } = await follow();
    await checkpoint();
    for (const key of ['i', 'j', 'k']) {
      await settled(db.backup(TARGET));
      const rows = rowsOf(db);
      const finish = await beginIngest(key);
      const at = await checkpoint();
      expect(await logged()).not.toContain(key);
      await finish();
      expect(await restored({ at: await checkpoint() })).toEqual([...rows, `${key}=1`]);
      expect(await restored({ at })).toEqual(rows);
    }
    expect(follower.stats()).toMatchObject({ gaps: 0, errors: 0 });
  });

  it('a follower that reads it later gives it the time at which it became visible', async () => {
    const { fs, clock, pass, beginIngest, restored, follow } = await start(isShared);
    const { checkpoint } = await follow();
    await checkpoint();
    const outage = fs.injectFault({
      path: (path) => path.startsWith(TARGET),
      errno: 'EIO',
      times: Infinity,
    });
    for (let i = 0; i < 4; i++) await pass();
    const finish = await beginIngest('i');
    const at = clock.nowMs() - 1;
    await finish();
    outage.cancel();
    expect(await restored({ at: await checkpoint() })).toEqual(['a=1', 'i=1']);
    expect(await restored({ at })).toEqual(['a=1']);
  });

  it.each(['begins', 'resumes'])('a follower that %s does not log it yet', async (how) => {
    const { settled, pass, beginIngest, restored, logged, follow } = await start(isShared);
    if (how === 'resumes') await settled((await follow()).follower.stop());
    const finish = await beginIngest('i', true);
    const { follower, checkpoint } = await follow();
    await pass();
    const at = await checkpoint();
    expect(await logged()).toEqual([]);
    await finish();
    expect(await restored({ at: await checkpoint() })).toEqual(['a=1', 'i=1']);
    expect(await restored({ at })).toEqual(['a=1']);
    expect(follower.stats()).toMatchObject({ gaps: 0, errors: 0 });
  });

  it.each(['a power loss', 'a failed sync'])('the log lacks it after %s', async (fault) => {
    const first = await start(isShared);
    const { checkpoint } = await first.follow();
    await checkpoint();
    const finish = await first.beginIngest('i');
    await checkpoint();
    const beforeFailure = first.fs.crashClone(LOSE_UNSYNCED);
    await expect(finish('EIO')).rejects.toThrow();
    await first.pass();
    const disk = fault === 'a power loss' ? beforeFailure : first.fs.crashClone(LOSE_UNSYNCED);
    const { db, settled, restored, logged, follow } = await start(isShared, disk, first.clock.nowMs());
    const next = await follow();
    await settled(db.put('b', '1'));
    expect(rowsOf(db)).toEqual(['a=1', 'b=1']);
    expect(await restored({ at: await next.checkpoint() })).toEqual(['a=1', 'b=1']);
    expect([await logged(), next.follower.stats().gaps]).toEqual([['b'], 0]);
  });

  it('reads and a full backup lack it, although a later edit has put its table into the tree', async () => {
    const { db, settled, beginIngest, restored } = await start(isShared);
    await db.watch().return();
    const finish = await beginIngest('i', true);
    const { id } = await settled(db.backup(TARGET));
    expect([rowsOf(db), db.get('i')]).toEqual([['a=1'], undefined]);
    await finish();
    expect([rowsOf(db), text(db.get('i'))]).toEqual([['a=1', 'i=1'], '1']);
    expect(await restored({ id })).toEqual(['a=1']);
  });

  it.each([undefined, 'EIO'])('no watch delivers it (error of the sync: %s)', async (errno) => {
    const { db, settled, pass, beginIngest } = await start(isShared);
    const live = db.watch();
    const [first, slow, liveChanges] = [live.token as string, db.watch(), collect(live)];
    await settled(db.put('b', '1'));
    const finish = await beginIngest('i');
    const earlier = [liveChanges, collect(slow), collect(db.watch({ after: first }))];
    const later = [collect(db.watch()), collect(db.watch({ after: live.token }))];
    await pass();
    expect([...earlier, ...later]).toEqual([['b=1'], ['b=1'], ['b=1'], [], []]);
    await finish(errno).catch(() => undefined);
    await pass();
    for (const changes of [...earlier, ...later]) {
      expect(changes.filter((change) => change === 'i=1')).toEqual(errno ? [] : ['i=1']);
    }
  });
});

it('the follower does not enter a segment that a power loss can remove', async () => {
  const first = await start(false);
  const { db, fs } = first;
  const { checkpoint } = await first.follow();
  await checkpoint();
  fs.syncMode = 'manual';
  fs.onPendingSync = (sync) => {
    if (!sync.path.includes('MANIFEST')) queueMicrotask(() => sync.complete());
  };
  // The last write fills the memtable, and waits until the manifest names the next segment.
  for (let i = 0; fs.pendingSyncs.length === 0; i++) {
    db.put(`k${i}`, 'x'.repeat(900), { durability: 'disk' }).catch(() => undefined);
    await first.settled(first.clock.sleep(1));
  }
  await checkpoint();
  const disk = fs.crashClone(LOSE_UNSYNCED);
  const next = await (await start(false, disk, first.clock.nowMs())).follow();
  await next.checkpoint();
  expect(next.follower.stats()).toMatchObject({ gaps: 0, fullBackups: 0 });
});

it.each([true, false])(
  'a chain that 0.8.0 has left with an early ingest ends (the ingest survived: %s)',
  async (hasSurvived) => {
    const { db, env, clock, settled, beginIngest, restored, follow } = await start(false);
    const first = await follow();
    await first.checkpoint();
    await settled(db.put('b', '1'));
    await settled(first.follower.stop());
    if (hasSurvived) await (await beginIngest('i'))();
    const position = db.watch().token as string;

    const store = await openTarget(env, TARGET);
    const [chain] = (await openChains(store)).chains as [Chain];
    const tip = chain.tip as ClosedChunk;
    const { header, bytes } = await chain.read(tip);
    await store.put(tip.name, bytes);
    const [key, value, body] = [Buffer.from('i'), Buffer.from('1'), new ByteWriter()];
    writeTransaction(body, clock.nowMs(), tip.end.sequence + 2);
    writeChange(body, { type: 'put', family: FAMILY_DEFAULT, key, value, expiresAt: 0 });
    const link = { number: tip.number + 1, previous: tip.sum };
    const early = encodeChunk(
      { ...header, ...link, point: { ...tip.end, position }, isCommitted: undefined },
      body.bytes.subarray(0, body.length),
    );
    await store.put(early.info.name, early.bytes);

    const { follower, checkpoint } = await follow();
    await settled(db.put('c', '1'));
    expect(await restored({ at: await checkpoint() })).toEqual(rowsOf(db));
    expect(follower.stats()).toMatchObject({ gaps: 1, fullBackups: 1 });
  },
);
