/**
 * Derives a table identity from a memtable's contents, so that the backups of an idle database share the same table.
 */

import { CHECKSUM_XXH64, checksum } from '../base/bytes/checksum.js';
import { CHECKSUM_CRC32 } from '../base/bytes/crc32.js';
import type { JobSteps } from '../base/files/job-steps.js';
import { MIB } from '../base/limits.js';
import { hex32 } from '../base/text/hex.js';
import { FIRST_RECORD_AT, type LoggedMemtable } from '../engine/memtable/logged-memtable.js';

/** Both checksums of a whole memtable would block the event loop for tens of milliseconds. */
const STEP_BYTES = MIB;

/** The identity covers the records that the memtable has at the call. Later writes only append to it. */
export function* memtableIdentitySteps(
  { data, cursor }: Pick<LoggedMemtable, 'data' | 'cursor'>,
  seq: number,
): JobSteps<string> {
  let [crc, hash] = [seq >>> 0, seq >>> 0];
  for (let at = FIRST_RECORD_AT; at < cursor; at += STEP_BYTES) {
    if (at > FIRST_RECORD_AT) yield;
    const length = Math.min(STEP_BYTES, cursor - at);
    crc = checksum(CHECKSUM_CRC32, data, at, length, crc);
    hash = checksum(CHECKSUM_XXH64, data, at, length, hash);
  }
  return hex32(crc) + hex32(hash);
}
