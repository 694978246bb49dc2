/**
 * Chooses the view for a command's flags. The views are loaded lazily, so that a command without these flags starts
 * quickly.
 */

import { NokvError } from '../../base/errors.js';
import type { AppView, EncodingFlags, RowCodec, ViewFlags } from './app-view.js';

export const PLAIN_VIEW: RowCodec = {
  isPlain: true,
  isDecoding: false,
  get: (source, key, columnFamily) => source.get(key, { columnFamily }),
  scan: (source, range) => source.scan(range),
  storedKey: (key) => key,
  storedValue: (value) => value,
  storedRange: (range) => range,
  shownRow: (row) => row,
  decodedRow: (row) => row,
};

/** Maps the keys and prefixes that the user gives to stored ones. */
export interface KeyCodec extends Pick<RowCodec, 'isKeyJson' | 'storedKey'> {
  storedRange(range: { readonly prefix: Uint8Array }): { readonly prefix: Uint8Array };
}

/** True if the flags select the Redis view. */
export function isRedisView(flags: ViewFlags): boolean {
  return flags.redis === true || flags['redis-db'] !== undefined;
}

/** True if the flags name no collection and no encoding. */
export function isPlain(flags: EncodingFlags): boolean {
  const { collection = [], 'key-encoding': key = 'bytes', 'value-encoding': value = 'bytes' } = flags;
  return collection.length === 0 && key === 'bytes' && value === 'bytes';
}

/** @throws (rejects) NokvError NOKV_INVALID for a bad collection name */
export async function openRowCodec(flags: EncodingFlags): Promise<RowCodec> {
  if (isPlain(flags)) return PLAIN_VIEW;
  const { EncodedView } = await import('./encoded-view.js');
  return new EncodedView(flags);
}

/** @throws (rejects) NokvError NOKV_INVALID for a bad collection name, or for flags that contradict each other */
export async function openAppView(flags: ViewFlags): Promise<AppView> {
  if (!isRedisView(flags)) return openRowCodec(flags);
  checkRedisView(flags);
  const { RedisView } = await import('./redis-view.js');
  return new RedisView(flags['redis-db'] ?? 0, flags['as-of']);
}

/** @throws NokvError NOKV_INVALID for flags that do not apply to Redis keys */
export function checkRedisView(flags: ViewFlags): void {
  if (isPlain(flags) && (flags['column-family'] ?? 'default') === 'default') return;
  throw new NokvError(
    'NOKV_INVALID',
    'Cannot show Redis keys with a collection, an encoding or a column family: they have none',
    {
      hint: 'Omit --redis and --redis-db, or the other flags and their variables',
    },
  );
}

/**
 * Like `openRowCodec`, for a command that needs no values. It also maps the keys of a Redis database. @throws as
 * `openAppView`
 */
export async function openKeyCodec(flags: ViewFlags): Promise<KeyCodec> {
  if (flags['redis-db'] === undefined || flags['redis-db'] === 0) return openRowCodec(flags);
  checkRedisView(flags);
  const { rowKeyOf } = await import('../../redis/rows/row-keys.js');
  const database = flags['redis-db'];
  const storedKey = (key: Uint8Array): Uint8Array => rowKeyOf(database, key);
  return { storedKey, storedRange: ({ prefix }) => ({ prefix: storedKey(prefix) }) };
}
