/** The simulated environment: the whole database in one thread, from one seed. */

import { unreachable } from '../../../base/assert.js';
import type { Clock, Env, Host, Log, LogFields, LogLevel, Memory } from '../../../base/env.js';
import { Prng } from '../../../base/prng.js';
import { NodeAsyncContext } from '../../../env/node-async-context.js';
import type { StartJob } from '../../../env/workers/job-channel.js';
import { MemFs } from './mem-fs.js';
import { SimClock } from './sim-clock.js';
import { SimExecutor, RUN_AT_ONCE } from './sim-executor.js';
import type { StepPolicy } from './sim-executor.js';

export interface LogLine {
  /** Simulated wall time, milliseconds. */
  readonly timeMs: number;
  readonly level: LogLevel;
  readonly event: string;
  readonly fields: LogFields;
}

/** A log that keeps every line in memory. */
export class RecordingLog implements Log {
  readonly lines: LogLine[] = [];
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  write(level: LogLevel, event: string, fields: LogFields = {}): void {
    this.lines.push({ timeMs: this.#nowMs(), level, event, fields });
  }

  /** The lines of one event, oldest first. */
  of(event: string): LogLine[] {
    return this.lines.filter((line) => line.event === event);
  }
}

/**
 * Prepares memory after a delay and fills it with garbage, so that code which uses the memory too early loses its data.
 */
class SimMemory implements Memory {
  prepared = 0;
  readonly #clock: Pick<Clock, 'nextTurn'>;

  constructor(clock: Pick<Clock, 'nextTurn'>) {
    this.#clock = clock;
  }

  prepare(bytes: Uint8Array, done: () => void): void {
    void this.#clock.nextTurn().then(() => {
      bytes.fill(0xdb);
      this.prepared++;
      done();
    });
  }
}

/** An Env whose parts a test can reach. */
export interface SimEnv extends Env {
  readonly clock: SimClock;
  readonly random: Prng;
  readonly fs: MemFs;
  readonly executor: SimExecutor;
  readonly log: RecordingLog;
  readonly memory: SimMemory;
}

export interface SimEnvOptions {
  /** How jobs advance. Default: each to its end in one microtask. */
  readonly policy?: StepPolicy;
  /** `startJob` of engine/jobs.ts, or the jobs of a test; src/env does not import the engine. Default: no jobs. */
  readonly startJob?: StartJob;
  /** Shared by the processes of one history. Default: a new clock. */
  readonly clock?: SimClock;
}

/**
 * A process on a simulated machine. `fs` is a new disk, or one that an earlier process left
 * (killClone, crashClone): the host's boot id and pid follow from it.
 */
export function createSimEnv(seed: number, fs?: MemFs, options: SimEnvOptions = {}): SimEnv {
  const clock = options.clock ?? new SimClock();
  const disk = fs ?? new MemFs({ seed, nowMs: () => clock.nowMs() });
  const log = new RecordingLog(() => clock.nowMs());
  const simulatedSecrets = secretsOf(seed, disk);
  const executor = new SimExecutor(
    options.startJob ?? noJobs,
    { clock, fs: disk, log, simulatedSecrets },
    options.policy ?? RUN_AT_ONCE,
  );
  const memory = new SimMemory(clock);
  const [random, asyncContext] = [new Prng(seed), new NodeAsyncContext()];
  const host = hostOf(disk);
  return { clock, random, fs: disk, executor, log, host, memory, asyncContext, simulatedSecrets };
}

/**
 * Secrets have a generator of their own, so that a key changes no other random choice. Each process on a disk gets
 * other ones.
 */
function secretsOf(seed: number, disk: MemFs): (count: number) => Uint8Array {
  const prng = new Prng(new Prng(seed).u32() + disk.processCount * 2 ** 32);
  return (count) => {
    const bytes = new Uint8Array(count);
    prng.fill(bytes);
    return bytes;
  };
}

const noJobs: StartJob = () => unreachable('sim-env: a job was run, pass startJob to createSimEnv');

function hostOf(disk: MemFs): Host {
  return { bootId: disk.bootId, pid: 100 + disk.processCount, name: 'sim' };
}
