/** Recognizes the rows of Redis values whose layout needs workdir format 5 or cluster version 2. */

import type { BatchInput } from '../../../base/arguments/types.js';
import { NokvError } from '../../../base/errors.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { NO_EXPIRY } from '../../backend.js';
import { isLocalId } from '../../rows/element-keys.js';
import { idOfValue, isChunkedHead, isHead } from '../../rows/head.js';
import { earliestExpiryOf } from '../../types/table/table-body.js';
import { familyOfRow } from '../local-rows.js';

type RowWrite = Extract<BatchInput, { readonly type: 'put' | 'del' }>;

/** @throws NokvError NOKV_REFUSED for a layout that a store of an old format must not get */
export function refuseNewLayout(one: RowWrite): void {
  const what = newLayoutOf(one);
  if (what !== undefined) throw formatTooOld(what);
}

/** True if the value of a key needs workdir format 5 or cluster version 2. */
export function hasNewLayout(value: Uint8Array): boolean {
  return isHead(value) && newLayoutOf({ type: 'put', key: '', value }) !== undefined;
}

function newLayoutOf(one: RowWrite): string | undefined {
  // An older gateway would not find the rows of a local collection.
  if (isOfLocalCollection(one)) return 'a Redis collection that a newer cluster has written';
  if (one.type !== 'put' || typeof one.value === 'string') return undefined;
  // An older gateway would serve the expired fields of such a hash, and its first write would drop all expiry times.
  if (earliestExpiryOf(one.value) !== NO_EXPIRY) return 'a hash whose fields expire';
  // An older gateway would serve the head as the string.
  return isChunkedHead(one.value) ? 'a Redis string that is stored in chunks' : undefined;
}

function isOfLocalCollection(one: RowWrite): boolean {
  if (one.type !== 'put' || (one.columnFamily ?? 'default') !== 'default') return false;
  if (typeof one.key !== 'string' && familyOfRow(one.key) !== FAMILY_DEFAULT) return true;
  const id = typeof one.value === 'string' ? undefined : idOfValue(one.value);
  return id !== undefined && isLocalId(id);
}

function formatTooOld(what: string): NokvError {
  return new NokvError('NOKV_REFUSED', `Cannot import ${what}: the target has an older storage format`, {
    hint: 'Run "nokv upgrade" on a workdir, or "nokv cluster upgrade" on a cluster, and import again',
  });
}
