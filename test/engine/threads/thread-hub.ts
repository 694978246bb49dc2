/**
 * Simulates threads within one thread. The first receives messages at once, the others when they poll or at a `turn`.
 */

import type { ThreadChannel, Threads } from '../../../src/base/env.js';

interface Member {
  readonly thread: number;
  readonly hear: (message: unknown) => void;
  readonly waiting: unknown[];
}

export const WRITER = 1;

export class ThreadHub {
  readonly dead = new Set<number>();
  readonly #channels = new Map<string, Set<Member>>();

  thread(current: number): Threads {
    return {
      current,
      isAlive: (thread) => !this.dead.has(thread),
      join: (name, hear) => this.#join(name, { thread: current, hear, waiting: [] }),
      hearAll: () => this.turn(current),
    };
  }

  /** Runs one event loop turn of every thread, or only of thread `only`. */
  turn(only?: number): void {
    const all = [...this.#channels.values()].flatMap((members) => [...members]);
    for (const { hear, thread, waiting } of all) {
      if (only !== undefined && thread !== only) continue;
      // A handler may itself consume the remaining messages.
      while (waiting.length > 0) hear(waiting.shift());
    }
  }

  #join(name: string, member: Member): ThreadChannel {
    const members = this.#channels.get(name) ?? new Set();
    this.#channels.set(name, members.add(member));
    return {
      post: (message) => {
        for (const other of members) {
          if (other === member) continue;
          const copy = structuredClone(message);
          if (other.thread === WRITER) other.hear(copy);
          else other.waiting.push(copy);
        }
      },
      take: () => member.waiting.shift(),
      close: () => members.delete(member),
    };
  }
}
