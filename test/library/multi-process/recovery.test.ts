import { describe, expect, test } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { createDbEnv, rowsOf, text } from '../../engine/db-fixture.js';
import { LocalMachine } from './local-machine.js';

describe('a transaction that takes more memory than the owner grants its member', () => {
  test('commits during its turn, without waiting for the lease to end', async () => {
    const machine = new LocalMachine();
    const [{ db }, { db: rival }] = [await machine.open(), await machine.open()];
    let attempts = 0;
    let isDone = false;
    const done = db.transaction(async (txn) => {
      txn.put('hot', 'txn');
      if (++attempts > 1) return;
      txn.put('large', new Uint8Array(33 * MIB));
      await rival.put('hot', 'rival');
    });
    void done.then(() => (isDone = true));
    await machine.quiet();
    expect([attempts, isDone, text(rival.get('hot'))]).toEqual([2, true, 'txn']);
  });
});

test('an owner whose sync has failed makes way when any process opens the database again', async () => {
  const machine = new LocalMachine();
  const [host, other] = [await machine.open(), await machine.open()];
  await other.db.put('before', '1', { durability: 'disk' });
  machine.fs.injectFault({ op: 'sync', path: '.wal', errno: 'EIO' });
  await expect(other.db.put('doubt', '1', { durability: 'disk' })).rejects.toThrow();
  await machine.clock.run(5000);
  await expect(host.db.put('refused', '1')).rejects.toMatchObject({ code: 'NOKV_READ_ONLY' });

  await machine.settled(other.db.close().catch(() => undefined));
  const { db } = await machine.settled(machine.open());
  await machine.settled(Promise.all([db.put('reopened', '1'), host.db.put('host', '1')]));
  expect(rowsOf(host.db.scan()).filter((row) => row !== 'doubt=1')).toEqual(['before=1', 'host=1', 'reopened=1']);
});

describe('a read-only member that has fallen behind the head', () => {
  test('keeps the rows that a program without the option has overwritten and compacted', async () => {
    const machine = new LocalMachine();
    const writer = await machine.open();
    const { db } = await machine.open({ readOnly: true });
    await writer.db.put('a', 'old');
    const closed = writer.db.close();
    await machine.quiet();
    await closed;
    await using plain = await openBytes(createDbEnv(9, machine.fs), '/db', {});
    await plain.put('a', 'new');
    await plain.compact();
    expect(rowsOf(db.scan())).toEqual(['a=new']);
  });
});

describe('a read-only member whose workdir was created again', () => {
  test('keeps later writes out of a snapshot, although the sequence numbers have started over', async () => {
    const machine = new LocalMachine();
    const first = await machine.open();
    for (let i = 0; i < 20; i++) await first.db.put('old', '1');
    const { db } = await machine.open({ readOnly: true });
    await machine.settled(first.db.close());
    for (const path of machine.fs.paths()) if (machine.fs.stat(path)?.isFile === true) machine.fs.remove(path);

    const second = await machine.open();
    await second.db.put('a', '1');
    await machine.clock.run(2000);
    using snapshot = db.snapshot();
    await second.db.put('b', '1');
    expect([rowsOf(db.scan()), rowsOf(db.scan({ snapshot }))]).toEqual([['a=1', 'b=1'], ['a=1']]);
  });
});
