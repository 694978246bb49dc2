/**
 * Keeps many writes in flight while syncs complete late and in any order and disk calls fail, and then kills the
 * process or cuts the power. This reaches states that a writer that awaits each write never does: values that arrive
 * while others are being synced, and logs that rotate meanwhile. Every kind of reader must see the same data on the
 * crashed disk.
 */

import { describe, expect, it } from 'vitest';
import { withKeys } from '../../../src/base/encryption-keys/keys.js';
import { Prng } from '../../../src/base/prng.js';
import { openDb } from '../../../src/engine/db.js';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import { startJob } from '../../../src/engine/jobs.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import type { CrashPolicy } from '../../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { randomSteps } from '../../../src/tools/sim/env/sim-executor.js';
import { checkCrashed } from '../../crash/crash-check.js';
import { History, readContent } from '../../crash/history.js';
import { abandon, fingerprint, openOn, SMALL, WORKDIR } from '../../crash/simulation.js';
import { seeds } from '../../support/depth.js';
import { keyOfSeed } from '../../support/encryption.js';
import { failAnything, failWrite } from './random-faults.js';
import { randomWrites } from './random-writes.js';

const SEEDS = seeds(30, 90);

interface Crashed {
  readonly disk: MemFs;
  readonly promised: { readonly low: number; readonly operations: number };
}

class Life {
  readonly random: Prng;
  readonly fs: MemFs;
  readonly history = new History();
  readonly options: OpenOptions;
  /** With `image`, only the disk loses data, and the machine does not reboot. */
  readonly ending: 'kill' | 'power cut' | 'image';
  readonly #policy: CrashPolicy;
  #crashed: Crashed | undefined;

  constructor(seed: number) {
    this.random = new Prng(seed);
    this.fs = new MemFs({ seed, hasBootId: seed % 3 !== 0 });
    this.options = {
      ...SMALL,
      ...keyOfSeed(seed),
      memtableCount: 2 + this.random.below(4),
      valueThreshold: this.random.chance(1, 3) ? 2000 : 100,
    };
    this.ending = pick(this.random, 'kill', 'power cut', 'image');
    this.#policy = { seed: this.random.u32(), tearPercent: this.random.below(2) * 30 };
  }

  /** Runs until the crash, which comes at the latest after the last write. Returns the disk in that state. */
  async run(): Promise<Crashed> {
    const { random, fs, options } = this;
    const opened = await openOn(fs, options, random.u32(), randomSteps(random.u32()));
    const crashAt = fs.operationCount + 1 + random.below(300);
    fs.onOperation = ({ index, op }, when) => {
      // Do not crash before a log truncation: the last record still exists then, and its write has not failed yet.
      if (when === 'before' && index >= crashAt && op !== 'truncate') this.#crashed ??= this.#crash();
    };
    fs.syncMode = 'manual';
    const faults = random.below(3);
    const slowness = 2 + random.below(6);
    const writes = 30 + random.below(60);
    const inFlight: Promise<unknown>[] = [];
    for (let i = 0; i < writes && this.#crashed === undefined; i++) {
      if (faults === 1 && random.chance(1, 12)) failWrite(fs, random);
      if (faults === 2 && random.chance(1, 8)) failAnything(fs, random);
      const durability = random.chance(1, 2) ? 'disk' : 'os';
      inFlight.push(this.history.write(opened.db, randomWrites(random, i), durability));
      if (random.chance(1, 15)) inFlight.push(opened.db.flush().catch(() => undefined));
      if (!random.chance(1, 3)) continue;
      await new Promise(setImmediate);
      for (const sync of [...fs.pendingSyncs]) if (random.chance(1, slowness)) sync.complete();
    }
    const crashed = this.#crashed ?? this.#crash();
    fs.onOperation = undefined;
    abandon(opened);
    fs.syncMode = 'microtask';
    fs.completeSyncs();
    void Promise.allSettled(inFlight);
    return crashed;
  }

  #crash(): Crashed {
    const { history } = this;
    const disk = this.#copy();
    disk.syncMode = 'microtask';
    const { low, operations } = this.ending === 'kill' ? history.promisedAfterKill() : history.promisedAfterPowerLoss();
    return { disk, promised: { low, operations: Math.max(low, operations) } };
  }

  #copy(): MemFs {
    if (this.ending === 'kill') return this.fs.killClone();
    return this.ending === 'image' ? this.fs.imageClone(this.#policy) : this.fs.crashClone(this.#policy);
  }
}

function pick<T>(random: Prng, ...choices: readonly T[]): T {
  return choices[random.below(choices.length)] as T;
}

function contentOf(db: Parameters<typeof readContent>[0]): [string, string][] {
  return [...readContent(db)].map(([key, value]) => [key, value.toString('latin1')]);
}

/**
 * Checks that a read-only open, its refresh, the workdir check and a normal open agree, and that only the last one
 * writes.
 */
async function checkReaders({ disk }: Crashed, options: OpenOptions): Promise<void> {
  const before = fingerprint(disk);
  const env = createSimEnv(7, disk.clone(), { startJob });
  const operations = env.fs.operationCount;
  const reader = await openDb(env, WORKDIR, { ...options, readOnly: true });
  const seen = contentOf(reader);
  expect(reader.refresh()).toBe(false);
  expect(contentOf(reader)).toEqual(seen);
  await reader.close();
  expect((await checkWorkdir(withKeys(env, options), WORKDIR)).is_sound).toBe(true);
  expect(env.fs.operationCount).toBe(operations);
  expect(fingerprint(env.fs)).toBe(before);
  const writer = await openDb(createSimEnv(8, disk.clone(), { startJob }), WORKDIR, options);
  expect(contentOf(writer)).toEqual(seen);
  await writer.close();
}

async function runSeed(seed: number): Promise<void> {
  const life = new Life(seed);
  const crashed = await life.run();
  const what = `SEED=${seed}, ${life.ending}`;
  try {
    await checkReaders(crashed, life.options);
    const { disk, promised } = crashed;
    const mayKeepTail = life.ending === 'image';
    await checkCrashed({ fs: disk, promised, what, mayKeepTail }, life.history, life.options);
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    throw new Error(`${what}: ${message}`, { cause: error });
  }
}

describe('writes in flight', () => {
  it('keep their guarantees across a crash', async () => {
    for (const seed of SEEDS) await runSeed(seed);
  });
});
