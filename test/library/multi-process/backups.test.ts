import { describe, expect, it } from 'vitest';
import { coveredWindows } from '../../../src/backup/log/coverage.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { KIB, MIB } from '../../../src/base/limits.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import { restoredRows, rowsOf } from '../../backup/backup-fixture.js';
import { createDbEnv, TINY } from '../../engine/db-fixture.js';
import { LocalMachine } from './local-machine.js';
import { killOwner } from './owner-death.js';

const TARGET = '/backups';

async function twoMembers(options = TINY) {
  const machine = new LocalMachine();
  const host = await machine.settled(machine.open(options));
  const guest = await machine.settled(machine.open(options));
  const fill = async (name: string): Promise<void> => {
    for (let i = 0; i < 40; i++) {
      await machine.settled(guest.db.put(`k${i}`, Buffer.alloc(i % 4 === 0 ? 40 * KIB : 900, name)));
    }
  };
  return { machine, host, guest, fill };
}

/** Restores the target to a time, on a copy of the disk. */
async function restoredAt({ fs, clock }: LocalMachine, at: number | 'latest') {
  const [disk, options] = [fs.killClone(), { clock: new SimClock(clock.nowMs()) }];
  await restoreWith(createDbEnv(90, disk, options), TARGET, '/restored', { at });
  await using db = await openBytes(createDbEnv(91, disk, options), '/restored', {});
  return {
    rows: rowsOf(db),
    receipts: [...db.scan({ columnFamily: SYSTEM_FAMILY, prefix: 'receipt/' })].length,
  };
}

describe('the backup and the export of a member', () => {
  it('have the state of their start, while the files are compacted away and the owner changes', async () => {
    const { machine, host, guest, fill } = await twoMembers();
    await fill('a');
    await guest.db.flush();
    await host.db.put('last', 'only in the WAL');
    const rows = rowsOf(host.db);
    const snapshot = guest.db.snapshot();
    let isStarted = false;
    const onProgress = (): void => void (isStarted = true);
    const backingUp = guest.db.backup(TARGET, { link: false, bytesPerSecond: 1024, onProgress });
    while (!isStarted) await machine.settled(machine.clock.sleep(100), 100);
    await fill('b');
    await machine.settled(host.db.close());
    await machine.settled(guest.db.compact());
    await machine.settled(guest.db.collectValueLog());
    await machine.settled(backingUp, 5000);
    expect(await restoredRows(machine.fs)).toEqual(rows);

    const tables = await guest.db.exportTables({}, '/out', { snapshot, allVersions: true });
    expect(tables.map(({ columnFamily }) => columnFamily)).toEqual(tables.map(() => 'default'));
    await using other = await openBytes(machine.start().env, '/other', {});
    await other.ingest(tables.map(({ file }) => file));
    expect(rowsOf(other)).toEqual(rows);
  });

  it('has nothing of an ingest that the owner has not published', async () => {
    const { machine, host, guest } = await twoMembers();
    const writer = new TableWriter(guest.env, '/in', {});
    writer.put('a', 'in');
    const paths = (await writer.finish()).map(({ file }) => file);
    await guest.db.put('b', 'put');
    let isEdited = false;
    const killing = new Promise<void>((resolve) => {
      machine.fs.onOperation = ({ op, path }, phase) => {
        isEdited ||= path.includes('ingest-') || (op === 'link' && /\d\.sst$/.test(path) && !path.includes('staged'));
        if (!isEdited || phase !== 'before' || !path.endsWith('LOCK.head')) return;
        machine.fs.onOperation = undefined;
        resolve(killOwner(machine, host, [host, guest]));
      };
    });
    guest.db.ingest(paths).catch(() => undefined);
    await killing;
    // This process takes the lock, so that no member takes over.
    const lock = machine.fs.lockDirectory('/db');
    await guest.db.backup(TARGET);
    lock.release();
    expect(await restoredRows(machine.fs)).toEqual(['b=3:put']);
  });
});

describe('the backup follower of a member', () => {
  it('continues its log through takeovers, without a gap or another full backup', async () => {
    const { machine, host, guest, fill } = await twoMembers();
    const follower = await machine.settled(guest.db.followBackup(TARGET));
    const states: [number, string[]][] = [];
    const checkpoint = async (): Promise<void> => {
      states.push([await machine.settled(follower.checkpoint()), rowsOf(guest.db)]);
      machine.clock.advance(5);
    };
    await checkpoint();
    await fill('a');
    await checkpoint();
    await host.db.put('unlogged', 'when the owner died');
    await killOwner(machine, host, [host, guest]);
    await fill('b');
    await checkpoint();
    const writer = new TableWriter(host.env, '/in', {});
    writer.put('ingested', 'in');
    await machine.settled(host.db.ingest((await writer.finish()).map(({ file }) => file)));
    await host.db.deleteRange('k1', 'k2');
    host.stopOwner?.();
    guest.stopOwner?.();
    await machine.settled(guest.db.del('k3'));
    await checkpoint();
    expect(follower.stats()).toMatchObject({ gaps: 0, errors: 0, fullBackups: 1 });
    expect(guest.isKeptAlive).toBe(false);
    void guest.db.put('last', 'before close');
    await machine.settled(guest.db.close());
    for (const [at, rows] of states) expect(await restoredAt(machine, at)).toEqual({ rows, receipts: 0 });
    expect((await restoredAt(machine, 'latest')).rows).toEqual(rowsOf(host.db));
    // The time of the write that was not logged before the owner's death is unknown.
    const { windows } = await coveredWindows(host.env, await openTarget(host.env, TARGET));
    expect(windows.length).toBeGreaterThan(1);
  });

  it('is the only one of all members, until it stops or its member leaves', async () => {
    const { machine, host, guest } = await twoMembers();
    const first = await machine.settled(guest.db.followBackup(TARGET));
    const refused = async (target: string): Promise<void> =>
      expect(machine.settled(host.db.followBackup(target))).rejects.toThrow('already has a follower');
    await refused(TARGET);
    await machine.settled(first.checkpoint());
    host.stopOwner?.();
    await machine.settled(Promise.all([host.db.put('a', '1'), guest.db.put('b', '2')]));
    await refused('/elsewhere');
    await machine.settled(first.stop());
    const second = await machine.settled(host.db.followBackup(TARGET));
    await host.db.put('c', '3');
    expect((await restoredAt(machine, await machine.settled(second.checkpoint()))).rows).toHaveLength(3);
    expect(second.stats()).toMatchObject({ gaps: 0, fullBackups: 0 });

    // The member dies: its connection ends, and it never runs again.
    host.end!.isDeaf = true;
    host.end!.other.destroy();
    await machine.quiet();
    await machine.settled(guest.db.followBackup('/elsewhere'));
    const reader = await machine.settled(machine.open({ readOnly: true }));
    await expect(reader.db.followBackup('/third')).rejects.toMatchObject({
      code: 'NOKV_READ_ONLY',
    });
  });

  it('repeats a large transaction if the owner changes in the middle of it', async () => {
    const { machine, host, guest } = await twoMembers({});
    const follower = await machine.settled(guest.db.followBackup(TARGET));
    await machine.settled(follower.checkpoint());
    const value = Buffer.alloc(KIB, 'v');
    await host.db.batch(Array.from({ length: 1024 }, (_, i) => ({ type: 'put', key: `k${i}`, value })));
    const { handler } = guest.end!;
    const onData = handler.onData.bind(handler);
    handler.onData = (bytes) => {
      onData(bytes);
      if (bytes.length > MIB / 8) guest.end!.destroy();
    };
    const at = await machine.settled(follower.checkpoint(), 50);
    expect(follower.stats()).toMatchObject({ gaps: 0, errors: 1 });
    expect((await restoredAt(machine, at)).rows).toEqual(rowsOf(host.db));
  });
});
