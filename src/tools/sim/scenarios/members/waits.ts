/**
 * The last part of the scenario `members`, which checks how long transactions wait: first among the members, and then
 * in one process.
 */

import type { OpenOptions } from '../../../../engine/options.js';
import { openBytes } from '../../../../library/embedded/open-bytes.js';
import type { Db } from '../../../../library/types/embedded.js';
import type { SimRun } from '../../run.js';
import { violationOf } from '../../violation.js';
import { checkWaits, type WaitingProgram } from '../../workloads/waiting.js';
import { EVENT_KINDS } from '../../world/event-kind.js';
import type { Program } from '../../world/shared-machine.js';
import { CALM_MS, type Group } from './group.js';

const waitingProgram = ({ env, process }: Program, db: Db): WaitingProgram => ({
  db,
  clock: env.clock,
  pause: (ms) => process.stall(1000 * ms),
});

/** The members must have finished their work. @throws (rejects) Violation */
export async function checkWaitsIn(run: SimRun, group: Group, options: OpenOptions): Promise<void> {
  const { machine } = group;
  // An idle member may still be frozen, and may close when it wakes up.
  const isCalm = (): boolean => group.isIdle && machine.nowMs > group.excuses.disturbedMs + 1;
  await group.untilAfterFaults('the faults do not end', isCalm);
  const random = run.world.random('waits');
  const observer = machine.start('observer');
  const clock = { nowMs: () => machine.nowMs, sleep: (ms: number) => observer.env.clock.sleep(ms) };
  const members = group.writers.map(({ program, user }) => waitingProgram(program, user.db));
  const check = async (): Promise<void> => {
    await checkWaits(members, clock, random);
    const single = machine.start('single');
    const db = await openBytes(single.env, '/single', options);
    await checkWaits([waitingProgram(single, db)], clock, random);
    await db.close();
  };
  let isDone = false;
  observer.process.post(0, EVENT_KINDS.client, () => {
    check().then(
      () => (isDone = true),
      (error: unknown) => run.cluster.fail(violationOf(error, 'progress', 'a waiting transaction')),
    );
  });
  await run.until('the waiting transactions do not end', CALM_MS, () => isDone);
}
