import { describe, expect, test, vi } from 'vitest';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { embeddedStore } from '../../../src/library/keyv/key-store.js';
import { LEASE_MS } from '../../../src/library/multi-process/head.js';
import type { RequestWriter } from '../../../src/library/multi-process/member/request-writer.js';
import { createDbEnv, rowsOf, text, TINY } from '../../engine/db-fixture.js';
import { LocalMachine } from './local-machine.js';

describe('the reads of a member', () => {
  test('see each acknowledged write at once, across flushes and compactions', async () => {
    const machine = new LocalMachine();
    const writer = await machine.open(TINY);
    const readers = [await machine.open(TINY), await machine.open({ readOnly: true })];
    for (let i = 0; i < 300; i++) {
      const value = `${i}`.padEnd(i % 7 === 0 ? 5000 : 700, '.');
      await writer.db.put(`key${i % 20}`, value);
      if (i % 100 === 99) await machine.settled(writer.db.compact());
      for (const { db } of readers) expect(text(db.get(`key${i % 20}`))).toBe(value);
    }
    for (const { db } of [...readers, writer]) await machine.settled(db.close());
  });

  test('do not wait for an owner that the member cannot hear', async () => {
    const machine = new LocalMachine();
    const [first, second] = [await machine.open(), await machine.open()];
    second.end!.isDeaf = true;
    await first.db.put('a', '1');
    expect(rowsOf(second.db.scan())).toEqual(['a=1']);
  });

  test("of several keys in an adapter's hasMany use one position of the owner", async () => {
    const machine = new LocalMachine();
    const { db } = await machine.open();
    await db.put('a', '1');
    const catchUp = vi.spyOn(db.parts.core.member!, 'catchUp');
    expect(embeddedStore(db).hasMany(['a', 'b', 'a'])).toEqual([true, false, true]);
    expect(catchUp).toHaveBeenCalledTimes(1);
  });

  test('a read-only member opens without an owner, starts none, and follows the later ones', async () => {
    const machine = new LocalMachine();
    const first = await machine.open();
    await first.db.put('a', '1');
    await machine.settled(first.db.close());
    const { db } = await machine.open({ readOnly: true });
    await machine.clock.run(5000);
    expect([machine.owners.length, rowsOf(db.scan())]).toEqual([1, ['a=1']]);

    const second = await machine.open();
    await second.db.del('a');
    expect(db.get('a')).toBeUndefined();
  });

  test('a read-only member finds the writes of a program without the option', async () => {
    const machine = new LocalMachine();
    await machine.settled((await machine.open()).db.close());
    const { db } = await machine.open({ readOnly: true });
    await using plain = await openBytes(createDbEnv(9, machine.fs), '/db', {});
    await plain.put('a', '1');
    await machine.clock.run(300);
    expect(rowsOf(db.scan())).toEqual(['a=1']);
  });
});

describe('the lease on an idle head', () => {
  async function idle() {
    const machine = new LocalMachine();
    const blocks: number[] = [];
    let onBlock = (): void => undefined;
    machine.block = (ms) => {
      blocks.push(ms);
      onBlock();
    };
    const [writer, reader] = [await machine.open(), await machine.open()];
    await writer.db.put('a', 'old');
    const head = machine.fs.open('/db/LOCK.head', 'read');
    const reads = vi.spyOn(Object.getPrototypeOf(head), 'read');
    await machine.clock.run(1000);
    reader.db.get('a');
    const readsOf = (run: () => void): number => {
      reads.mockClear();
      run();
      return reads.mock.calls.length;
    };
    return {
      machine,
      writer,
      reader,
      blocks,
      readsOf,
      during: (run: () => void) => (onBlock = run),
    };
  }

  test('saves the reads of the head until it ends', async () => {
    const { machine, reader, readsOf } = await idle();
    machine.clock.advance(LEASE_MS / 2);
    expect(readsOf(() => reader.db.get('a'))).toBe(0);
    machine.clock.advance(LEASE_MS);
    expect(readsOf(() => reader.db.get('a'))).toBe(1);
  });

  test('is not used while the clock stands still', async () => {
    const { writer, reader } = await idle();
    await writer.db.put('a', 'new');
    expect(text(reader.db.get('a'))).toBe('new');
  });

  test('has ended before any member sees the next write, and later writes do not wait', async () => {
    const { machine, writer, reader, blocks, during } = await idle();
    let seen: string | undefined;
    during(() => {
      seen = text(writer.db.get('a'));
      machine.clock.advance(LEASE_MS);
    });
    machine.clock.advance(LEASE_MS / 10);
    await writer.db.put('a', 'new');
    expect([seen, text(reader.db.get('a'))]).toEqual(['old', 'new']);
    await writer.db.put('a', 'newer');
    expect([blocks, text(reader.db.get('a'))]).toEqual([[LEASE_MS], 'newer']);
  });

  test('is also waited for by the next owner', async () => {
    const { machine, writer, reader, blocks } = await idle();
    await machine.settled(writer.db.close());
    await machine.settled(reader.db.flush());
    expect(blocks).toEqual([LEASE_MS]);
  });
});

describe('a member that only writes', () => {
  /** Writes 600 rows in each of 35 ticks. `lag` compares the writer with an idle member. */
  async function bulkWriter() {
    const machine = new LocalMachine();
    const [{ db }, idle] = [await machine.open(), await machine.open()];
    let round = 0;
    const write = async (ticks = 1) => {
      for (const last = round + ticks; round < last; await machine.clock.run(100)) {
        const value = `${++round}`;
        await Promise.all(Array.from({ length: 600 }, (_, i) => db.put(`key${i}`, value)));
      }
    };
    await write(35);
    const lag = () => idle.db.parts.visibleSeq() - db.parts.visibleSeq();
    return { machine, db, write, lag };
  }

  test('skips the writes until it reads, and then sees them all', async () => {
    const { db, write, lag } = await bulkWriter();
    expect(lag()).toBeGreaterThan(2000);
    expect(text(db.get('key599'))).toBe('35');
    await write(3);
    expect(lag()).toBe(0);
  });

  test('follows the owner after a flush, and two seconds after its last write', async () => {
    const { machine, db, write, lag } = await bulkWriter();
    await db.flush();
    await write();
    expect(lag()).toBe(0);
    await write(2);
    await machine.clock.run(1000);
    expect(lag()).toBeGreaterThan(1000);
    await machine.clock.run(1000);
    expect(lag()).toBe(0);
  });
});

test('the writes that reach the owner in one turn share a WAL record', async () => {
  const machine = new LocalMachine();
  const members = [await machine.open(), await machine.open(), await machine.open()];
  const writer = members[0]!.db.parts.core.member!.writer as RequestWriter;
  const groups = async () => (await writer.call('stats', undefined)).write.batches_total;
  const before = await groups();
  await Promise.all(members.map(({ db }, i) => db.put(`key${i}`, 'v')));
  expect((await groups()) - before).toBe(1);
});
