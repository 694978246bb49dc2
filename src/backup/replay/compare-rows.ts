/**
 * Compares the rows that a backup covers in two databases: their keys, values and expiry times. Versions and system
 * rows are left out, because a restore assigns new ones. The empty Redis key counts as a row, and the users of a
 * workdir are compared on their own.
 */

import { SYSTEM_FAMILY } from '../../base/arguments/families.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { Clock } from '../../base/env.js';
import { CATALOG_KEY } from '../../base/rows/catalog-key.js';
import type { Db } from '../../engine/db.js';
import type { BackupTotals } from '../../engine/digest/backup-digest.js';
import { ContentDigest } from '../../engine/digest/content-digest.js';
import { digestText } from '../../engine/digest/row-digest.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM, FAMILY_SYSTEM, familyName } from '../../engine/key.js';
import { BACKUP_FAMILIES } from '../cluster-backup.js';
import { scanOf } from '../restore/database-sink.js';
import { wholeRangeOf } from '../restore/restore-parts.js';
import type { DifferingKey, ReplayDifference } from './replay-report.js';

const KEYS_OF_A_KIND_MAX = 3;
/** The event loop gets a turn after this many steps of a digest, or rows of a comparison. */
const TURN_STEPS = 16;
const TURN_ROWS = 2000;

export interface CompareContext {
  readonly clock: Clock;
  /** Called between two steps. It may throw to end the work. */
  readonly onTurn: () => void;
}

/** Returns one digest of all column families. */
export async function totalsOf(db: Db, { clock, onTurn }: CompareContext): Promise<BackupTotals> {
  const digest = new ContentDigest();
  for (const family of BACKUP_FAMILIES) {
    const walk = db.entryReader().digest(scanOf(wholeRangeOf(family)), clock.nowMs(), digest);
    try {
      for (let steps = 1; walk.step(); steps++) if (steps % TURN_STEPS === 0) await clock.nextTurn().then(onTurn);
    } finally {
      walk.close();
    }
  }
  return { rows: digest.rows, digest: digestText(digest) };
}

export async function differenceOf(
  replayed: Db,
  backup: Db,
  { clock, onTurn }: CompareContext,
): Promise<ReplayDifference> {
  const counts = { missing: 0, surplus: 0, changed: 0 };
  const keys: DifferingKey[] = [];
  for (const family of BACKUP_FAMILIES) {
    const note = (kind: DifferingKey['kind'], key: Uint8Array): void => {
      if (++counts[kind] <= KEYS_OF_A_KIND_MAX) keys.push({ kind, ...nameOf(family, key) });
    };
    const scan = scanOf(wholeRangeOf(family));
    const [found, wanted] = [replayed.iterator(scan), backup.iterator(scan)];
    try {
      let [hasFound, hasWanted] = [found.first(), wanted.first()];
      for (let rows = 1; hasFound || hasWanted; rows++) {
        const order = !hasFound ? 1 : !hasWanted ? -1 : Buffer.compare(found.key, wanted.key);
        if (order < 0) {
          note('surplus', found.key);
        } else if (order > 0) {
          note('missing', wanted.key);
        } else if (found.expiresAt !== wanted.expiresAt || Buffer.compare(found.value, wanted.value) !== 0) {
          note('changed', found.key);
        }
        if (order <= 0) hasFound = found.next();
        if (order >= 0) hasWanted = wanted.next();
        if (rows % TURN_ROWS === 0) await clock.nextTurn().then(onTurn);
      }
    } finally {
      found.close();
      wanted.close();
    }
  }
  return { ...counts, keys };
}

/** Returns the row that holds the users of a database, or undefined if it has none. */
export function usersOf(db: Db): Uint8Array | undefined {
  return db.get(CATALOG_KEY, { columnFamily: SYSTEM_FAMILY });
}

/** Returns how the users of a replay differ from those of the backup, or undefined if they are equal. */
export function usersFault(
  found: Uint8Array | undefined,
  wanted: Uint8Array | undefined,
): DifferingKey['kind'] | undefined {
  if (found === undefined) return wanted && 'missing';
  if (wanted === undefined) return 'surplus';
  return Buffer.compare(found, wanted) === 0 ? undefined : 'changed';
}

/** Adds the row of the users to a difference. */
export function withUsers(rows: ReplayDifference, kind: DifferingKey['kind']): ReplayDifference {
  const users = { kind, columnFamily: familyName(FAMILY_SYSTEM), key: CATALOG_KEY.slice() };
  return { ...rows, [kind]: rows[kind] + 1, keys: [...rows.keys, users] };
}

/** Names the empty Redis key as its users know it, and copies any other key. */
function nameOf(family: number, key: Uint8Array): Omit<DifferingKey, 'kind'> {
  return family === FAMILY_REPLICATED_SYSTEM
    ? { columnFamily: familyName(FAMILY_DEFAULT), key: EMPTY_BYTES }
    : { columnFamily: familyName(family), key: Uint8Array.from(key) };
}
