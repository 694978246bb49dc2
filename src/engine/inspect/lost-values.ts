/** Values of a log that a crash has taken: recovery ends the log before the first of them, and drops the logs behind it. */
import { crashOf } from '../../log/record-log-tail.js';
import { ValueProbe } from '../recovery/value-probe.js';
import { firstLostValue, recordToCut } from '../recovery/wal-recovery.js';
import type { Inspection } from './open-inspection.js';
import type { WalInspection } from './wal-inspection.js';

/** The first entry whose value was lost; undefined when there is none. Reads the values that may be. */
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
 * Where the next open ends each log, by file number. In the boot of the writer values are there, unless the disk was set back; then only
 * checkWorkdir tells, which reads them all.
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
