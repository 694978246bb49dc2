/**
 * How a database and its readers divide the file descriptors of the process. Pure.
 *
 * A thread cannot make another one close a file. So the database sets descriptors aside for each reader, and a reader
 * keeps more than one file open only while there is room. Two readers may count the same room at once; the reserve of
 * frugal-fs.ts covers that.
 */

import { lentFilesMax } from '../files/frugal-fs.js';

/** Four for the event loop of the reader's thread, and one for the file that it reads. */
export const DESCRIPTORS_PER_READER = 5;
/** The readers together may always use this fraction of the limit, even if the database uses its whole share. */
const POOL_PART_MIN = 1 / 16;

/** The other readers of a database. */
export interface OtherReaders {
  readonly count: number;
  /** The total number of files that they keep open. */
  readonly files: number;
}

/** How many files one reader may keep open; at least 1. `databaseFiles`: tables and value-log segments. */
export function readerFilesMax(openFilesMax: number, databaseFiles: number, others: OtherReaders): number {
  const readers = others.count + 1;
  const free = lentFilesMax(openFilesMax) - databaseFiles - readers * DESCRIPTORS_PER_READER;
  // Half stays free, because the database may grow while idle readers keep their files.
  const pool = Math.max(free / 2, openFilesMax * POOL_PART_MIN);
  return Math.max(1, Math.floor(Math.min(pool / readers, pool - others.files)));
}
