/** Files of the raft log: raft/NNNNN.rlog in the workdir, numbered from 1. */

import type { Fs } from '../env.js';

export const RAFT_DIRECTORY = 'raft';
const ENDING = '.rlog';

export function segmentName(fileNumber: number): string {
  return `${String(fileNumber).padStart(5, '0')}${ENDING}`;
}

/** Returns the file number of a segment name, or undefined for any other name. */
export function segmentNumber(name: string): number | undefined {
  const match = /^(\d{5,10})\.rlog$/.exec(name);
  const fileNumber = match === null ? 0 : Number(match[1]);
  return fileNumber > 0 && segmentName(fileNumber) === name ? fileNumber : undefined;
}

/** Numbers of the segments that are there, ascending. */
export function listSegments(fs: Pick<Fs, 'list' | 'stat' | 'join'>, directory: string): readonly number[] {
  if (fs.stat(directory)?.isDirectory !== true) return [];
  return fs
    .list(directory)
    .map(segmentNumber)
    .filter((number) => number !== undefined)
    .sort((a, b) => a - b);
}
