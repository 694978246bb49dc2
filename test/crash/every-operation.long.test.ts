/**
 * Crashes before every file operation of the reference workload, and after the last. A crash is a kill, or a power loss
 * that drops, keeps or mixes unsynced data. The power loss may also affect only the disk, which returns while the
 * machine keeps running.
 *
 * The short depth crashes at a sample of the operations of each kind. TEST_DEPTH=100 runs the long workload of more
 * than 2,000 file operations. At each one it tries every order of up to three unsynced operations, as well as random
 * power losses. PART=2/8 takes every eighth operation, starting with the second.
 */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../src/base/prng.js';
import type { Durability } from '../../src/engine/options.js';
import { KEEP_UNSYNCED, LOSE_UNSYNCED } from '../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import type { MemOperation } from '../../src/tools/sim/env/mem-operation.js';
import { repetitions, SEED, stride } from '../support/depth.js';
import { keyIf } from '../support/encryption.js';
import { type PlatformName, PLATFORMS } from '../support/platforms.js';
import { CrashChecker } from './crash-check.js';
import { History } from './history.js';
import { fewOperations } from './reorderings.js';
import { sampler } from './sampler.js';
import { openOn, SMALL } from './simulation.js';
import { type Host, referenceSteps, ROUNDS_LONG, ROUNDS_SHORT, runSteps } from './workload.js';

const IS_EXHAUSTIVE = repetitions(0, 1) >= 100;
const STRIDE = stride(12, 1);
const [PART, PARTS] = (process.env['PART'] ?? '1/1').split('/').map(Number) as [number, number];
const ROUNDS = IS_EXHAUSTIVE ? ROUNDS_LONG : ROUNDS_SHORT;
const OPERATIONS_MIN = IS_EXHAUSTIVE ? 2000 : 400;
/** The minimum numbers of power losses and of fully checked crashes. A run with fewer proves too little. */
const CUTS_MIN = (IS_EXHAUSTIVE ? 4000 : 900) / PARTS / STRIDE;
const CHECKED_MIN = (IS_EXHAUSTIVE ? 1000 : 300) / PARTS / STRIDE;

interface Variant {
  readonly durability: Durability;
  readonly platform: PlatformName;
  readonly isEncrypted?: boolean;
}

/** The short depth runs the first four. The workload creates no hard links. */
const VARIANTS: readonly Variant[] = [
  { durability: 'os', platform: 'Linux' },
  { durability: 'disk', platform: 'Linux' },
  { durability: 'os', platform: 'Windows' },
  { durability: 'disk', platform: 'Linux', isEncrypted: true },
  { durability: 'disk', platform: 'Windows' },
  { durability: 'os', platform: 'POSIX without a boot id' },
  { durability: 'os', platform: 'Windows', isEncrypted: true },
  { durability: 'disk', platform: 'POSIX without a boot id' },
];

interface Run {
  readonly history: History;
  readonly checker: CrashChecker;
  readonly operations: readonly MemOperation[];
}

/**
 * Runs the reference workload; `crash` may take copies of the disk before each operation of the sample with this
 * number.
 */
async function runReference(
  { durability, platform, isEncrypted = false }: Variant,
  sample: number,
  crash: (fs: MemFs, history: History, checker: CrashChecker, what: string) => void,
): Promise<Run> {
  const fs = new MemFs(PLATFORMS[platform]);
  const history = new History();
  const options = { ...SMALL, compression: 'lz4', durability, ...keyIf(isEncrypted) } as const;
  const checker = new CrashChecker(history, options);
  const isChosen = sampler(STRIDE, SEED + sample);
  fs.onOperation = (operation, when) => {
    if (when !== 'before' || operation.index % PARTS !== PART - 1) return;
    const what = `before ${operation.index} ${operation.op} ${operation.path}`;
    if (isChosen(what)) crash(fs, history, checker, what);
  };
  const host: Host = {
    db: (await openOn(fs, options)).db,
    async reopen() {
      const end = history.beginSync();
      await host.db.close();
      end();
      host.db = (await openOn(fs, options, 2)).db;
    },
    between: () => checker.drain(),
  };
  await checker.drain();
  await runSteps(host, history, referenceSteps(durability, ROUNDS));
  await host.db.close();
  crash(fs, history, checker, 'after the last operation');
  await checker.drain();
  return { history, checker, operations: fs.operations() };
}

const count = (run: Run, op: string, part: string): number =>
  run.operations.filter((one) => one.op === op && one.path.includes(part)).length;

describe('the reference workload', () => {
  it('exercises every kind of file change', async () => {
    const run = await runReference({ durability: 'os', platform: 'Linux' }, 0, () => undefined);
    expect(run.operations.length).toBeGreaterThan(OPERATIONS_MIN);
    expect(count(run, 'create', '.wal')).toBeGreaterThan(8);
    const isExtension = ({ op, path, offset, bytes }: MemOperation) =>
      op === 'write' && path.endsWith('.wal') && (offset + bytes) % 4096 === 0;
    expect(run.operations.filter(isExtension)).not.toEqual([]);
    expect(count(run, 'create', '.sst')).toBeGreaterThan(8);
    expect(count(run, 'create', 'bucket-000')).toBeGreaterThan(3);
    expect(count(run, 'create', 'bucket-001')).toBeGreaterThan(0);
    expect(count(run, 'remove', '.vlog')).toBeGreaterThan(0);
    expect(count(run, 'remove', '.sst')).toBeGreaterThan(3);
    expect(count(run, 'create', 'MANIFEST')).toBeGreaterThan(2);
  });
});

describe.each(VARIANTS.slice(0, repetitions(4, VARIANTS.length)))(
  'a crash before every operation, durability $durability, on $platform, encrypted $isEncrypted',
  (variant) => {
    it('keeps all acknowledged writes after a kill', async () => {
      const run = await runReference(variant, 0, (fs, history, checker, what) => {
        checker.add(fs.killClone(), history.promisedAfterKill(), `kill ${what}`);
      });
      expect(run.operations.length).toBeGreaterThan(OPERATIONS_MIN);
      expect(run.checker.checked).toBeGreaterThan(OPERATIONS_MIN / 2 / PARTS / STRIDE);
    });

    it('keeps all durable writes after a power loss', async () => {
      const random = new Prng(SEED);
      let checks = 0;
      let samples = 0;
      const run = await runReference(variant, 1, (fs, history, checker, what) => {
        const promised = history.promisedAfterPowerLoss();
        const cut = (policy: Parameters<MemFs['crashClone']>[0], how: string): void => {
          checks++;
          checker.add(fs.crashClone(policy), promised, `power cut ${how} ${what}`);
        };
        cut(LOSE_UNSYNCED, 'loses all');
        cut(KEEP_UNSYNCED, 'keeps all');
        for (let i = 0; i < (IS_EXHAUSTIVE ? 6 : 1); i++) {
          const seed = random.u32();
          cut({ seed, tearPercent: random.below(2) * 30 }, `seed ${seed}`);
        }
        if (random.chance(1, stride(8, 8))) {
          const { isComplete } = fewOperations(fs, random, IS_EXHAUSTIVE ? Infinity : 3, cut);
          if (!isComplete) samples++;
        }
      });
      expect(checks).toBeGreaterThan(CUTS_MIN);
      expect(run.checker.checked).toBeGreaterThan(CHECKED_MIN);
      if (IS_EXHAUSTIVE) expect(samples, 'operations where not every order was tried').toBe(0);
    });

    // Without a boot id, this is the same as a power loss.
    if (variant.platform !== 'Linux') return;

    it('keeps all durable writes if only the disk loses power and the machine keeps running', async () => {
      const random = new Prng(SEED);
      const run = await runReference(variant, 2, (fs, history, checker, what) => {
        const promised = history.promisedAfterPowerLoss();
        const image = (policy: Parameters<MemFs['crashClone']>[0], how: string): void => {
          checker.add(fs.imageClone(policy), promised, `image that ${how} ${what}`, true);
        };
        image(LOSE_UNSYNCED, 'loses all');
        const seed = random.u32();
        image({ seed }, `has of seed ${seed}`);
        if (random.chance(1, stride(16, 16))) fewOperations(fs, random, IS_EXHAUSTIVE ? Infinity : 2, image);
      });
      expect(run.checker.checked).toBeGreaterThan(CHECKED_MIN);
    });
  },
);
