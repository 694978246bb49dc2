/** The rows that the clients of a run use, and where they are cut into regions. */

import type { Prng } from '../../../base/prng.js';
import { pick } from '../pick.js';

/** Returns the key of a register: k0, k1 and so on. */
export const registerName = (number: number): string => `k${number}`;

const ACCOUNTS_PREFIX = 'kbank';
export const ACCOUNTS: readonly string[] = ['kbank0', 'kbank1', 'kbank2', 'kbank3', 'kbank4'];

/** The keys of recorded transactions, which also insert new keys after each one, such as "kt3.17". */
export const RECORDED = ['kt0', 'kt1', 'kt2', 'kt3', 'kt4', 'kt5', 'kt6', 'kt7'] as const;
/** The bounds of all keys of recorded transactions. */
export const RECORDED_FIRST = 'kt';
export const RECORDED_END = 'ku';

/** True if only transactions write the key. */
export const isTransactional = (key: string): boolean =>
  key.startsWith(RECORDED_FIRST) || key.startsWith(ACCOUNTS_PREFIX);

/** Draws the ascending split keys for `count` regions. The accounts always span more than one region. */
export function drawCuts(random: Prng, registers: number, count: number): readonly string[] {
  const pickOf = (keys: readonly string[]): string => pick(random, ...keys);
  const names = Array.from({ length: registers }, (_, i) => registerName(i));
  const keys = [...names.slice(1), ...ACCOUNTS, ...RECORDED];
  const cuts = new Set([pickOf(ACCOUNTS.slice(1))]);
  while (cuts.size < count - 1) cuts.add(pickOf(keys));
  return [...cuts].sort((a, b) => (a < b ? -1 : 1));
}

const numbered = (prefix: string, count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${String(i).padStart(2, '0')}`);

/** The rows of the API workloads that share one history, ascending. */
export const ROWS = numbered('row', 16);

/** The first row of each counter pair, which is the primary key of its transactions. */
export const COUNTER_PRIMARIES = numbered('ca/', 12);
/** The first rows of the Redis clients' counters begin with this prefix. */
export const REDIS_PREFIX = 'ca/r';
/** All second rows sort after this key, and all first rows before it. */
export const COUNTER_CUT = 'cm';
export const secondaryOf = (primary: string): string => primary.replace('ca/', 'cz/');

/** No workload writes below this key, so a region that ends here applies no entries. */
export const QUIET_END = 'b';

/** The keys at which the regions of the API workloads are split. */
export const API_CUTS: readonly string[] = [COUNTER_CUT, ...ROWS.slice(1)];
