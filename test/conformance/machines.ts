/**
 * Creates every machine that the conformance suite runs on. The forms of forms.ts run in a simulated world. The tests
 * of the engine's own calls use MACHINES, whose clocks they move by hand, so that they also run on the real disk.
 */

import { join } from 'node:path';
import type { Clock, Env } from '../../src/base/env.js';
import { type Db, openDb } from '../../src/engine/db.js';
import { startJob } from '../../src/engine/jobs.js';
import type { OpenOptions } from '../../src/engine/options.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import type { SimPlatform } from '../../src/tools/sim/env/mem-fs.js';
import { SimExecutor } from '../../src/tools/sim/env/sim-executor.js';
import { SharedMachine } from '../../src/tools/sim/world/shared-machine.js';
import { createDbEnv } from '../engine/db-fixture.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { LocalMachine } from '../library/multi-process/local-machine.js';
import { keyIf } from '../support/encryption.js';
import { forbidHostSyncs } from '../support/host-syncs.js';
import { SimulatedCluster, timesOf } from '../support/simulated-cluster.js';
import { regionsCutAt, type SimulatedWorld } from '../support/simulated-world.js';

const SYNC_US_MAX = 2000;

/** Returns the machine of an embedded database, on which any number of processes share one disk. */
export const startMachine = ({ world, net }: SimulatedWorld, platform?: SimPlatform): SharedMachine =>
  new SharedMachine(world, net, SYNC_US_MAX, platform);

/** Starts PD and the stores, each of which has a replica of every region. */
export function startStores(
  cuts: readonly Uint8Array[],
  stores: readonly number[],
  tickMs: number,
  platform: SimPlatform = {},
  isEncrypted = false,
): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster({
    stores,
    regions: regionsCutAt(cuts, stores),
    times: timesOf(tickMs),
    pd: { times: timesOf(tickMs) },
  });
  cluster.platform = platform;
  cluster.world.isEncrypted ||= isEncrypted;
  return cluster.start();
}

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
  ['the simulated machine, with a key', () => simulatedMachine(true)],
  ['the real disk', realMachine],
  ['a member of a shared database', sharedMachine],
];

function simulatedMachine(isEncrypted = false): Machine {
  const first = createDbEnv();
  const { clock, fs } = first;
  forbidHostSyncs(fs);
  return {
    open: (options, directory = '/db') =>
      openDb(createDbEnv(first.random.u32(), fs, { clock }), directory, {
        ...keyIf(isEncrypted),
        ...options,
      }),
    advance: (ms) => clock.advance(ms),
    nowMs: () => clock.nowMs(),
  };
}

function sharedMachine(): Machine {
  const machine = new LocalMachine();
  return {
    open: async (options, directory) => (await machine.settled(machine.open(options, directory), 0)).db.engine,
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
    return { ...env, clock, executor: new SimExecutor(startJob, { clock, fs, log }) };
  };
  return {
    open: (options, directory = 'db') => openDb(makeEnv(), join(root, directory), { ...keyIf(false), ...options }),
    advance: (ms) => {
      offsetMs += ms;
    },
    nowMs: () => makeEnv().clock.nowMs(),
  };
}
