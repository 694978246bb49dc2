/** Converts a WAL entry into the change event that a watcher receives. The event owns copies of all its bytes. */

import type { Change, ChangeOrigin } from '../../base/rows/change.js';
import {
  entryExpiresAt,
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entrySeq,
  entryValueLength,
  entryValueStart,
  entryVersion,
  KIND_DELETE,
  KIND_RANGE_DELETE,
  KIND_VALUE_POINTER,
  NO_EXPIRY,
} from '../entry.js';
import { userKeyOf } from '../key.js';
import type { ValueLogReader } from '../vlog/reader.js';

/** Converts the entry at `at`. @throws CorruptionError, IoError if its value cannot be read from the value log */
export function changeOf(
  bytes: Uint8Array,
  view: DataView,
  at: number,
  valueLog: ValueLogReader,
  token: string,
  isWhole: boolean,
): Change {
  const keyStart = entryKeyStart(view, at);
  const key = bytes.slice(keyStart, keyStart + entryKeyLength(view, at));
  const valueStart = entryValueStart(view, at);
  const kind = entryKind(view, at);
  const version = entryVersion(view, at);
  const origin = { token, isWhole, ...(version === entrySeq(view, at) ? {} : { version }) };
  if (kind === KIND_DELETE) return { type: 'del', key: userKeyOf(key), ...origin };
  const value =
    kind === KIND_VALUE_POINTER
      ? valueLog.read(bytes, valueStart)
      : bytes.slice(valueStart, valueStart + entryValueLength(view, at));
  if (kind === KIND_RANGE_DELETE) return rangeDeleted(key, value, {}, origin);
  const expiresAt = entryExpiresAt(view, at);
  const expiry = expiresAt === NO_EXPIRY ? {} : { expiresAt };
  return { type: 'put', key: userKeyOf(key), value, ...expiry, ...origin };
}

/** Returns the event for a range delete with the given encoded bounds. */
export function rangeDeleted(
  lower: Uint8Array,
  upper: Uint8Array,
  version: { readonly version?: number },
  origin: ChangeOrigin,
): Change {
  const end = upper[0] === lower[0] ? boundKey(upper) : undefined;
  return { type: 'deleteRange', start: boundKey(lower), end, ...version, ...origin };
}

/**
 * The least user key at or above an encoded bound, which need not be a key: it may be a prefix, or the successor of
 * one.
 */
function boundKey(bound: Uint8Array): Uint8Array {
  const key: number[] = [];
  for (let i = 1; i < bound.length; i++) {
    const byte = bound[i] as number;
    if (byte === 0) {
      // This is the terminator. A bound that continues past it is the key's successor.
      if (i + 1 < bound.length) key.push(0);
      break;
    }
    if (byte !== 1) {
      key.push(byte);
      continue;
    }
    const escaped = bound[++i] ?? 0;
    key.push(Math.min(2, Math.max(0, escaped - 1)));
    if (escaped === 0 || escaped > 2) break;
  }
  return Uint8Array.from(key);
}
