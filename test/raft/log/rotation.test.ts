/**
 * A Raft log takes entries, votes and truncations while it rotates. The tests cut the power and fail a call at each
 * operation.
 */

import { describe, expect, it } from 'vitest';
import { IoError } from '../../../src/base/errors.js';
import type { LogPosition } from '../../../src/base/record-log/record-log.js';
import { Entry, HardState } from '../../../src/raft/core/index.js';
import { RaftLogStore } from '../../../src/raft/log/raft-log-store.js';
import { type CrashPolicy, KEEP_UNSYNCED, LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import type { FaultRule } from '../../../src/tools/sim/env/mem-faults.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { utf8 } from '../../support/utf8.js';

/** Nothing stays in the cache, so every written entry is read from the place that its slot names. */
const OPTIONS = { segmentBytes: 1e6, cacheBytes: 0 };
const REGION_IDS = [1, 2, 3];

const POLICIES: readonly ((seed: number) => CrashPolicy)[] = [
  () => LOSE_UNSYNCED,
  () => KEEP_UNSYNCED,
  () => ({ choose: ({ kind }) => (kind === 'directory' ? 1 : 0) }),
  (seed) => ({ seed, keepPercent: 50 }),
];

function stateOf(log: RaftLogStore): string {
  const regions = REGION_IDS.filter((id) => log.knows(id)).map((id) => {
    const region = log.region(id);
    const entries = region.entries(region.firstIndex(), region.lastIndex() + 1, Infinity);
    const texts = entries.map(({ data }) => new TextDecoder().decode(data));
    return [id, region.hardState.term, region.hardState.vote, region.offset, texts];
  });
  return JSON.stringify(regions);
}

interface Cut {
  readonly disk: MemFs;
  readonly recorded: LogPosition;
  readonly synced: number;
}

/** Drives a log as the Raft loop does, and keeps what a power loss would leave before and after each operation. */
class Driver {
  readonly env = createSimEnv(1);
  readonly hostSyncs: string[] = [];
  log!: RaftLogStore;
  recorded!: LogPosition;
  /** The state after each number of written records. */
  readonly #states: string[] = [];
  readonly #cuts: Cut[] = [];
  readonly #directorySyncs: (() => void)[] = [];
  #term = 0;

  async start(): Promise<this> {
    const { fs } = this.env;
    fs.onHostSync = (path) => void this.hostSyncs.push(path);
    this.log = await RaftLogStore.open(this.env, '/', undefined, OPTIONS);
    this.recorded = this.log.position;
    this.#states.push(stateOf(this.log));
    fs.syncMode = 'manual';
    fs.onDirectorySync = (complete) => void this.#directorySyncs.push(complete);
    fs.onOperation = ({ index }) => this.#cut(index);
    this.iterate();
    return this;
  }

  #cut(seed: number): void {
    for (const policyOf of POLICIES) {
      const disk = this.env.fs.crashClone(policyOf(seed));
      this.#cuts.push({ disk, recorded: this.recorded, synced: this.log.synced });
    }
  }

  /**
   * Adds every kind of part. Each call replaces the last entry of the previous one, which may still be in the held
   * record.
   */
  iterate(): void {
    const { log } = this;
    const term = ++this.#term;
    const first = Math.max(1, log.region(1).lastIndex());
    const entryAt = (index: number): Entry => new Entry(0, term, index, utf8(`${index}@${term}`));
    log.append(1, [first, first + 1, first + 2].map(entryAt), new HardState(term, term, 0));
    log.truncate(1, first - 3);
    log.reset(2, 10 * term, term, new HardState(term, 0, 0));
    log.append(2, [entryAt(10 * term + 1)], undefined);
    if (log.knows(3)) log.forget(3);
    else log.append(3, [entryAt(1)], new HardState(term, 1, 0));
    this.write();
  }

  write(): void {
    const { log } = this;
    if (!log.hasRecord) return;
    const state = stateOf(log);
    this.#states[log.written + 1] = state;
    log.write();
    expect(stateOf(log)).toBe(state);
  }

  /**
   * Ends one round of syncs at a time until `work` settles, and calls `between` before each. Returns the error, if any.
   */
  async settle(work: Promise<void>, between = (): void => undefined): Promise<unknown> {
    const outcome: { isSettled: boolean; error?: unknown } = { isSettled: false };
    void work.catch((error: unknown) => (outcome.error = error)).then(() => (outcome.isSettled = true));
    while (!outcome.isSettled) {
      between();
      this.env.fs.completeSyncs();
      for (const complete of this.#directorySyncs.splice(0)) complete();
      await this.env.clock.nextTurn();
    }
    return outcome.error;
  }

  /**
   * Rotates with an iteration during each sync. `recordError` fails the step in which the engine records the segment.
   */
  rotate(recordError?: IoError): Promise<unknown> {
    const { log } = this;
    const { written } = log;
    const rotating = log.rotate(async (position) => {
      await new Promise<void>((resolve) => void this.#directorySyncs.push(resolve));
      if (recordError !== undefined) throw recordError;
      this.recorded = position;
    });
    return this.settle(rotating, () => {
      this.iterate();
      expect(log.written).toBe(written);
    });
  }

  /** Writes the held record, rotates again, and frees the old segments, which must not take a live entry with them. */
  async goOn(): Promise<void> {
    this.write();
    expect(await this.rotate()).toBeUndefined();
    this.write();
    const state = stateOf(this.log);
    expect(await this.settle(this.log.free())).toBeUndefined();
    expect([this.log.segmentCount, this.env.fs.list('/raft').length]).toEqual([1, 1]);
    expect(stateOf(this.log)).toBe(state);
  }

  /** Every cut must have the state after a whole record, and all synced records. */
  async checkCuts(): Promise<void> {
    this.#cut(0);
    for (const { disk, recorded, synced } of this.#cuts) {
      disk.syncMode = 'microtask';
      const log = await RaftLogStore.open(createSimEnv(2, disk), '/', recorded, OPTIONS);
      // The records after the last state only copy entries.
      expect(this.#states.slice(Math.min(synced, this.#states.length - 1))).toContain(stateOf(log));
    }
    expect(this.hostSyncs).toEqual([]);
  }
}

describe('the rotation of a RaftLogStore', () => {
  it('holds back what arrives meanwhile, and outlasts a power loss at any operation', async () => {
    const driver = await new Driver().start();
    expect(await driver.rotate()).toBeUndefined();
    expect(driver.log.hasRecord).toBe(true);
    await driver.goOn();
    await driver.checkCuts();
  });

  it('keeps the held record out of the states with which the new segment begins', async () => {
    const driver = await new Driver().start();
    await driver.rotate();
    const disk = driver.env.fs.killClone();
    disk.syncMode = 'microtask';
    disk.remove('/raft/00001.rlog');
    const log = await RaftLogStore.open(createSimEnv(2, disk), '/', driver.recorded, OPTIONS);
    expect([log.region(1).hardState.term, log.region(1).offset, log.region(2).offset]).toEqual([1, 0, 10]);
  });

  const NEW = '00002.rlog';
  it.each<FaultRule>([
    { op: 'create', errno: 'ENOSPC' },
    { op: 'write', errno: 'ENOSPC', path: NEW },
    { op: 'write', errno: 'ENOSPC', path: NEW, applied: true },
    { op: 'open', errno: 'EMFILE', path: NEW },
    { op: 'write', errno: 'ENOSPC', path: NEW, nth: 2 },
    { op: 'sync', errno: 'EIO', path: NEW },
    { op: 'sync', errno: 'EIO', path: NEW, applied: true },
    { op: 'syncdir', errno: 'EMFILE' },
    { op: 'syncdir', errno: 'EIO', applied: true },
  ])('goes on in the old segment after the fault %j', async (rule) => {
    const driver = await new Driver().start();
    driver.env.fs.injectFault(rule);
    expect(await driver.rotate()).toMatchObject({ errno: rule.errno });
    expect(driver.env.fs.list('/raft')).toEqual(['00001.rlog']);
    await driver.goOn();
    await driver.checkCuts();
  });

  it.each(['remove', 'syncdir'] as const)(
    'writes nothing until a failed segment is gone for good, if %s fails',
    async (op) => {
      const driver = await new Driver().start();
      driver.env.fs.injectFault({ op: 'syncdir', errno: 'EMFILE', applied: true });
      const fault = driver.env.fs.injectFault({ op, errno: 'EMFILE', times: Infinity });
      expect(await driver.rotate()).toBeInstanceOf(IoError);
      expect(await driver.settle(driver.log.finishRemoval())).toBeInstanceOf(IoError);
      expect(() => driver.write()).toThrow('EMFILE');
      fault.cancel();
      expect(await driver.settle(driver.log.finishRemoval())).toBeUndefined();
      await driver.goOn();
      await driver.checkCuts();
    },
  );

  it('goes on in the new segment if the engine cannot record it', async () => {
    const driver = await new Driver().start();
    const full = new IoError({ op: 'write', path: '/', errno: 'ENOSPC' });
    expect(await driver.rotate(full)).toBe(full);
    expect([driver.log.position.fileNumber, driver.log.lastingPosition.fileNumber]).toEqual([2, 1]);
    await driver.goOn();
    await driver.checkCuts();
  });

  it('accepts nothing more if the sync of the old segment fails', async () => {
    const driver = await new Driver().start();
    driver.env.fs.injectFault({ op: 'sync', errno: 'EIO' });
    expect(await driver.rotate()).toMatchObject({ errno: 'EIO' });
    expect(() => driver.write()).toThrow('an earlier write or sync failed');
    await driver.checkCuts();
  });

  it('removes no later segment while the removal of an old one fails', async () => {
    const driver = await new Driver().start();
    for (let i = 0; i < 2; i++) {
      await driver.rotate();
      driver.write();
    }
    const fault = driver.env.fs.injectFault({
      op: 'remove',
      errno: 'EMFILE',
      path: '00001.rlog',
      times: Infinity,
    });
    for (let i = 0; i < 2; i++) expect(await driver.settle(driver.log.free())).toBeInstanceOf(IoError);
    expect(driver.env.fs.list('/raft')).toHaveLength(3);
    fault.cancel();
    expect(await driver.settle(driver.log.free())).toBeUndefined();
    expect(driver.env.fs.list('/raft')).toEqual(['00003.rlog']);
    await driver.checkCuts();
  });
});
