/**
 * Removes the names of keys from stats, for callers who may watch a process but may not read its rows. Only the hot
 * keys have names.
 */

import { HIDDEN } from './secrets.js';

interface HotKey {
  readonly key: string;
}

/** The part of a database's stats that names keys (engine/hot/hot-keys.ts). */
interface NamingStats {
  readonly hot?: {
    readonly write_keys?: readonly HotKey[];
    readonly read_keys?: readonly HotKey[];
  };
}

function hotKeysOf({ hot }: NamingStats): HotKey[] {
  return [...(hot?.write_keys ?? []), ...(hot?.read_keys ?? [])];
}

/**
 * Returns a copy in which each hot key has its counts, but the name HIDDEN. Returns `stats` itself if it lists no key.
 */
export function withoutKeyNames(stats: NamingStats): object {
  if (hotKeysOf(stats).length === 0) return stats;
  const { hot } = stats;
  const hide = (keys: readonly HotKey[] = []): HotKey[] => keys.map((one) => ({ ...one, key: HIDDEN }));
  return {
    ...stats,
    hot: { ...hot, write_keys: hide(hot?.write_keys), read_keys: hide(hot?.read_keys) },
  };
}

/** True for a result of `withoutKeyNames` that lacks a name. */
export const lacksKeyNames = (stats: object): boolean => hotKeysOf(stats).some(({ key }) => key === HIDDEN);
