/** A small fixed program of the simulator's scenario `members`, in which the owner dies at a chosen step. */

import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { ENGINE } from '../../../src/tools/sim/nodes/workdir.js';
import { runSeed, type SimRun } from '../../../src/tools/sim/run.js';
import { DefinedPipelines } from '../../../src/tools/sim/scenarios/members/defined.js';
import { CALM_MS, Group, type Life } from '../../../src/tools/sim/scenarios/members/group.js';
import { MEMBERS } from '../../../src/tools/sim/scenarios/members/members.js';
import { MemberBank } from '../../../src/tools/sim/scenarios/members/transactions.js';
import type { Violation } from '../../../src/tools/sim/violation.js';
import { IS_FULL } from '../../support/depth.js';

export type Death = 'kill' | 'power';

const WRITERS = 2;

/**
 * The first member creates the database and becomes the host. The second runs every workload once, and then again while
 * the host closes, so the steps include a clean close and a recovery. Returns the steps up to the one that the owner
 * did not live to take.
 */
export async function dieAtStep(
  step: number,
  death: Death,
): Promise<{ steps: string[]; violation: Violation | undefined }> {
  const steps: string[] = [];
  let left = step;
  const script = async (run: SimRun): Promise<void> => {
    let hasClosed = false;
    const group: Group = new Group(run, {
      writers: WRITERS,
      options: { ...ENGINE, ...(death !== 'power' && { durability: 'os' }) },
      restartMs: () => 10,
      async work(user, all) {
        if (user.slot === 0) return;
        // The definition of a collection and its indexes adds many steps.
        const workloads = all.filter((one) => IS_FULL || !(one instanceof DefinedPipelines));
        // These transfers share a snapshot, so a new owner must not accept one whose rival the previous owner has
        // committed.
        const rivals = [new MemberBank(), new MemberBank()];
        await Promise.all([...workloads, ...rivals].map((workload) => workload.step(user)));
        if (hasClosed) return;
        hasClosed = true;
        const calls = Promise.all(workloads.map((workload) => workload.step(user)));
        const first = [...group.lives].find(({ slot }: Life) => slot === 0);
        if (first !== undefined) group.leave(first);
        await calls;
      },
    });
    group.machine.onStep = (host, what) => {
      if (left > 0) steps.push(what);
      if (--left !== 0) return;
      group.look(100);
      if (death === 'power') group.cutPower(LOSE_UNSYNCED);
      else group.kill(host);
      group.look(100);
      // A read-only member opens the database before the next owner has recovered it.
      for (const { slot, program } of group.lives) if (slot === WRITERS) group.kill(program, 0);
    };
    for (let slot = 0; slot <= WRITERS; slot++) group.start(slot, 100 * Math.sign(slot));
    await run.until('the program does not end', CALM_MS, () => hasClosed && group.isIdle);
    left = 0;
    await group.finish();
  };
  const { violation } = await runSeed({ ...MEMBERS, run: script }, 1, { faults: [], stormMs: 0 });
  return { steps, violation };
}
