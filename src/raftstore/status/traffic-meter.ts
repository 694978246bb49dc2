/**
 * Measures the read and write rates of a replica. The rates cover the current and the previous time window, so old traffic drops
 * out.
 */
import type { Traffic } from '../../rpc/messages/status.js';
import { KeySamples } from './key-samples.js';

const WINDOW_MS = 5_000;

interface TimeWindow {
  reads: number;
  writes: number;
  readBytes: number;
  writtenBytes: number;
  readonly fromMs: number;
}

const newWindow = (fromMs: number): TimeWindow => {
  return { reads: 0, writes: 0, readBytes: 0, writtenBytes: 0, fromMs };
};

export class TrafficMeter {
  /** A sample of the keys in recent requests. */
  readonly keys = new KeySamples();
  #current: TimeWindow;
  #previous: TimeWindow;

  /** `nowMs` is a monotonic time, here and in all methods. */
  constructor(nowMs: number) {
    this.#current = newWindow(nowMs);
    this.#previous = this.#current;
  }

  addReads(rows: number, bytes: number): void {
    this.#current.reads += rows;
    this.#current.readBytes += bytes;
  }

  addWrites(rows: number, bytes: number): void {
    this.#current.writes += rows;
    this.#current.writtenBytes += bytes;
  }

  /** Starts a new window when the current one is over. Call it at least once per window. */
  tick(nowMs: number): void {
    if (nowMs - this.#current.fromMs < WINDOW_MS) return;
    this.#previous = this.#current;
    this.#current = newWindow(nowMs);
  }

  /** The rates per second, rounded to integers. */
  rates(nowMs: number): Traffic {
    const [now, before] = [this.#current, this.#previous];
    // During the first window, both fields refer to the same object.
    const share = now === before ? 0 : 1;
    const seconds = Math.max(1, (nowMs - before.fromMs) / 1000);
    const rate = (a: number, b: number): number => Math.round((a + share * b) / seconds);
    return {
      reads: rate(now.reads, before.reads),
      writes: rate(now.writes, before.writes),
      readBytes: rate(now.readBytes, before.readBytes),
      writtenBytes: rate(now.writtenBytes, before.writtenBytes),
    };
  }
}
