/**
 * Prefaults memory in libuv's thread pool by reading zeros into it. Node has no other way to touch an ArrayBuffer from
 * another thread. Without a zero device, pages are faulted in on first use.
 */

import { closeSync, openSync, read } from 'node:fs';
import type { Memory } from '../base/env.js';
import { setImmediate } from './real-timers.js';

const ZEROS = '/dev/zero';

export class NodeMemory implements Memory {
  readonly #device: string;
  /** Open while something is under preparation. */
  #descriptor: number | undefined = undefined;
  #pending = 0;

  /** Tests may pass another `device`. */
  constructor(device = ZEROS) {
    this.#device = device;
  }

  prepare(bytes: Uint8Array, done: () => void): void {
    this.#pending++;
    const finish = (): void => {
      if (--this.#pending === 0) this.#close();
      done();
    };
    const descriptor = this.#open();
    if (descriptor === undefined) setImmediate(finish);
    // A failure or a short read leaves pages for their first use.
    else read(descriptor, bytes, 0, bytes.length, null, finish);
  }

  /** undefined when there is none, or no descriptor left. */
  #open(): number | undefined {
    if (this.#descriptor !== undefined) return this.#descriptor;
    try {
      this.#descriptor = openSync(this.#device, 'r');
    } catch {
      return undefined;
    }
    return this.#descriptor;
  }

  #close(): void {
    if (this.#descriptor === undefined) return;
    closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }
}
