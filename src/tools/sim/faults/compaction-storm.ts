/**
 * The fault `compact`: operators run `nokv compact --cluster` during the storm, on all stores or one, on all keys or a
 * range, and sometimes interrupt it. The command may fail. The checks of the scenario show whether it has cost a row,
 * an old version or a Raft entry.
 */

import { NokvError } from '../../../base/errors.js';
import { pick } from '../pick.js';
import type { AdminWork, SimRun, Task } from '../run.js';

/** There are two operators, so that their commands meet. */
const HOSTS = ['10.0.2.31', '10.0.2.32'];
const PAUSE_MS_MAX = 6000;

/** Starts the operators if the plan has them. */
export function startCompactions(run: SimRun, isOver: () => boolean): Task[] {
  const { plan, cluster, counts, world } = run;
  if (!plan.hasCompactions) return [];
  const work: AdminWork = async ({ name, env, random, sleep }, admin) => {
    const bound = (): Uint8Array | undefined =>
      random.chance(1, 4) ? Uint8Array.of(0x61 + random.below(26)) : undefined;
    for (await sleep(random.below(PAUSE_MS_MAX)); !isOver(); await sleep(random.below(PAUSE_MS_MAX))) {
      const storeId = random.chance(1, 3) ? pick(random, ...cluster.stores).id : undefined;
      const range = { start: bound(), end: bound() };
      const interruption = new AbortController();
      const timer = env.clock.setTimer(random.below(pick(random, 500, 15_000, 15_000)), () =>
        interruption.abort(new NokvError('NOKV_TIMEOUT', 'Interrupted')),
      );
      world.note(`${name} compacts ${storeId === undefined ? 'all stores' : `store ${storeId}`}`);
      try {
        await admin.compact({
          ...{ storeId, range, signal: interruption.signal },
          onOutcome: ({ state }) => void (counts.compactedStores += Number(state === 'compacted')),
        });
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        world.note(`the command of ${name} fails: ${error.message}`);
      }
      timer.cancel();
    }
  };
  return HOSTS.map((host, i) => run.startOperator(`compactor-${i + 1}`, work, host));
}
