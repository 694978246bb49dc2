/** Which commands get the worker threads of a gateway. */

import { expect, it } from 'vitest';
import { GIB } from '../../../src/base/limits.js';
import {
  reportMemory,
  type Slot,
  SLOW_WAIT_MS_MAX,
  WorkerSlots,
} from '../../../src/redis/backend/worker/worker-slots.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';

/** Submits commands that run until they are ended. A name that begins with `slow` makes a command slow. */
function submit(...names: string[]) {
  const clock = new SimClock();
  const slots = new WorkerSlots(clock);
  const started = new Map<string, (error: Error) => void>();
  const errors = new Map<string, unknown>();
  const places = new Map<string, Slot>();
  for (const name of names) {
    const work = (slot: Slot): Promise<never> => {
      places.set(name, slot);
      return new Promise((_, reject) => started.set(name, reject));
    };
    slots.run(name.startsWith('slow'), work).catch((error: unknown) => errors.set(name, error));
  }
  const end = async (name: string): Promise<void> => {
    started.get(name)?.(new Error(name));
    await clock.nextTurn();
  };
  const use = (name: string, gib: number): void => reportMemory(places.get(name) as Slot, gib * GIB, 9 * GIB);
  return { clock, errors, end, use, started: () => [...started.keys()] };
}

it('slow commands leave a thread for large writes', async () => {
  const { started, end } = submit('slow 1', 'slow 2', 'slow 3', 'write 1', 'write 2');
  expect(started()).toEqual(['slow 1', 'slow 2', 'write 1']);
  await end('write 1');
  await end('slow 1');
  expect(started().slice(3)).toEqual(['write 2', 'slow 3']);
});

it('large writes leave a thread for slow commands', () => {
  const { started } = submit('write 1', 'write 2', 'write 3', 'slow 1', 'slow 2');
  expect(started()).toEqual(['write 1', 'write 2', 'slow 1']);
});

it('a slow command that gets no thread fails at its deadline, and never runs', async () => {
  const { clock, started, errors, end } = submit('slow 1', 'slow 2', 'slow 3', 'write 1', 'write 2');
  await clock.run(SLOW_WAIT_MS_MAX);
  expect([...errors]).toMatchObject([['slow 3', { code: 'NOKV_BUSY', outcome: 'none' }]]);
  await end('slow 1');
  expect(started()).toEqual(['slow 1', 'slow 2', 'write 1', 'write 2']);
});

it('three commands together leave a third of the memory', async () => {
  const { use, end } = submit('slow 1', 'write 1', 'write 2');
  use('slow 1', 3);
  use('write 1', 2);
  use('write 2', 1);
  expect(() => use('write 2', 2)).toThrow(/^OOM .* two thirds/);
  await end('slow 1');
  use('write 2', 3);
  await end('write 1');
  // Only its own limits apply to a command that runs alone.
  use('write 2', 7);
});
