/**
 * Fails each disk call of a short workload in turn, or a sample of them below TEST_DEPTH=5. No acknowledged write may
 * be lost, nothing may hang, every error must be a NokvError that names a file, and a refused write must leave no
 * trace.
 */

import { describe, expect, it } from 'vitest';
import { IoError, NokvError } from '../../src/base/errors.js';
import { Prng } from '../../src/base/prng.js';
import type { Durability } from '../../src/engine/options.js';
import { LOSE_UNSYNCED } from '../../src/tools/sim/env/mem-crash.js';
import type { FaultRule } from '../../src/tools/sim/env/mem-faults.js';
import { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { repetitions, stride } from '../support/depth.js';
import { keyIf } from '../support/encryption.js';
import { type PlatformName, PLATFORMS } from '../support/platforms.js';
import { checkCrashed } from './crash-check.js';
import { History, namesFile, readContent } from './history.js';
import { patiently } from './patience.js';
import { sampler } from './sampler.js';
import { abandon, type Opened, openOn, SMALL, WORKDIR } from './simulation.js';
import { faultSteps, type Host, runSteps } from './workload.js';

interface Variant {
  readonly durability: Durability;
  readonly platform: PlatformName;
  readonly isEncrypted: boolean;
}

interface Outcome {
  readonly fs: MemFs;
  readonly history: History;
  readonly opened: Opened;
  readonly errors: readonly Error[];
  /** The disk's operation count before and after the workload. */
  readonly first: number;
  readonly last: number;
  /**
   * True if a sync failed and the workdir was reopened on the same machine. The data that the kernel dropped is then
   * still readable and appears synced, but is gone after a power loss. No program can detect this.
   */
  readonly isSyncLost: boolean;
}

/** Runs the workload with one fault, and advances the clock during every wait. */
async function runWithFault(
  { durability, platform, isEncrypted }: Variant,
  fault: FaultRule | undefined,
): Promise<Outcome> {
  const fs = new MemFs(PLATFORMS[platform]);
  fs.makeDirectory(WORKDIR);
  fs.syncAll();
  const history = new History();
  const options = { ...SMALL, compression: 'lz4', durability, ...keyIf(isEncrypted) } as const;
  const errors: Error[] = [];
  const first = fs.operationCount;
  const injected = fault === undefined ? undefined : fs.injectFault(fault);
  const open = async (): Promise<Opened> => {
    // The fault occurs only once, so an open that it hits is retried.
    for (;;) {
      try {
        return await openOn(fs, options);
      } catch (error) {
        if (!(error instanceof NokvError) || errors.length > 3) throw error;
        errors.push(error);
      }
    }
  };
  let opened = await open();
  let isSyncLost = false;
  const host: Host = {
    db: opened.db,
    async reopen() {
      const end = history.beginSync();
      try {
        await patiently(opened.env.clock, 'close', opened.db.close());
        end();
      } catch (error) {
        errors.push(...(error instanceof AggregateError ? (error.errors as Error[]) : [error as Error]));
      }
      isSyncLost = errors.some((error) => isFailedSync(error));
      opened = await open();
      host.db = opened.db;
      const found = history.match(readContent(opened.db), history.promisedAfterKill());
      if (typeof found === 'string') throw new Error(`after a reopen: ${found}`);
      history.settle(found);
    },
    between: async () => undefined,
    wait: (what, promise) => patiently(opened.env.clock, what, promise),
  };
  await runSteps(host, history, faultSteps(durability), (error) => errors.push(error));
  injected?.cancel();
  return { fs, history, opened, errors, first, last: fs.operationCount, isSyncLost };
}

function isFailedSync(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return (error instanceof IoError && error.op === 'sync') || isFailedSync(error.cause);
}

/** Checks that the written data is readable, both before and after the process ends. */
async function checkOutcome(outcome: Outcome, { durability, isEncrypted }: Variant): Promise<void> {
  const { fs, history, opened, errors } = outcome;
  for (const error of errors) {
    if (!(error instanceof NokvError)) throw error;
    if (!namesFile(error)) throw new Error(`names no file: ${error.message}`, { cause: error });
  }
  const promised = history.promisedAfterKill();
  const found = history.match(readContent(opened.db), promised);
  if (typeof found === 'string') throw new Error(`in the running process: ${found}`);
  const options = { ...SMALL, compression: 'lz4', durability, ...keyIf(isEncrypted) } as const;
  const killed = fs.killClone();
  const cut = fs.crashClone(LOSE_UNSYNCED);
  await checkCrashed({ fs: killed, promised, what: 'kill' }, history, options);
  const afterCut = outcome.isSyncLost
    ? undefined
    : { fs: cut, promised: history.promisedAfterPowerLoss(), what: 'power cut' };
  if (afterCut !== undefined) await checkCrashed(afterCut, history, options);
  try {
    await patiently(opened.env.clock, 'close', opened.db.close());
  } catch (error) {
    for (const one of error instanceof AggregateError ? error.errors : [error]) {
      if (!(one instanceof NokvError)) throw one;
    }
  }
  abandon(opened);
}

/** The short depth runs the first three. */
const VARIANTS: readonly Variant[] = [
  { durability: 'os', platform: 'Linux', isEncrypted: false },
  { durability: 'disk', platform: 'Windows', isEncrypted: false },
  { durability: 'disk', platform: 'Linux', isEncrypted: true },
  { durability: 'disk', platform: 'Linux', isEncrypted: false },
  { durability: 'os', platform: 'Windows', isEncrypted: false },
  { durability: 'os', platform: 'Windows', isEncrypted: true },
];

describe.each(VARIANTS.slice(0, repetitions(3, VARIANTS.length)))(
  'durability $durability on $platform, encrypted $isEncrypted',
  (variant) => {
    const { durability } = variant;

    it.each(['EIO', 'ENOSPC'])('any single modification of the disk fails with %s', async (errno) => {
      const clean = await runWithFault(variant, undefined);
      expect(clean.errors).toEqual([]);
      const total = clean.last - clean.first;
      expect(total).toBeGreaterThan(150);
      const random = new Prng(durability.length * 100 + errno.length);
      const struck = new Set<string>();
      const isChosen = sampler(stride(24, 9), random.u32());
      for (const { index, op } of clean.fs.operations()) {
        const nth = index - clean.first;
        if (nth < 1 || nth > total || !isChosen(op)) continue;
        const applied = random.chance(1, 2);
        const what = `operation ${nth}, ${applied ? 'applied' : 'not applied'}`;
        try {
          const outcome = await runWithFault(variant, { nth, errno, applied });
          await checkOutcome(outcome, variant);
          const operation = outcome.fs.operations().find((one) => one.index === index);
          if (operation !== undefined) struck.add(operation.op);
        } catch (error) {
          throw new Error(`${what}: ${error instanceof Error ? error.message : String(error)}`, {
            cause: error,
          });
        }
      }
      expect(struck.size).toBeGreaterThan(3);
    });

    it('any one read or open fails with EIO', async () => {
      const reading = ['open', 'read', 'list', 'stat'] as const;
      const isChosen = sampler(stride(35, 6), durability.length);
      for (let nth = 1; ; nth++) {
        if (!isChosen()) continue;
        const outcome = await runWithFault(variant, {
          op: reading,
          nth,
          errno: 'EIO',
        });
        try {
          await checkOutcome(outcome, variant);
        } catch (error) {
          throw new Error(`read ${nth}: ${error instanceof Error ? error.message : String(error)}`, {
            cause: error,
          });
        }
        if (outcome.errors.length === 0 && nth > 600) break;
      }
    });
  },
);

describe.each([false, true])('a full disk, encrypted %s', (isEncrypted) => {
  const options = { ...SMALL, ...keyIf(isEncrypted) };

  it.each([0, 700, 5000, 40_000, 90_000])(
    'refuses writes after %i more bytes, until there is space again',
    async (bytes) => {
      const fs = new MemFs();
      const history = new History();
      const { db, env } = await openOn(fs, options);
      await history.write(db, [{ type: 'put', key: 'a', value: Buffer.from('1') }], 'os');
      fs.setCapacity(fs.usedBytes + bytes);
      const refused: NokvError[] = [];
      for (let i = 0; i < 60; i++) {
        const key = `${'abv'[i % 3] as string}${i % 7}`;
        const writes = [{ type: 'put', key, value: Buffer.alloc(40 + (i % 5) * 1500, key) }] as const;
        const error = await patiently(env.clock, 'write', history.write(db, writes, i % 9 === 0 ? 'disk' : 'os'));
        if (error !== undefined) refused.push(error);
      }
      expect(refused.length).toBeGreaterThan(5);
      for (const error of refused) {
        expect(error.code).toBe('NOKV_NO_SPACE');
        expect(error.outcome).toBe('none');
        expect(namesFile(error)).toBe(true);
      }
      const full = fs.killClone();
      full.setCapacity(undefined);
      await checkCrashed({ fs: full, promised: history.promisedAfterKill(), what: 'full' }, history, options);
      fs.setCapacity(undefined);
      const written = await patiently(
        env.clock,
        'write',
        history.write(db, [{ type: 'put', key: 'v0', value: Buffer.alloc(3000, 'x') }], 'disk'),
      );
      expect(written).toBeUndefined();
      await env.clock.run(1000);
      await patiently(env.clock, 'flush', db.flush());
      expect(history.match(readContent(db), history.promisedAfterKill())).toBe(history.issued);
      await patiently(env.clock, 'close', db.close());
      const { db: again } = await openOn(fs, options);
      expect(history.match(readContent(again), history.promisedAfterKill())).toBe(history.issued);
    },
  );
});

describe('a failed sync', () => {
  it('of a new log segment refuses only the write that needed the segment, and writes none of it', async () => {
    const fs = new MemFs();
    const { db } = await openOn(fs, SMALL);
    // The first row is too small to start the preparation of a segment, so the second write has to create one.
    await db.put('b1', Buffer.alloc(10_000, '1'));
    fs.injectFault({ op: 'sync', path: '.wal', errno: 'EIO' });
    const refused = db.put('b2', Buffer.alloc(60_000, '2'));
    await expect(refused).rejects.toMatchObject({ code: 'NOKV_IO', outcome: 'none' });
    await db.put('b3', Buffer.alloc(60_000, '3'), { durability: 'disk' });
    const { db: after } = await openOn(fs.crashClone(LOSE_UNSYNCED), SMALL);
    expect([...readContent(after).keys()]).toEqual(['b1', 'b3']);
    await db.close();
  });

  it.each(['.wal', '.vlog'])('of a %s file stops all writes until the database is reopened', async (ending) => {
    const fs = new MemFs();
    const history = new History();
    const { db, env } = await openOn(fs, SMALL);
    const put = (key: string, durability: Durability): Promise<NokvError | undefined> =>
      patiently(
        env.clock,
        'write',
        history.write(db, [{ type: 'put', key, value: Buffer.alloc(500, key) }], durability),
      );
    expect(await put('a', 'disk')).toBeUndefined();
    expect(await put('v1', 'disk')).toBeUndefined();
    fs.injectFault({ op: 'sync', path: ending, errno: 'EIO' });
    const error = await put('v2', 'disk');
    expect(error?.outcome).toBe('unknown');
    expect(error?.cause).toBeInstanceOf(IoError);
    for (const durability of ['os', 'disk'] as const) {
      const later = await put('v3', durability);
      expect(later?.code).toBe('NOKV_READ_ONLY');
      expect(namesFile(later)).toBe(true);
    }
    // The write in doubt was visible before its sync, and stays so until the database is reopened.
    expect([db.get('v1')?.length, db.get('v2')?.length]).toEqual([500, 500]);
    const cut = fs.crashClone(LOSE_UNSYNCED);
    await expect(patiently(env.clock, 'close', db.close())).rejects.toThrow();
    const what = 'power cut';
    const promised = history.promisedAfterPowerLoss();
    expect(promised.low).toBe(2);
    await checkCrashed({ fs: cut, promised, what }, history, SMALL);
    const { db: again } = await openOn(fs, SMALL);
    await again.put('v3', 'later', { durability: 'disk' });
    await again.close();
  });
});
