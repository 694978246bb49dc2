/**
 * Threads of Node. On Linux a thread is known by the number that the system gives it, and can be seen to have ended,
 * also when it was terminated; elsewhere every thread counts as alive.
 */

import { existsSync, readlinkSync } from 'node:fs';
import type { ThreadChannel, Threads } from '../../base/env.js';
import { workerThreads } from './worker-threads.js';

const TASKS = '/proc/self/task';

/** The listeners of the calling thread, across all Envs. Each is notified of the messages on one channel. */
const listeners = new Set<() => void>();

export class NodeThreads implements Threads {
  /** The kernel's id of this thread, read on first use. Undefined if the system does not report it. */
  #task: number | undefined = undefined;
  #isRead = false;

  get current(): number {
    if (!this.#isRead) {
      this.#task = readTask();
      this.#isRead = true;
    }
    return this.#task ?? workerThreads().threadId + 1;
  }

  isAlive(thread: number): boolean {
    return readTask() === undefined || existsSync(`${TASKS}/${thread}`);
  }

  join(name: string, hear: (message: unknown) => void): ThreadChannel {
    const { BroadcastChannel, receiveMessageOnPort } = workerThreads();
    const channel = new BroadcastChannel(name);
    channel.onmessage = (event) => hear((event as { readonly data: unknown }).data);
    channel.unref();
    const take = (): unknown => receiveMessageOnPort(channel as never)?.message as unknown;
    const hearWaiting = (): void => {
      for (let message = take(); message !== undefined; message = take()) hear(message);
    };
    listeners.add(hearWaiting);
    return {
      post: (message) => channel.postMessage(message),
      take,
      close: () => {
        listeners.delete(hearWaiting);
        channel.close();
      },
    };
  }

  hearAll(): void {
    for (const hearWaiting of [...listeners]) hearWaiting();
  }

  /** Sends a message to this thread and tries to take it. Bun returns nothing, and Deno throws. */
  canTake(): boolean {
    const { BroadcastChannel, receiveMessageOnPort, threadId } = workerThreads();
    const name = `nokv probe ${threadId}`;
    const [sender, receiver] = [new BroadcastChannel(name), new BroadcastChannel(name)];
    try {
      sender.postMessage(true);
      return receiveMessageOnPort(receiver as never) !== undefined;
    } catch {
      return false;
    } finally {
      sender.close();
      receiver.close();
    }
  }
}

/** Returns the kernel's id of the calling thread. */
function readTask(): number | undefined {
  try {
    return Number(/\/task\/(\d+)$/.exec(readlinkSync('/proc/thread-self'))?.[1]) || undefined;
  } catch {
    return undefined;
  }
}
