/** Where a region begins or ends, in a table. */
import { formatKey, type KeyFormat } from './key-format.js';
import { shortened } from './table.js';

const WIDTH_MAX = 32;

/** undefined: no bound. */
export function regionBound(key: Uint8Array | undefined, format: KeyFormat = 'auto'): string {
  return key === undefined ? '-' : shortened(formatKey(key, format, true), WIDTH_MAX);
}
