/**
 * A holder counts its lease from the time at which it sent the write, because the store may have applied the write at
 * once.
 */

import { describe, expect, it, vi } from 'vitest';
import { Contender, type Grant } from '../../../src/library/locks/contender.js';
import { HeldLock } from '../../../src/library/locks/held-lock.js';
import type { LockHost, LockStore } from '../../../src/library/locks/host.js';
import { LocalEvents } from '../../../src/library/locks/local-events.js';
import { LockRows } from '../../../src/library/locks/lock-rows.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';

const TTL_MS = 3000;
const ACKNOWLEDGEMENT_MS = 400;

/** Takes a free lock on a store that acknowledges the first `writes` writes late, and the others never. */
async function acquire(writes: number) {
  const env = createSimEnv(1);
  const { clock } = env;
  const sentMs: number[] = [];
  const batch = vi.fn<LockStore['batch']>(() =>
    clock.sleep(sentMs.push(clock.monotonicMs()) <= writes ? ACKNOWLEDGEMENT_MS : 3_600_000),
  );
  const store = { getMany: () => [], scan: () => [], batch, strayWrites: { exempt: <T>(write: () => T) => write() } };
  const rows = new LockRows(
    { env, store, events: new LocalEvents(), prefix: new Uint8Array() } as unknown as LockHost,
    'job',
  );
  const attempt = new Contender(rows).attempt({ value: '', ttlMs: TTL_MS });
  await clock.nextTurn();
  await clock.run(ACKNOWLEDGEMENT_MS);
  return { clock, sentMs, batch, lock: new HeldLock(rows, (await attempt) as Grant, TTL_MS) };
}

describe('a held lock', () => {
  it.each([
    ['acquisition', 1],
    ['last renewal', 3],
  ])('ends at nine tenths of the lease after its %s was sent', async (_, writes) => {
    const { clock, sentMs, lock } = await acquire(writes);
    let endedMs = 0;
    lock.signal.addEventListener('abort', () => (endedMs = clock.monotonicMs()));
    await clock.run(3 * TTL_MS);
    expect(endedMs - sentMs[writes - 1]!).toBe(0.9 * TTL_MS);
  });

  it('aborts its signal before it writes the release', async () => {
    const { batch, lock } = await acquire(1);
    let wasAborted = false;
    batch.mockImplementation(() => Promise.resolve(void (wasAborted = lock.signal.aborted)));
    await lock.unlock();
    expect(wasAborted).toBe(true);
  });
});
