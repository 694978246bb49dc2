/** The check for free space, with the limits of the alert rules. Workdirs, processes and stores share it. */
import type { DiskSurvey } from '../../base/survey.js';
import { formatBytes } from '../format/units.js';
import type { Finding } from './diagnosis.js';

const LOW_RESERVES = 8;

/** `name` begins a sentence: "The disk of store 2". */
export function checkDisk(
  { freeBytes, reserveBytes }: DiskSurvey,
  name: string,
  command: string,
): Finding | undefined {
  if (freeBytes === null || freeBytes >= LOW_RESERVES * reserveBytes) return undefined;
  const isFull = freeBytes < reserveBytes;
  return {
    id: isFull ? 'disk-full' : 'disk-low',
    severity: isFull ? 'error' : 'warning',
    summary: `${name} is ${isFull ? 'full' : 'nearly full'}.`,
    evidence: [
      `${formatBytes(freeBytes)} free; writes are refused below ${formatBytes(reserveBytes)}`,
    ],
    advice: 'Make room on the disk, or delete rows. Never delete files of the database by hand.',
    commands: [command],
  };
}
