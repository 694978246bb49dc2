/**
 * Runs one timed phase of transfers. N clients each run one transfer at a time, while a reader repeatedly sums all
 * accounts in a snapshot. The first error or wrong total stops all of them.
 */

import { Prng } from '../../base/prng.js';
import type { Accounts } from './accounts.js';
import type { AttemptCounts } from './counted-transaction.js';
import { Histogram } from './histogram.js';
import type { BenchMachine, Progress } from './machine.js';

/** Transfers of one client between two turns of the event loop, which an embedded database does not need. */
const RUN_TRANSFERS = 64;
const AMOUNT_MAX = 100;
/** Memory is sampled about this often. */
const SAMPLE_MS = 50;
const REST_MS_MIN = 5;

export interface TransferPhase {
  readonly accounts: Accounts;
  readonly machine: BenchMachine;
  /** Receives the elapsed seconds. */
  readonly progress: Progress;
  readonly clients: number;
  readonly durationMs: number;
  /** The percentage of transfers that span two regions. */
  readonly crossPercent: number;
  readonly seed: number;
  /** The reader pauses for this multiple of its read time, so that it barely affects the measurement. */
  readonly rest: number;
  readonly signal?: AbortSignal | undefined;
}

export class TransferTally implements AttemptCounts {
  /** Nanoseconds. */
  readonly latency = new Histogram();
  transfers = 0;
  conflicts = 0;
  retries = 0;
  /** The number of checks of the total that passed. */
  checks = 0;
  /** From the first transfer to the last acknowledgement. */
  durationMs = 0;
  residentBytesPeak = 0;
}

/**
 * @throws (rejects) NokvError NOKV_UNHEALTHY when money is not conserved; what a transaction throws; the reason of
 * `signal`
 */
export async function runTransferPhase(phase: TransferPhase): Promise<TransferTally> {
  const run = new TransferRun(phase);
  await run.run();
  await phase.accounts.checkAll();
  return run.tally;
}

class TransferRun {
  readonly tally = new TransferTally();
  readonly #phase: TransferPhase;
  readonly #startMs: number;
  readonly #endMs: number;
  #sampledMs = -Infinity;
  /** Wrapped, because anything can be thrown. */
  #failure: { readonly error: unknown } | undefined = undefined;

  constructor(phase: TransferPhase) {
    this.#phase = phase;
    this.#startMs = phase.machine.nowMs();
    this.#endMs = this.#startMs + phase.durationMs;
  }

  async run(): Promise<void> {
    const { machine, clients } = this.#phase;
    const checking = this.#guarded(() => this.#check());
    await Promise.all(Array.from({ length: clients }, (_, i) => this.#guarded(() => this.#transfer(i))));
    this.tally.durationMs = machine.nowMs() - this.#startMs;
    await checking;
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  async #guarded(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.#failure ??= { error };
    }
  }

  async #transfer(client: number): Promise<void> {
    const { accounts, machine, seed } = this.#phase;
    const random = new Prng(seed + client * 0x1_0000_0000);
    // Clients take their turns at different times.
    let left = 1 + (client % RUN_TRANSFERS);
    for (let startMs = machine.nowMs(); startMs < this.#endMs;) {
      if (this.#failure !== undefined) return;
      const [from, to] = this.#pick(random);
      await accounts.transfer(from, to, 1 + random.below(AMOUNT_MAX), this.tally);
      const nowMs = machine.nowMs();
      this.tally.latency.record((nowMs - startMs) * 1e6);
      this.tally.transfers++;
      startMs = nowMs;
      if (--left > 0) continue;
      left = RUN_TRANSFERS;
      await machine.nextTurn();
      startMs = machine.nowMs();
      this.#pause(startMs);
    }
  }

  #pause(nowMs: number): void {
    const { signal, progress, machine } = this.#phase;
    if (signal?.aborted === true) this.#failure ??= { error: signal.reason as unknown };
    progress.advance(Math.floor((Math.min(nowMs, this.#endMs) - this.#startMs) / 1000));
    if (nowMs < this.#sampledMs + SAMPLE_MS) return;
    this.#sampledMs = nowMs;
    this.tally.residentBytesPeak = Math.max(this.tally.residentBytesPeak, machine.residentBytes());
  }

  /** Two accounts: in two regions, or in one. Account i is in region i mod `regions`. */
  #pick(random: Prng): readonly [number, number] {
    const { accounts, crossPercent } = this.#phase;
    const { regions, keys } = accounts;
    const from = random.below(keys.length);
    const isCross = crossPercent > 0 && random.below(100) < crossPercent;
    const region = (from + (isCross ? 1 + random.below(regions - 1) : 0)) % regions;
    const inRegion = Math.ceil((keys.length - region) / regions);
    const to = region + regions * random.below(inRegion);
    // If both picks are the same account, use the next one in the region.
    return [from, to === from ? region + ((from - region + regions) % (regions * inRegion)) : to];
  }

  async #check(): Promise<void> {
    const { accounts, machine, rest } = this.#phase;
    for (let startMs = machine.nowMs(); startMs < this.#endMs; startMs = machine.nowMs()) {
      if (this.#failure !== undefined) return;
      await accounts.checkSum();
      this.tally.checks++;
      const nowMs = machine.nowMs();
      this.#pause(nowMs);
      const restMs = Math.max(REST_MS_MIN, rest * (nowMs - startMs));
      // A final check follows the phase anyway.
      if (nowMs + restMs >= this.#endMs) return;
      await machine.sleep(restMs);
    }
  }
}
