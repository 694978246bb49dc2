/** Talks to the forked processes of a benchmark, each of which responds to every command with one message. */
import { once } from 'node:events';

/** Sends a process a command, if one is given, and resolves to its next message. */
export async function ask(child, command) {
  const ending = new AbortController();
  const died = once(child, 'exit', ending).then(() =>
    Promise.reject(new Error('A process of the benchmark has ended')),
  );
  died.catch(() => undefined);
  if (command !== undefined) child.send(command);
  const [result] = await Promise.race([once(child, 'message'), died]).finally(() => ending.abort());
  return result;
}

/** Kills the processes that still run, and waits for their end. */
export async function killAll(children) {
  const living = children.filter((child) => child.exitCode === null && child.signalCode === null);
  await Promise.all(living.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
}
