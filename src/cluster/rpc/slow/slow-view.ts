/** The view in which a node returns its slow requests, and the keys in its records. */

import { splitCollectionKey } from '../../../base/rows/collection-key.js';
import type { SlowRecord } from '../../../base/slow/slow-record.js';

export const SLOW_VIEW = 'node-slow';

export interface SlowView {
  /** The wall time of the node, and the time for which it has been recording. */
  readonly nowMs: number;
  readonly uptimeMs: number;
  readonly records: readonly SlowRecord[];
}

/** `NodeSummary.slowSeconds` covers this time. */
export const RECENT_SLOW_MS = 15 * 60_000;

/** A record keeps this much of a key. */
export const KEY_BYTES_KEPT = 128;

const SEPARATORS = new Set(Buffer.from(':/|!#.\0'));

/**
 * Returns the part of a key that names its collection, or else the key up to and including its first separator. The
 * first byte does not count as one, because it begins a path. A key without either has an empty prefix.
 */
export function prefixOf(key: Uint8Array): Uint8Array {
  const own = splitCollectionKey(key)?.key;
  if (own !== undefined) return key.subarray(0, key.length - own.length);
  return key.subarray(0, key.findIndex((byte, i) => i > 0 && SEPARATORS.has(byte)) + 1);
}

/** Takes and returns the view as JSON, without the keys that `mayRead` rejects. */
export function slowViewFor(json: string, mayRead: (key: Uint8Array, family: number | undefined) => boolean): string {
  const view = JSON.parse(json) as SlowView;
  const records = view.records.map((record) => {
    const { key, family, ...rest } = record;
    return key === undefined || mayRead(Buffer.from(key, 'hex'), family) ? record : { ...rest, is_key_hidden: true };
  });
  return JSON.stringify({ ...view, records });
}
