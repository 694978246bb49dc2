/**
 * Finds WAL entries whose separated values were lost in a crash. Recovery truncates the WAL before the first one and
 * drops later WALs.
 */

import { crashOf } from '../../base/record-log/record-log-tail.js';
import { ValueProbe } from '../replay/value-probe.js';
import { firstLostValue, recordToCut } from '../replay/wal-recovery.js';
import type { Inspection } from './open-inspection.js';
import type { WalInspection } from './wal-inspection.js';

/**
 * Returns the offset of the first entry whose value was lost, or undefined. It reads the values that may not have been
 * synced.
 */
export function lostEntryOf(inspection: Inspection, wal: WalInspection): number | undefined {
  const { env, fs, workdir, version } = inspection;
  if (wal.isSealed || wal.header === undefined) return undefined;
  const probe = new ValueProbe(fs, workdir, version);
  try {
    return firstLostValue(wal, crashOf(wal.header.bootId, env.host.bootId), probe);
  } finally {
    probe.close();
  }
}

/**
 * Returns where the next open will truncate each WAL, by file number. Without a reboot, values are assumed to be
 * present. They can still be missing if the disk was rolled back, which only checkWorkdir detects, because it reads
 * them all.
 */
export function recoveredEnds(inspection: Inspection): Map<number, number> {
  const { env, findings, wals, version } = inspection;
  const ends = new Map<number, number>();
  let hasLoss = false;
  for (const wal of wals) {
    let end: number = hasLoss ? 0 : wal.validBytes;
    const { header } = wal;
    if (end > 0 && header !== undefined && crashOf(header.bootId, env.host.bootId) !== 'process') {
      const lost = lostEntryOf(inspection, wal);
      if (lost !== undefined) findings.attempt(() => (end = recordToCut(wal, header, lost)));
    }
    ends.set(wal.fileNumber, end);
    const successor = [...version.wals.values()].find((next) => next.previous === wal.fileNumber);
    hasLoss ||= successor !== undefined && end < successor.previousBytes;
  }
  return ends;
}
