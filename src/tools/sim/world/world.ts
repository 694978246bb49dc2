/**
 * The discrete-event scheduler ("world") that all simulated machines share. It runs one event and all its microtasks,
 * then advances the time to the next event. The same seed gives the same trace.
 */

import type { Prng } from '../../../base/prng.js';
import type { SimulationHooks } from '../../../base/simulation.js';
import type { MemFs } from '../env/mem-fs.js';
import { runTicks } from '../env/sim-ticks.js';
import { randomOf } from '../seeds.js';
import { type EncryptionParts, encryptionParts } from './encryption.js';
import { EventQueue, type SimEvent } from './event-queue.js';
import { type Schedule, SimProcess } from './process.js';
import { Trace } from './trace.js';

/** 2024-01-01T00:00:00Z: where the wall time of the world starts. Machines may think otherwise. */
export const WORLD_START_MS = 1_704_067_200_000;

export class World implements Schedule {
  readonly seed: number;
  readonly trace: Trace;
  /** Receives an error that an event of a process threw. If unset, `run` throws the error. */
  onUncaught: ((process: SimProcess, error: unknown) => void) | undefined = undefined;
  /** The hooks that every process gets in its Env. */
  simulation: SimulationHooks | undefined = undefined;
  /** If true, the processes that start from now on have a key, and encrypt their workdirs. */
  isEncrypted = false;
  /** The machines of this world. */
  readonly machines: { readonly disk: MemFs }[] = [];
  readonly #queue = new EventQueue();
  #nowUs = 0;
  #processes = 0;
  #events = 0;

  constructor(seed: number, trace = new Trace()) {
    this.seed = seed;
    this.trace = trace;
  }

  /** Microseconds since the world began. */
  get nowUs(): number {
    return this.#nowUs;
  }

  /** The number of events that have run. */
  get events(): number {
    return this.#events;
  }

  random(part: string): Prng {
    return randomOf(this.seed, part);
  }

  /**
   * Returns the keys and the secrets of a process. They have a generator of their own, so a key changes no other random
   * choice.
   */
  encryptionOf(process: string): EncryptionParts {
    return this.isEncrypted ? encryptionParts(this.random(`secrets of ${process}`)) : {};
  }

  /** Returns a world that repeats the seed from its beginning, and continues the trace. */
  again(): World {
    return Object.assign(new World(this.seed, this.trace), { isEncrypted: this.isEncrypted });
  }

  createProcess(name: string): SimProcess {
    return new SimProcess(this, name, ++this.#processes);
  }

  /**
   * Schedules `callback` at `atUs` in `process`. Without a process, the callback runs regardless of crashes and
   * freezes.
   */
  at(atUs: number, process: SimProcess | undefined, kind: number, callback: () => void): SimEvent {
    return this.#queue.add(Math.max(atUs, this.#nowUs), process, kind, callback);
  }

  /** Adds a line to the trace. */
  note(text: string): void {
    this.trace.note(`${(this.#nowUs / 1e6).toFixed(6)} ${text}`);
  }

  /** Advances the time by `ms`, or until `isDone` returns true. `isDone` is checked between events. */
  async run(ms: number, isDone?: () => boolean): Promise<void> {
    const endUs = this.#nowUs + Math.round(ms * 1000);
    let isStopped = false;
    await runTicks(() => {
      isStopped = isDone?.() ?? false;
      return !isStopped && this.#step(endUs);
    });
    if (!isStopped) this.#nowUs = Math.max(this.#nowUs, endUs);
  }

  /** Lets time pass within the running event, as a busy wait does. The events that become due meanwhile run late. */
  spin(us: number): void {
    this.#nowUs += us;
  }

  /** Runs the next event. Returns false if none is due by `endUs`. */
  #step(endUs: number): boolean {
    for (;;) {
      const event = this.#queue.take(endUs);
      if (event === undefined) return false;
      this.#nowUs = Math.max(this.#nowUs, event.atUs);
      const { process, callback } = event;
      if (process !== undefined) {
        if (process.isDead) continue;
        if (process.busyUntilUs > event.atUs) {
          this.#queue.postpone(event, process.busyUntilUs);
          continue;
        }
      }
      event.callback = undefined;
      this.#events++;
      this.trace.mix(event.atUs);
      this.trace.mix((process?.id ?? 0) * 256 + event.kind);
      this.call(process, callback as () => void);
      return true;
    }
  }

  /** Runs `callback` as an event of `process`. */
  call(process: SimProcess | undefined, callback: () => void): void {
    try {
      callback();
    } catch (error) {
      if (process === undefined || this.onUncaught === undefined) throw error;
      this.onUncaught(process, error);
    }
  }
}
