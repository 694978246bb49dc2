/**
 * Distinguishes lost writes from corruption in an append-only file. A write that never reached the disk leaves zeros
 * from the previous end of the data to the end of a block, or to the end of the file. A corrupt record that
 * legitimately contains such a run of zeros cannot be distinguished from a lost write. In an extended log
 * (extension.ts), a lost write leaves filler in place of those zeros.
 */

import type { Fs } from '../env.js';

/** The smallest piece that a disk or a file system writes. */
export const BLOCK_BYTES = 512;
/** A shorter run of zeros at the end of a file is not evidence of a lost write. */
export const TAIL_BYTES = 8;

/** The byte with which a log is extended. */
export const FILLER = 0xe5; // on disk, frozen

/** A part of a file in memory. */
export interface FilePart {
  readonly bytes: Uint8Array;
  /** Offset in the file of the first byte of `bytes`. */
  readonly origin: number;
  /** The number of valid bytes. Any further content of `bytes` is ignored. */
  readonly limit: number;
  /** True if the file ends at `limit`. */
  readonly isEnd: boolean;
  /** True if filler counts like zeros. */
  readonly mayBeExtended?: boolean | undefined;
}

/** Returns true if `part.bytes[start, end)` shows signs of a lost write. */
export function hasLoss(part: FilePart, start: number, end: number): boolean {
  const { origin, limit, isEnd } = part;
  let from = start;
  while (from < end) {
    const blockEnd = Math.min(from + BLOCK_BYTES - ((origin + from) % BLOCK_BYTES), limit);
    if (isBlank(part, from, blockEnd)) return true;
    from = blockEnd;
  }
  // The disk may have kept the block as it was after a short write. No other record begins behind the range then.
  const lastEnd = Math.min(end + BLOCK_BYTES - 1 - ((origin + end - 1) % BLOCK_BYTES), limit);
  if (lastEnd - end >= TAIL_BYTES && isBlank(part, end - 1, lastEnd)) return true;
  // The last block may have been written in part.
  return isEnd && isBlank(part, Math.max(start, Math.min(end - 1, limit - TAIL_BYTES)), limit);
}

/**
 * The file system from which a log was read. `Fs.plain` is not in the published declarations, so this type repeats it.
 */
export type LogFs = Pick<Fs, 'open'> & { readonly plain?: Fs | undefined };

/**
 * Returns a part of the file at `path` as the disk has it from `start` on. That is `part` itself unless the file is
 * encrypted, because zeros decrypt to noise. @throws IoError
 */
export function storedPart(fs: LogFs, path: string, part: FilePart, start: number): FilePart {
  if (fs.plain === undefined) return part;
  const file = fs.open(path, 'read');
  try {
    if (file.stored === undefined) return part;
    const [bytes, origin] = [new Uint8Array(part.limit), part.origin + file.stored.offset];
    file.stored.file.read(bytes, start, part.limit - start, origin + start);
    return { ...part, bytes, origin };
  } finally {
    file.close();
  }
}

function isBlank({ bytes, mayBeExtended }: FilePart, start: number, end: number): boolean {
  const other = mayBeExtended === true ? FILLER : 0;
  for (let i = start; i < end; i++) if (bytes[i] !== 0 && bytes[i] !== other) return false;
  return true;
}
