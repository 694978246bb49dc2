/** Checks the free disk space of a workdir, process or store, with the thresholds of the alert rules. */

import { formatBytes } from '../../../base/text/units.js';
import type { DiskSurvey } from '../survey.js';
import type { Finding } from './diagnosis.js';

const LOW_RESERVES = 8;

/** `name` is the subject of the summary, such as "The disk of store 2". */
export function checkDisk({ freeBytes, reserveBytes }: DiskSurvey, name: string, command: string): Finding | undefined {
  if (freeBytes === null || freeBytes >= LOW_RESERVES * reserveBytes) return undefined;
  const isFull = freeBytes < reserveBytes;
  return {
    id: isFull ? 'disk-full' : 'disk-low',
    severity: isFull ? 'error' : 'warning',
    summary: `${name} is ${isFull ? 'full' : 'nearly full'}.`,
    evidence: [`${formatBytes(freeBytes)} free; writes are refused below ${formatBytes(reserveBytes)}`],
    advice: 'Free some disk space, or delete rows. Never delete files of the database by hand.',
    commands: [command],
  };
}
