/**
 * An engine that does nothing: reads return one prepared value, and writes finish at once. It measures the overhead of
 * the harness, which bounds the throughput of every other engine.
 */

import type { BenchEngine } from '../engine.js';

export class NullEngine implements BenchEngine {
  readonly name = 'null';
  readonly isReal = false;
  readonly #value: Uint8Array;

  /** `valueBytes`: length of the value every read returns. */
  constructor(valueBytes: number) {
    this.#value = new Uint8Array(valueBytes);
  }

  async open(): Promise<void> {}

  insert(): undefined {
    return undefined;
  }

  update(): undefined {
    return undefined;
  }

  read(): Uint8Array {
    return this.#value;
  }

  modify(): Promise<Uint8Array> {
    return Promise.resolve(this.#value);
  }

  scan(_start: string, count: number): number {
    return count;
  }

  async close(): Promise<void> {}
}
