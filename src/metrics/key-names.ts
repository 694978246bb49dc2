/** Removes the names of keys from stats, for callers who may watch a process but may not read its rows. Only the hot keys have names. */
import { HIDDEN } from '../base/secrets.js';
import type { HotKeyStats, HotStats } from '../engine/hot/hot-keys.js';

function hotKeysOf({ hot }: { readonly hot?: Partial<HotStats> }): HotKeyStats[] {
  return [...(hot?.write_keys ?? []), ...(hot?.read_keys ?? [])];
}

/** Returns a copy in which each hot key has its counts, but the name HIDDEN. Returns `stats` itself if it lists no key. */
export function withoutKeyNames(stats: { readonly hot?: Partial<HotStats> }): object {
  if (hotKeysOf(stats).length === 0) return stats;
  const { hot } = stats;
  const hide = (keys: readonly HotKeyStats[] = []): HotKeyStats[] =>
    keys.map((one) => ({ ...one, key: HIDDEN }));
  return {
    ...stats,
    hot: { ...hot, write_keys: hide(hot?.write_keys), read_keys: hide(hot?.read_keys) },
  };
}

/** True for a result of `withoutKeyNames` that lacks a name. */
export const lacksKeyNames = (stats: object): boolean =>
  hotKeysOf(stats).some(({ key }) => key === HIDDEN);
