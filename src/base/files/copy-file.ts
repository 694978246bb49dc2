/** Copies a whole file, for callers that cannot link it. */

import type { Fs } from '../env.js';
import { MIB } from '../limits.js';
import type { Syncable } from './sync-steps.js';
import { writeWhole } from './write-whole.js';

const PIECE_BYTES = MIB;

/**
 * Creates `target` and syncs its content, but not its directory. It yields the number of copied bytes, first when the
 * target exists and then after each piece. At the end it yields the sync, which the caller makes. The caller removes an
 * unfinished copy. @throws IoError
 */
export function* copyInSteps(
  fs: Pick<Fs, 'open'>,
  source: string,
  target: string,
): Generator<number | Syncable, void, void> {
  const from = fs.open(source, 'read');
  try {
    const to = fs.open(target, 'create');
    try {
      const piece = new Uint8Array(PIECE_BYTES);
      for (let at = 0; ;) {
        yield at;
        const count = from.read(piece, 0, PIECE_BYTES, at);
        if (count === 0) break;
        writeWhole(to, piece, 0, count, at);
        at += count;
      }
      yield to;
    } finally {
      to.close();
    }
  } finally {
    from.close();
  }
}
