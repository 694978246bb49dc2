import { describe, expect, it } from 'vitest';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import type { Env } from '../../../src/base/env.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { createDbEnv, rowsOf, text } from '../../engine/db-fixture.js';
import { createFile } from '../../support/files.js';
import { LocalMachine } from './local-machine.js';
import { killOwner } from './owner-death.js';

async function build(env: Env, directory: string, ...keys: string[]): Promise<string> {
  const writer = new TableWriter(env, directory, {});
  for (const key of keys) writer.put(key, 'in');
  return (await writer.finish())[0]!.file;
}

/** Each open and takeover would otherwise allocate memtables and a cache of the default size. */
const OPTIONS = { memtableBytes: 1 << 20, cacheBytes: 1 << 20 };

async function twoMembers() {
  const machine = new LocalMachine();
  const host = await machine.settled(machine.open(OPTIONS));
  const guest = await machine.settled(machine.open(OPTIONS));
  const leftOver = (): string[] => machine.fs.list('/db').filter((name) => /staged|set-aside/.test(name));
  const untilStaged = async (): Promise<void> => {
    while (leftOver().length === 0) await machine.clock.nextTurn();
    await machine.quiet();
  };
  return { machine, host, guest, leftOver, untilStaged };
}

describe('the ingest of a member', () => {
  it('keeps its place among the writes, and is visible to all members', async () => {
    const { machine, host, guest, leftOver } = await twoMembers();
    const paths = [await build(guest.env, '/x', 'x'), await build(guest.env, '/in', 'a', 'b')];
    void guest.db.put('a', 'earlier');
    const result = await guest.db.ingest(paths, { move: true });
    expect(rowsOf(host.db.scan())).toEqual(['a=in', 'b=in', 'x=in']);
    expect(result).toMatchObject({
      tables: [
        { file: paths[0], entries: 1 },
        { file: paths[1], entries: 2, level: 0 },
      ],
      seq: host.db.getEntry('a')?.version,
      leftBehind: [],
    });
    await guest.db.put('b', 'later');
    expect(rowsOf(guest.db.scan())).toEqual(['a=in', 'b=later', 'x=in']);
    expect([machine.fs.list('/in'), machine.fs.list('/x'), leftOver()]).toEqual([[], [], []]);
  });

  it('refuses bad requests with the paths of the caller, and leaves nothing behind', async () => {
    const { machine, guest, leftOver } = await twoMembers();
    const { db, env } = guest;
    const path = await build(env, '/in', 'a');
    await expect(db.ingest(['/none.sst'])).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    await expect(db.ingest([path, path])).rejects.toThrow(`${path} together`);
    const aborting = new AbortController();
    const aborted = db.ingest([path], { signal: aborting.signal, move: true });
    aborting.abort(new Error('enough'));
    await expect(aborted).rejects.toThrow('enough');
    const reader = await machine.settled(machine.open({ readOnly: true }));
    await expect(reader.db.ingest([path])).rejects.toMatchObject({ code: 'NOKV_READ_ONLY' });
    expect(db.has('a')).toBe(false);
    const { tables } = await db.ingest([path]);
    const own = `/db/${String(tables[0]!.fileNumber).padStart(5, '0')}.sst`;
    await expect(db.ingest([own], { move: true })).rejects.toThrow('a table of this database');
    const late = expect(db.ingest([path])).rejects.toMatchObject({ code: 'NOKV_CLOSED' });
    await db.close();
    expect(leftOver()).toEqual([]);
    await late;
  });

  it('applies exactly once, at whichever step the owner dies', async () => {
    for (let step = 1, hasDied = true; hasDied; step++) {
      const { machine, host, guest, leftOver } = await twoMembers();
      const path = await build(guest.env, '/in', 'a', 'b');
      await guest.db.put('a', 'earlier');
      const watch = host.db.watch({ prefix: 'b' });
      let steps = 0;
      let killing: Promise<void> | undefined;
      machine.fs.onOperation = (operation, phase) => {
        if (phase !== 'before' || (steps === 0 && !operation.path.includes('receipt'))) return;
        if (++steps === step) killing = killOwner(machine, host, [host, guest]);
      };
      const result = await machine.settled(guest.db.ingest([path]), 50);
      machine.fs.onOperation = undefined;
      await killing;
      hasDied = killing !== undefined;
      expect(hasDied || step > 15).toBe(true);
      expect(result.seq).toBe(guest.db.getEntry('a')?.version);
      await machine.settled(guest.db.put('b', 'later'), 50);
      const seen = [(await watch.next()).value, (await machine.settled(watch.next())).value];
      expect(seen.map((change) => change?.type === 'put' && text(change.value))).toEqual(['in', 'later']);
      expect(leftOver()).toEqual([]);
    }
  });

  it('answers a repeated call from its receipt, also after later writes and a compaction', async () => {
    const { machine, host, guest, untilStaged } = await twoMembers();
    const path = await build(guest.env, '/in', 'a', 'b');
    guest.end!.isDeaf = true;
    const ingesting = guest.db.ingest([path], { move: true });
    while (!host.db.has('a')) await machine.clock.nextTurn();
    const seq = host.db.getEntry('a')?.version;
    await host.db.put('a', 'later');
    await host.db.compact();
    guest.end!.destroy();
    expect(await machine.settled(ingesting)).toMatchObject({ seq, tables: [{ entries: 2 }] });
    expect(rowsOf(guest.db.scan())).toEqual(['a=later', 'b=in']);

    // The owner takes a lost connection for the member's end, and removes its files. The member stages them again.
    guest.end!.other.isDeaf = true;
    const again = guest.db.ingest([await build(guest.env, '/in', 'c')]);
    await untilStaged();
    guest.end!.other.destroy();
    await machine.settled(again);
    expect(text(host.db.get('c'))).toBe('in');
  });

  it('reports an unknown outcome if the owner stops responding', async () => {
    const { machine, guest, leftOver } = await twoMembers();
    guest.end!.isDeaf = guest.end!.other.isDeaf = true;
    const path = await build(guest.env, '/in', 'a');
    await expect(machine.settled(guest.db.ingest([path], { move: true }), 500)).rejects.toMatchObject({
      code: 'NOKV_TIMEOUT',
      outcome: 'unknown',
    });
    expect([machine.fs.stat(path)?.isFile, leftOver()]).toEqual([true, []]);
  });

  it('leaves no staged file of a dead member for ever, and no receipt after an hour', async () => {
    const { machine, host, guest, leftOver } = await twoMembers();
    await guest.db.ingest([await build(guest.env, '/in', 'a')]);
    const name = `staged-${'0'.repeat(16)}-${machine.clock.nowMs()}-1-0.sst`;
    createFile(machine.fs, `/db/${name}`, Buffer.from('half a table'));
    await guest.db.close();
    await host.db.close();
    expect((await checkWorkdir(createDbEnv(9, machine.fs), '/db')).is_sound).toBe(true);
    await (await machine.settled(machine.open(OPTIONS))).db.close();
    expect(leftOver()).toEqual([name]);
    machine.clock.advance(3_700_000);
    await (await machine.settled(machine.open(OPTIONS))).db.close();
    expect(leftOver()).toEqual([]);
    await using alone = await openBytes(machine.start().env, '/db', {});
    expect([...alone.scan({ columnFamily: SYSTEM_FAMILY })]).toEqual([]);
  });
});
