/**
 * Observes over time whether a lock holder is alive: whether its socket accepts connections, and whether its LOCK file
 * changes. Queries never block. The first result is `unsure`, and the caller repeats the query later.
 *
 * No other machine's clock is trusted. A holder with a heartbeat is dead if its file stays unchanged for DEAD_BEATS
 * intervals of the local clock.
 */

import { dirname } from 'node:path';
import { probeSocket, type SocketAnswer } from './workdir-socket.js';

/**
 * The number of missed heartbeats after which a holder counts as dead. A holder stops writing long before that
 * (lock-lease.ts).
 */
export const DEAD_BEATS = 10;

export interface Observation {
  readonly state: 'alive' | 'dead' | 'unknown' | 'unsure';
  /** For the state `unsure`: the delay before the next query. */
  readonly retryMs: number;
}

/** A probe of a local socket is cheap and finishes within this time. */
const SOCKET_RETRY_MS = 1;

/** A probe result stays valid for the steps of one lock attempt. The next attempt probes again. */
const ANSWER_MS = 1000;

const STATES = { listening: 'alive', refused: 'dead', unknown: 'unknown' } as const;

interface Probe {
  answer: SocketAnswer | undefined;
  atMs: number;
}

interface SeenFile {
  text: string;
  sinceMs: number;
}

export class HolderWitness {
  readonly #nowMs: () => number;
  /** The results of socket probes, by directory and name. */
  readonly #answers = new Map<string, Probe>();
  /** LOCK files that are watched, by path. */
  readonly #files = new Map<string, SeenFile>();

  /** `nowMs` must not jump. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Probes whether the socket has a listener. */
  probe(directory: string, name: string): Observation {
    const key = `${directory}\0${name}`;
    const now = this.#nowMs();
    const known = this.#answers.get(key);
    if (known?.answer !== undefined && now - known.atMs < ANSWER_MS) {
      // This result ends the lock attempt. Do not cache it, because the holder may be dead by the next attempt.
      if (known.answer === 'listening') this.#answers.delete(key);
      return { state: STATES[known.answer], retryMs: 0 };
    }
    if (known === undefined || known.answer !== undefined) {
      const next: Probe = { answer: undefined, atMs: now };
      this.#answers.set(key, next);
      probeSocket(directory, name, (answer) => {
        next.answer = answer;
        next.atMs = this.#nowMs();
      });
    }
    return { state: 'unsure', retryMs: SOCKET_RETRY_MS };
  }

  /** Observes whether the file's text changes, as it must every `beatMs` while the holder lives. */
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

  /** Discards the observations about a directory whose lock has been acquired. */
  forget(directory: string): void {
    for (const key of this.#answers.keys()) if (key.startsWith(`${directory}\0`)) this.#answers.delete(key);
    for (const path of this.#files.keys()) if (dirname(path) === directory) this.#files.delete(path);
  }
}
