/**
 * Small values of which every gateway of a cluster keeps a copy. Each value is one shared row. A gateway reads all of
 * them in one call, twice a second and on demand. Its reads never overlap, so a copy never goes back to an earlier
 * value.
 *
 * A listener may miss intermediate values, so a value must describe a whole state and not a change. Large state belongs
 * in other rows, with only its version here.
 */

import type { Clock } from '../../base/env.js';
import { SerialQueue } from '../../base/serial-queue.js';
import type { ClusterLink } from './cluster-link.js';

/** `readMs` is the monotonic time at which the read of the value began. */
type Listener = (value: Uint8Array, readMs: number) => void;

export class SharedState {
  /** The number of reads that have succeeded, including the one that is calling the listeners. */
  reads = 0;
  /** True if the last read has failed. The copies may then be arbitrarily old. */
  hasFailed = false;
  readonly #link: ClusterLink;
  readonly #clock: Clock;
  readonly #listeners = new Map<string, Listener>();
  readonly #values = new Map<string, Uint8Array>();
  readonly #reads = new SerialQueue();
  /** The read that starts when the running one has ended. */
  #queued: Promise<boolean> | undefined;

  constructor(link: ClusterLink, clock: Clock) {
    this.#clock = clock;
    this.#link = link;
  }

  /**
   * Keeps a copy of a value. `onChange` gets the first value that this gateway reads, and each different one after it.
   */
  follow(name: string, onChange: Listener): void {
    this.#values.delete(name);
    this.#listeners.set(name, onChange);
  }

  unfollow(name: string): void {
    this.#listeners.delete(name);
  }

  /** Returns the copy of a value, or undefined if this gateway has not read one. */
  get(name: string): Uint8Array | undefined {
    return this.#values.get(name);
  }

  /**
   * Brings the copies up to date with all writes before this call. Resolves to false if the cluster does not answer.
   */
  refresh(): Promise<boolean> {
    this.#queued ??= this.#reads.run(() => this.#read());
    return this.#queued;
  }

  /**
   * Replaces a value atomically, and then refreshes the copies. `change` runs again if another gateway has written
   * meanwhile, and may return undefined to write nothing.
   * @throws NokvError (rejects) as a write does
   */
  async update(name: string, change: (value: Uint8Array | undefined) => Uint8Array | undefined): Promise<void> {
    const rows = this.#link.urgentRows;
    for (;;) {
      const [before] = await rows.get([name]);
      const after = change(before);
      if (after === undefined || (await rows.replace(name, before, after))) break;
    }
    await this.refresh();
  }

  async #read(): Promise<boolean> {
    this.#queued = undefined;
    const readMs = this.#clock.monotonicMs();
    const names = [...this.#listeners.keys()];
    const values = await this.#link.urgentRows.get(names).catch(() => undefined);
    this.hasFailed = values === undefined;
    if (values === undefined) return false;
    this.reads++;
    names.forEach((name, i) => {
      const [before, value] = [this.#values.get(name), values[i]];
      if (value === undefined) {
        this.#values.delete(name);
      } else if (before === undefined || Buffer.compare(before, value) !== 0) {
        this.#values.set(name, value);
        this.#listeners.get(name)?.(value, readMs);
      }
    });
    return true;
  }
}

export function encodeJson(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}

/** Decodes a value that a gateway has written with `encodeJson`. */
export function decodeJson(bytes: Uint8Array): unknown {
  return JSON.parse(Buffer.from(bytes).toString());
}
