import { expect, it } from 'vitest';
import { timestampOf } from '../../../../src/base/time/timestamp.js';
import { StoreTimestamps } from '../../../../src/cluster/raftstore/time/store-timestamps.js';
import type { Pd } from '../../../../src/cluster/rpc/messages/pd.js';
import { SIM_START_MS, SimClock } from '../../../../src/tools/sim/env/sim-clock.js';

/**
 * Returns a store's view of PD, and a function that gets a timestamp of the time `pdMs` whose reply takes `delayMs`.
 */
function storeOn(clock: SimClock) {
  let reply: (timestamp: number) => void = () => undefined;
  const pd = { timestamps: () => new Promise<number>((resolve) => (reply = resolve)) };
  const timestamps = new StoreTimestamps(pd as Pick<Pd, 'timestamps'> as Pd, clock);
  const hear = async (pdMs: number, delayMs = 0): Promise<void> => {
    const asking = timestamps.allocate(1, 0);
    await clock.run(delayMs);
    reply(timestampOf(pdMs));
    await asking;
  };
  return { timestamps, hear };
}

it('follows a PD whose time advances slowly while a lead decays', async () => {
  const clock = new SimClock();
  const { timestamps, hear } = storeOn(clock);
  await hear(SIM_START_MS);
  await clock.run(1_000_000);
  await hear(SIM_START_MS + 999_000);
  expect(timestamps.nowMs).toBe(SIM_START_MS + 999_000);
});

it('is not set back by a reply that was delayed', async () => {
  const { timestamps, hear } = storeOn(new SimClock());
  await hear(SIM_START_MS);
  await hear(SIM_START_MS, 60_000);
  expect(timestamps.nowMs).toBe(SIM_START_MS + 60_000);
});
