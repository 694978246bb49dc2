/** Watches the processes of a playground while `nokv cluster up` stays in the foreground. */

import { sleepUntilAborted } from '../../base/time/aborted.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { Playground } from './playground.js';

const { clock } = createNodeEnv();

const POLL_MS = 500;

/**
 * Resolves when `signal` aborts, or when another command has stopped all nodes. `onDead` is called for each node that
 * exits by itself.
 */
export async function watchNodes(
  cluster: Playground,
  signal: AbortSignal,
  onDead: (name: string) => void,
): Promise<void> {
  const dead = new Set<string>();
  while (!signal.aborted) {
    const nodes = cluster.nodes();
    if (nodes.every(({ state }) => state === 'stopped')) return;
    for (const { name, state } of nodes) {
      if (state !== 'dead') {
        dead.delete(name);
      } else if (!dead.has(name)) {
        dead.add(name);
        onDead(name);
      }
    }
    await sleepUntilAborted(clock, POLL_MS, signal);
  }
}
