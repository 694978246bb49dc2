/**
 * Measures one attempt to send a Raft snapshot, for the status of the store. No decision of the transfer depends on it.
 */

import type { Clock } from '../../../base/env.js';
import type { SnapshotPhase } from '../../rpc/messages/status.js';

/** The rate is the average over this many samples. */
const SAMPLES_MAX = 10;
const SAMPLE_MS = 1000;
/** The usual pause between two parts is shorter than this, and counts as sending. */
const PAUSE_MS = 3000;

export class TransferMeter {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The file of the furthest chunk, and the offset of that file in the whole snapshot. */
  #file = -1;
  #fileStart = 0;
  #sentBytes = 0;
  #sentMs = 0;
  #isComplete = false;
  /** Earlier values of `#sentBytes`, oldest first. They begin at the first chunk. */
  readonly #samples: { readonly ms: number; readonly bytes: number }[] = [];
  /** True while the receiver only keeps the offer alive. */
  isHeld = false;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  get sentBytes(): number {
    return this.#sentBytes;
  }

  get bytesPerSecond(): number {
    const [oldest] = this.#samples;
    if (oldest === undefined || this.#isComplete) return 0;
    const ms = Math.max(SAMPLE_MS, this.#clock.monotonicMs() - oldest.ms);
    return Math.round((1000 * (this.#sentBytes - oldest.bytes)) / ms);
  }

  /**
   * Records a chunk that ends at the offset `end` of a file. The receiver begins a file only when it has all of the
   * previous one.
   */
  countChunk(file: number, end: number): void {
    if (file > this.#file) [this.#file, this.#fileStart] = [file, this.#sentBytes];
    if (file < this.#file || this.#fileStart + end <= this.#sentBytes) return;
    this.#sentMs = this.#clock.monotonicMs();
    if (this.#samples.length === 0) this.#samples.push({ ms: this.#sentMs, bytes: 0 });
    this.#sentBytes = this.#fileStart + end;
  }

  /** Records that the last chunk has been sent. */
  complete(): void {
    this.#isComplete = true;
  }

  tick(): void {
    const [latest, ms] = [this.#samples.at(-1), this.#clock.monotonicMs()];
    if (latest === undefined || ms - latest.ms < SAMPLE_MS) return;
    if (this.#samples.push({ ms, bytes: this.#sentBytes }) > SAMPLES_MAX) this.#samples.shift();
  }

  /** `isBuilding` says that the sender has no tables to send now. */
  phase(isBuilding: boolean): SnapshotPhase {
    if (this.#isComplete) return 'installing';
    if (this.#sentBytes === 0) return this.isHeld ? 'queued' : 'preparing';
    const isPaused = isBuilding && this.#clock.monotonicMs() - this.#sentMs > PAUSE_MS;
    return isPaused ? 'preparing' : 'sending';
  }
}
