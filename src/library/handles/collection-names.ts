/** Lists the collections inside a database or a collection, with one seek for each. */

import type { Awaitable } from '../../base/awaitable.js';
import { FAMILY_DEFAULT } from '../../base/rows/family-bytes.js';
import { COLLECTIONS_RANGE } from '../../base/rows/foreign-keys.js';
import { behindName, innerPrefix, nameAt } from '../encoding/collection-prefix.js';
import { listedNames } from '../indexes/format/layout.js';
import type { ByteReads } from './backend.js';
import { RootKeys } from './root/root-keys.js';
import { type Steps, valueOf } from './root/steps.js';

interface KeyScan {
  next(): Awaitable<{ readonly key: Uint8Array } | undefined>;
  seek(key: Uint8Array): void;
  close(): void;
}

/** `prefix` is that of the parent's own rows. A key of the root proves no collection, whatever it looks like. */
export function* collectionNames(rows: ByteReads, prefix: Uint8Array): Steps<string[]> {
  const base = innerPrefix(prefix);
  const root = prefix.length === 0 ? new RootKeys(rows, FAMILY_DEFAULT) : undefined;
  const names: string[] = [];
  const scan = rows.scan({ prefix: base, lt: COLLECTIONS_RANGE.end, keysOnly: true }) as KeyScan;
  try {
    for (let row = yield* valueOf(scan.next()); row !== undefined; row = yield* valueOf(scan.next())) {
      const name = nameAt(row.key, base.length);
      if (name === undefined || (root !== undefined && (yield* root.owns(row.key)))) continue;
      names.push(name);
      scan.seek(behindName(base, name));
    }
  } finally {
    scan.close();
  }
  return listedNames(prefix, names);
}
