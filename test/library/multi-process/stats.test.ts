import { describe, expect, it } from 'vitest';
import { LocalMachine } from './local-machine.js';

describe('the stats of a member', () => {
  it("have the owner's writes and flushes, and the member's own readers", async () => {
    const machine = new LocalMachine();
    const host = await machine.settled(machine.open());
    const { db } = await machine.settled(machine.open());
    expect([host.db.recovery.isNew, db.recovery.isNew]).toEqual([true, false]);
    await host.db.put('a', '1');
    await host.db.flush();
    using _snapshot = db.snapshot();
    expect(db.stats().flush.completed).toBe(0);
    await machine.quiet();
    expect(db.stats()).toMatchObject({
      flush: { completed: 1 },
      write: { batches_total: 1, is_failed: false },
      readers: { snapshots: 1 },
    });
    machine.fs.injectFault({ op: 'sync', path: '.wal', errno: 'EIO' });
    await expect(host.db.put('b', '2', { durability: 'disk' })).rejects.toThrow();
    machine.clock.advance(1000);
    await machine.quiet();
    expect(db.stats().write.is_failed).toBe(true);
  });

  it('count the writes that wait for the turn of a transaction', async () => {
    const machine = new LocalMachine();
    const host = await machine.settled(machine.open());
    const { db } = await machine.settled(machine.open());
    let attempts = 0;
    let stalled: Promise<void> | undefined;
    const transaction = db.transaction(async (txn) => {
      txn.get('hot');
      txn.put('hot', 'transaction');
      if (stalled !== undefined) return;
      let isWritten = false;
      const writing = host.db.put('hot', String(++attempts)).then(() => void (isWritten = true));
      await machine.quiet();
      if (isWritten) return;
      stalled = writing;
      machine.clock.advance(2);
    });
    await machine.settled(transaction, 1);
    await stalled;
    db.stats();
    await machine.quiet();
    expect(db.stats().write.reservation_stall_count).toBe(1);
    expect(db.stats().write.reservation_stall_ms).toBeGreaterThanOrEqual(2);
  });
});
