/**
 * Stops the processes of a playground: first by a request, and then by force. Killing a node loses no acknowledged
 * write.
 */

import { NokvError } from '../../base/errors.js';
import { Poller } from '../../base/time/poll.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { NodeProcess } from './node-process.js';

const { clock } = createNodeEnv();

const POLL_MS = 50;
/** A killed process keeps its files until its pending system calls have returned. */
const KILL_MS = 10_000;

/**
 * Returns the names of the nodes that were running. `answers` tells whether a node answers at its address. The caller
 * must hold the lock of the home folder. @throws (rejects) NokvError NOKV_TIMEOUT if a node may still be running. That
 * node stays on record.
 */
export async function stopNodes(
  nodes: readonly NodeProcess[],
  graceMs: number,
  answers: (name: string) => Promise<boolean>,
): Promise<readonly string[]> {
  const running = nodes.filter((node) => !node.hasEnded());
  // All nodes get the request. Where the lock is the only evidence, a node that has not taken it yet looks as if it had
  // ended.
  await Promise.all(nodes.map((node) => node.requestStop(() => answers(node.name))));
  await waitUntil(() => running.every((node) => node.isGone()), graceMs);
  for (const node of running) await node.kill(() => answers(node.name));
  // A node that is starting or exiting holds no lock, so `kill` may have spared it. It ends by itself.
  await waitUntil(() => running.every((node) => node.hasEnded()), KILL_MS);
  const left = running.filter((node) => !node.hasEnded());
  for (const node of running) if (!left.includes(node)) node.forget();
  if (left.length > 0) throw notStopped(left);
  return running.map(({ name }) => name);
}

async function waitUntil(isDone: () => boolean, timeoutMs: number): Promise<void> {
  const poller = new Poller(clock, { timeoutMs, delayMs: POLL_MS });
  while (!isDone() && !poller.isOver) await poller.sleep();
}

function notStopped(nodes: readonly NodeProcess[]): NokvError {
  const named = nodes.map(({ name, pid }) => `${name} (pid ${pid})`).join(', ');
  const files = nodes.map(({ pidFile }) => pidFile).join(', ');
  return new NokvError('NOKV_TIMEOUT', `Cannot confirm the end of ${named}`, {
    hint: `Try again, or end the process yourself. If its pid now belongs to another program, delete its record: ${files}`,
    details: { nodes: nodes.map(({ name }) => name).join(',') },
  });
}
