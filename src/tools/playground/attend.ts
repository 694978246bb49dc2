/** Stays with a cluster whose nodes are processes of their own. */
import { createNodeEnv } from '../../env/node-env.js';
import type { Playground } from './playground.js';

const { clock } = createNodeEnv();

/** Between two looks at the nodes. */
const LOOK_MS = 500;

/**
 * Resolves when the signal comes, or another command has stopped all nodes. `onDead` hears of each
 * node that ends by itself.
 */
export async function attend(
  cluster: Playground,
  signal: AbortSignal,
  onDead: (name: string) => void,
): Promise<void> {
  const dead = new Set<string>();
  while (!signal.aborted) {
    const nodes = cluster.nodes();
    if (nodes.every(({ state }) => state === 'stopped')) return;
    for (const { name, state } of nodes) {
      if (state !== 'dead') dead.delete(name);
      else if (!dead.has(name)) {
        dead.add(name);
        onDead(name);
      }
    }
    await pause(signal);
  }
}

function pause(signal: AbortSignal): Promise<void> {
  return new Promise((resume) => {
    const done = (): void => {
      timer.cancel();
      signal.removeEventListener('abort', done);
      resume();
    };
    const timer = clock.setTimer(LOOK_MS, done);
    signal.addEventListener('abort', done);
  });
}
