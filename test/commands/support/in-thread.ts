/**
 * Runs the built command line in a thread that loads it once, which costs a fraction of a process for each command.
 * At the full depth, each command gets a real process instead.
 *
 * Use spawn.ts where the process matters: for signals, pipes, terminals, colors and servers, and for a workdir that the
 * test holds open.
 */

import { once } from 'node:events';
import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { IS_FULL } from '../../support/depth.js';
import {
  cleanEnv,
  dataOf,
  type Run,
  RUN_JS,
  nokv as spawnNokv,
  nokvAsync as spawnNokvAsync,
  type Variables,
} from './spawn.js';

/** These commands serve, measure their process, or start and stop nodes. */
const NEEDS_PROCESS = /^(serve|pd|redis -|bench|cluster (up|start|stop|down)|migrate run)/;
/** Vitest cannot end a test that blocks, so this limit ends the wait for a command that hangs. */
const HANG_MS = 180_000;

const toSpawn = new Set<string>();

/**
 * Gives a real process to the first run of each of these commands. Every command should run as a process in some test.
 */
export function spawnOnce(...commands: string[]): void {
  for (const command of commands) toSpawn.add(command);
}

function isSpawned(args: readonly string[]): boolean {
  const firstWords = args.slice(0, 2).join(' ');
  return IS_FULL || NEEDS_PROCESS.test(firstWords) || toSpawn.delete(firstWords) || toSpawn.delete(args[0] ?? '');
}

function startThread() {
  const { port1, port2: port } = new MessageChannel();
  const isDone = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(new URL('command-thread.mjs', import.meta.url), {
    workerData: { port, isDone, bin: RUN_JS },
    transferList: [port],
    execArgv: [],
    // The thread replaces its standard streams, so Node must not try to read from them.
    stdout: true,
    stderr: true,
  });
  worker.unref();
  return { worker, port: port1, isDone };
}

let thread: ReturnType<typeof startThread> | undefined;

async function stopThread(): Promise<void> {
  const worker = thread?.worker;
  thread = undefined;
  await worker?.terminate();
}

function send(args: readonly string[], env?: Variables, input = '') {
  if (thread !== undefined && Atomics.exchange(thread.isDone, 0, 0) === 0) {
    // The command may hang, and the later test files of this process need a thread too.
    void stopThread();
    throw new Error('The previous command is still running');
  }
  thread ??= startThread();
  thread.port.postMessage({ args, env: cleanEnv(env), input });
  return thread;
}

/** The thread replies with a text if the command has crashed. */
function runOf(args: readonly string[], reply: unknown): Run {
  if (typeof reply !== 'string') return reply as Run;
  void stopThread();
  throw new Error(`nokv ${args.join(' ')}: ${reply}`);
}

/** Runs `nokv ARGS`, and blocks until it has ended. @throws if the command crashes or hangs */
export function nokv(args: readonly string[], env?: Variables, options?: { input: string }): Run {
  if (isSpawned(args)) return spawnNokv(args, env, options);
  const { port, isDone } = send(args, env, options?.input);
  // The notification of the previous command can arrive late.
  while (Atomics.wait(isDone, 0, 0, HANG_MS) === 'ok');
  return runOf(args, receiveMessageOnPort(port)?.message ?? 'The command has not ended');
}

/** Like `nokv`, while the test keeps running, so that it can act as the server. Only one command may run at a time. */
export async function nokvAsync(args: readonly string[], env?: Variables): Promise<Run> {
  if (isSpawned(args)) return spawnNokvAsync(args, env);
  const { port, isDone } = send(args, env);
  const [reply] = (await once(port, 'message')) as unknown[];
  // The thread sets the flag just after it has sent the reply.
  Atomics.wait(isDone, 0, 0);
  return runOf(args, reply);
}

/** Runs `nokv ARGS --json`, and returns the data of its result. @throws if the command fails */
export const nokvData = (...args: string[]): unknown => dataOf(nokv([...args, '--json']));
