/**
 * What a recovery must keep, worked out from the disks alone. The checks know nothing of how the recovery chooses its
 * copies: they compare the writes on the survivors' disks before it with the rows after it.
 */

import { containsKey } from '../../../base/key-range.js';
import { decodeRegionEntry } from '../../../cluster/raftstore/region/entry.js';
import { startJob } from '../../../engine/jobs.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM, locksOf } from '../../../engine/key.js';
import { openClusterDb } from '../../../engine/region/cluster-db.js';
import { unlockWorkdir } from '../../../engine/unlock-workdir.js';
import { ENTRY_NORMAL } from '../../../raft/core/index.js';
import { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import type { MemFs } from '../env/mem-fs.js';
import { createSimEnv } from '../env/sim-env.js';
import { ENGINE, liveRegions, WORKDIR } from '../nodes/workdir.js';
import { Violation } from '../violation.js';
import { withKeyOfDisk } from '../world/encryption.js';

/** The mark in the keys of plain writes, which are no part of the bank. */
export const PLAIN = '#';

/** One version of a row, a lock or a commit record. */
interface Write {
  readonly family: number;
  readonly key: string;
  readonly version: number;
}

export interface DiskWrites {
  readonly applied: readonly Write[];
  /** The writes of the log entries that are not applied. Some of them may never have been committed. */
  readonly logged: readonly Write[];
}

const nameOf = ({ family, key, version }: Write): string => `${family} ${key}@${version}`;
const isPlain = ({ family, key }: Write): boolean => family === FAMILY_DEFAULT && key.includes(PLAIN);

/** Reads the writes of the live replicas on a copy of a disk. */
export async function readWrites(image: MemFs): Promise<DiskWrites> {
  const disk = image.killClone();
  disk.syncMode = 'microtask';
  if (disk.stat(`${WORKDIR}/CURRENT`) === undefined) return { applied: [], logged: [] };
  const env = withKeyOfDisk(createSimEnv(1, disk, { startJob }));
  const opened = await openClusterDb(env, WORKDIR, { ...ENGINE, readOnly: true });
  const regions = liveRegions(opened, WORKDIR);
  const writeOf = (one: { family: number; key: Uint8Array | string; version: number }): Write => {
    return { family: one.family, key: Buffer.from(one.key).toString(), version: one.version };
  };
  const applied = [...opened.db.storedEntries()]
    .filter(({ family, key }) => family !== FAMILY_SYSTEM && regions.some((one) => containsKey(one, key)))
    .map(writeOf);
  const raftLog = await RaftLogStore.open(unlockWorkdir(env, WORKDIR), WORKDIR, undefined);
  const logged = regions.flatMap(({ regionId, applied: index }) => {
    const log = raftLog.region(regionId);
    const isAhead = index >= log.offset && index < log.lastIndex();
    return (isAhead ? log.entries(index + 1, log.lastIndex() + 1, Infinity) : [])
      .filter(({ type, data }) => type === ENTRY_NORMAL && data.length > 0)
      .flatMap(({ data }) => decodeRegionEntry(data, WORKDIR).operations.map(writeOf));
  });
  env.executor.abandon();
  return { applied, logged };
}

export class Expectation {
  /** The committed writes that a survivor has, in its engine or in its log. */
  readonly #kept: readonly Write[];
  /** True if the survivors have every write of the bank that any store has applied. */
  readonly isComplete: boolean;
  /** The highest version on any disk. */
  readonly maxVersion: number;

  constructor(survivors: readonly DiskWrites[], lost: readonly DiskWrites[]) {
    const committed = [...survivors, ...lost].flatMap(({ applied }) => applied);
    const names = new Set(committed.map(nameOf));
    this.#kept = survivors.flatMap(({ applied, logged }) => [
      ...applied,
      ...logged.filter((one) => names.has(nameOf(one))),
    ]);
    const kept = new Set(this.#kept.map(nameOf));
    this.isComplete = committed.every((one) => kept.has(nameOf(one)) || isPlain(one));
    this.maxVersion = committed.reduce((max, { version }) => Math.max(max, version), 0);
  }

  /**
   * Checks that every row has the version that a survivor had, or a later one. A stale replica could hide a loss, so
   * the row must also be among `rows`, the keys that a client has read. The workload deletes no row. @throws Violation
   */
  checkRows(after: readonly DiskWrites[], rows: ReadonlySet<string>): void {
    const newest = new Map<string, number>();
    for (const { family, key, version } of after.flatMap(({ applied }) => applied)) {
      if (family === FAMILY_DEFAULT) newest.set(key, Math.max(version, newest.get(key) ?? 0));
    }
    for (const write of this.#kept) {
      if (write.family !== FAMILY_DEFAULT) continue;
      if ((newest.get(write.key) ?? 0) < write.version || !rows.has(write.key)) {
        throw new Violation('recovered', `a survivor had ${nameOf(write)}, and it is gone`);
      }
    }
  }

  /**
   * Checks that a transaction is only torn if no survivor had the missing part. `receipts` has the two keys that only
   * one transaction writes, and `rows` are the keys that exist. @throws Violation
   */
  checkTransactions(receipts: readonly (readonly [string, string])[], rows: ReadonlySet<string>): void {
    const locked = new Set(this.#kept.flatMap(({ family, key }) => (family === locksOf(FAMILY_DEFAULT) ? [key] : [])));
    for (const [one, other] of receipts.flatMap(([a, b]) => [[a, b] as const, [b, a] as const])) {
      if (rows.has(one) && !rows.has(other) && (locked.has(other) || this.isComplete)) {
        throw new Violation('transactions', `${one} has committed, but ${other} was rolled back`);
      }
    }
  }
}
