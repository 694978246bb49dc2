/** Checks the free disk space of a workdir, process or store, with the thresholds of the alert rules. */

import { formatBytes } from '../../../base/text/units.js';
import type { DiskSurvey } from '../survey.js';
import type { Finding } from './diagnosis.js';

const LOW_RESERVES = 8;

/** A sentence about the commands that free space, and those commands for pasting. */
export interface SpaceAdvice {
  readonly text: string;
  readonly commands: readonly string[];
}

export const STORE_ADVICE =
  '"nokv space --cluster" names the command that would free most, which is usually "nokv compact --cluster".';
export const EMBEDDED_ADVICE =
  '"nokv space --workdir" names the command that would free most, which is usually a compaction.';

/** `name` is the subject of the summary, such as "The disk of store 2". */
export function checkDisk(
  { freeBytes, reserveBytes }: DiskSurvey,
  name: string,
  advice: SpaceAdvice,
): Finding | undefined {
  if (freeBytes === null || freeBytes >= LOW_RESERVES * reserveBytes) return undefined;
  const isFull = freeBytes < reserveBytes;
  return {
    id: isFull ? 'disk-full' : 'disk-low',
    severity: isFull ? 'error' : 'warning',
    summary: `${name} is ${isFull ? 'full' : 'nearly full'}.`,
    evidence: [`${formatBytes(freeBytes)} free; writes are refused below ${formatBytes(reserveBytes)}`],
    advice: `Free some disk space, or delete rows. ${advice.text} Never delete files of the database by hand.`,
    commands: [...advice.commands],
  };
}
