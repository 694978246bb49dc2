/** The machines that the conformance suite runs on: the simulated one, and the real disk with jobs inline. */
import { join } from 'node:path';
import type { Clock, Env } from '../../src/base/env.js';
import { type Db, openDb } from '../../src/engine/db.js';
import { startJob } from '../../src/engine/jobs.js';
import type { OpenOptions } from '../../src/engine/options.js';
import { InlineExecutor } from '../../src/sim/env/inline-executor.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { createDbEnv } from '../engine/db-fixture.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { LocalMachine } from '../members/local-machine.js';

/** One workdir on one machine. */
export interface Machine {
  /** Opens the workdir, or another one below it, as a new process would. */
  open(options?: OpenOptions, directory?: string): Promise<Db>;
  /** Moves wall time on. */
  advance(ms: number): void;
  nowMs(): number;
}

export const MACHINES: readonly (readonly [string, () => Machine])[] = [
  ['the simulated machine', simulatedMachine],
  ['the real disk', realMachine],
  ['a member of a shared database', sharedMachine],
];

function simulatedMachine(): Machine {
  const first = createDbEnv();
  const { clock, fs } = first;
  return {
    open: (options, directory = '/db') => openDb(createDbEnv(1, fs, { clock }), directory, options),
    advance: (ms) => clock.advance(ms),
    nowMs: () => clock.nowMs(),
  };
}

function sharedMachine(): Machine {
  const machine = new LocalMachine();
  return {
    open: async (options, directory) =>
      (await machine.settled(machine.open(options, directory), 0)).db,
    advance: (ms) => machine.clock.advance(ms),
    nowMs: () => machine.clock.nowMs(),
  };
}

function realMachine(): Machine {
  const root = temporaryDirectory();
  let offsetMs = 0;
  const makeEnv = (): Env => {
    const env = createNodeEnv();
    const real = env.clock;
    const clock: Clock = {
      nowMs: () => real.nowMs() + offsetMs,
      monotonicMs: () => real.monotonicMs(),
      setTimer: (delayMs, callback) => real.setTimer(delayMs, callback),
      sleep: (delayMs) => real.sleep(delayMs),
      nextTurn: () => real.nextTurn(),
    };
    const { fs, log } = env;
    return { ...env, clock, executor: new InlineExecutor(startJob, { clock, fs, log }) };
  };
  return {
    open: (options, directory = 'db') => openDb(makeEnv(), join(root, directory), options),
    advance: (ms) => {
      offsetMs += ms;
    },
    nowMs: () => makeEnv().clock.nowMs(),
  };
}
