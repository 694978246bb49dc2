/** Counts the rows that a replica reads and writes for its clients: over two spans of time, so that old ones do not count for ever. */
import type { Traffic } from '../../rpc/messages/calls.js';
import { KeySamples } from './key-samples.js';

const SPAN_MS = 5_000;

interface Span {
  reads: number;
  writes: number;
  readBytes: number;
  writtenBytes: number;
  readonly fromMs: number;
}

const spanFrom = (fromMs: number): Span => {
  return { reads: 0, writes: 0, readBytes: 0, writtenBytes: 0, fromMs };
};

export class TrafficMeter {
  /** Of the last calls. */
  readonly keys: KeySamples;
  #now: Span;
  #before: Span;

  /** `nowMs`: monotonic, as in all calls. */
  constructor(nowMs: number) {
    this.#now = spanFrom(nowMs);
    this.#before = this.#now;
    this.keys = new KeySamples();
  }

  addReads(rows: number, bytes: number): void {
    this.#now.reads += rows;
    this.#now.readBytes += bytes;
  }

  addWrites(rows: number, bytes: number): void {
    this.#now.writes += rows;
    this.#now.writtenBytes += bytes;
  }

  /** Now and then, at least once in a span. */
  tick(nowMs: number): void {
    if (nowMs - this.#now.fromMs < SPAN_MS) return;
    this.#before = this.#now;
    this.#now = spanFrom(nowMs);
  }

  /** Whole numbers a second. */
  rates(nowMs: number): Traffic {
    const [now, before] = [this.#now, this.#before];
    // At the beginning there is one span only.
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
