/**
 * Adapts the digest of a backup (backup-digest.ts) to a DigestWalk, so that stored rows can be compared with the
 * backup's tables.
 */

import { NO_EXPIRY } from '../entry.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM, FAMILY_SYSTEM, KEY_TERMINATOR } from '../key.js';
import { RowDigest } from './row-digest.js';

const EMPTY_KEY = Uint8Array.of(FAMILY_DEFAULT, KEY_TERMINATOR);

export class ContentDigest extends RowDigest {
  /** The earliest expiry time of any row in wall milliseconds, or NO_EXPIRY. */
  earliestExpiry = NO_EXPIRY;
  readonly #offsetMs: number;

  /** `offsetMs` is the lead of the stored expiry times over wall time. */
  constructor(offsetMs = 0) {
    super();
    this.#offsetMs = offsetMs;
  }

  /** Ignores the version. A row of a hidden column family must be the empty Redis key. */
  override add(
    key: Uint8Array,
    keyStart: number,
    keyLength: number,
    _version: number,
    expiresAt: number,
    value: Uint8Array,
    valueStart: number,
    valueLength: number,
  ): void {
    const wallMs = expiresAt === NO_EXPIRY ? NO_EXPIRY : Math.max(1, expiresAt - this.#offsetMs);
    if (wallMs !== NO_EXPIRY) this.earliestExpiry = Math.min(this.earliestExpiry || wallMs, wallMs);
    const family = key[keyStart];
    if (family === FAMILY_REPLICATED_SYSTEM || family === FAMILY_SYSTEM) {
      super.add(EMPTY_KEY, 0, EMPTY_KEY.length, 0, wallMs, value, valueStart, valueLength);
    } else {
      super.add(key, keyStart, keyLength, 0, wallMs, value, valueStart, valueLength);
    }
  }
}
