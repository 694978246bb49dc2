/**
 * What is found out about holders of a lock over time: whether somebody answers at their socket, and whether their LOCK file
 * changes. Asking never waits: the first answer is `unsure`, and the same question, some moments later, has another one.
 *
 * No clock of another machine is looked at. A holder that has beaten `beatMs` is dead when its file stayed the same for
 * DEAD_BEATS beats while we looked, by our own clock.
 */
import { dirname } from 'node:path';
import { askSocket, type SocketAnswer } from './workdir-socket.js';

/** Beats that are missed by who is dead. A holder stops writing long before (lock-lease.ts). */
export const DEAD_BEATS = 10;

export interface Observation {
  readonly state: 'alive' | 'dead' | 'unknown' | 'unsure';
  /** Of `unsure`: ask again after this. */
  readonly retryMs: number;
}

/** An answer of the system on this machine takes no longer; the question is cheap. */
const SOCKET_RETRY_MS = 1;

/** An answer is good for the steps of one attempt; the next one asks anew. */
const ANSWER_MS = 1000;

const STATES = { listening: 'alive', refused: 'dead', unknown: 'unknown' } as const;

interface Told {
  answer: SocketAnswer | undefined;
  atMs: number;
}

interface SeenFile {
  text: string;
  sinceMs: number;
}

export class HolderWitness {
  readonly #nowMs: () => number;
  /** Of sockets that were asked, by directory and name. */
  readonly #answers: Map<string, Told>;
  /** LOCK files that are watched, by path. */
  readonly #files: Map<string, SeenFile>;

  /** `nowMs` must not jump. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#answers = new Map();
    this.#files = new Map();
  }

  /** Does anybody answer at this socket? */
  ask(directory: string, name: string): Observation {
    const key = `${directory}\0${name}`;
    const now = this.#nowMs();
    const told = this.#answers.get(key);
    if (told?.answer !== undefined && now - told.atMs < ANSWER_MS) {
      // It ends the attempt, and the holder may be dead at the next one.
      if (told.answer === 'listening') this.#answers.delete(key);
      return { state: STATES[told.answer], retryMs: 0 };
    }
    if (told === undefined || told.answer !== undefined) {
      const next: Told = { answer: undefined, atMs: now };
      this.#answers.set(key, next);
      askSocket(directory, name, (answer) => {
        next.answer = answer;
        next.atMs = this.#nowMs();
      });
    }
    return { state: 'unsure', retryMs: SOCKET_RETRY_MS };
  }

  /** Does the text of this file change, as it must every `beatMs`? */
  watch(path: string, text: string, beatMs: number): Observation {
    const now = this.#nowMs();
    const seen = this.#files.get(path);
    if (seen === undefined) {
      this.#files.set(path, { text, sinceMs: now });
      return { state: 'unsure', retryMs: beatMs };
    }
    if (seen.text !== text) {
      this.#files.delete(path);
      return { state: 'alive', retryMs: 0 };
    }
    if (now - seen.sinceMs >= beatMs * DEAD_BEATS) return { state: 'dead', retryMs: 0 };
    return { state: 'unsure', retryMs: beatMs };
  }

  /** The lock of a directory was taken: what was found out about its holder is of no more use. */
  forget(directory: string): void {
    for (const key of this.#answers.keys())
      if (key.startsWith(`${directory}\0`)) this.#answers.delete(key);
    for (const path of this.#files.keys())
      if (dirname(path) === directory) this.#files.delete(path);
  }
}
