/**
 * Groups the changes of a round into transactions, in bounded memory. A round that does not fit is divided into several
 * sorted runs, whose versions overlap. That suffices, because a restore selects changes by their own time, and needs
 * only each key's changes in order.
 */

import { MIB } from '../../../base/limits.js';
import type { ChangedRow } from '../../../cluster/rpc/messages/changes.js';
import type { FamilyPage } from './round-reader.js';

export interface FamilyChange extends ChangedRow {
  readonly family: number;
}

/** The heap that the objects of one change take. */
const CHANGE_BYTES = 320;

export const bytesOf = ({ key, value }: ChangedRow): number => CHANGE_BYTES + key.length + (value?.length ?? 0);

/** A view would keep its whole response in memory. A large value is most of its response anyway. */
const own = (bytes: Uint8Array): Uint8Array => (bytes.length < MIB ? new Uint8Array(bytes) : bytes);

/**
 * Yields the changes of the pages in runs that are sorted by version. A run ends with the change that reaches
 * `bytesMax`.
 */
export async function* sortedRuns(
  pages: AsyncIterable<FamilyPage> | Iterable<FamilyPage>,
  bytesMax: number,
): AsyncGenerator<readonly FamilyChange[], void, void> {
  const byVersion = (a: FamilyChange, b: FamilyChange): number => a.version - b.version;
  let run: FamilyChange[] = [];
  let bytes = 0;
  for await (const { family, rows } of pages) {
    for (const row of rows) {
      const { version, key, value, expiresAt } = row;
      run.push({ family, version, key: own(key), value: value && own(value), expiresAt });
      bytes += bytesOf(row);
      if (bytes < bytesMax) continue;
      yield run.sort(byVersion);
      [run, bytes] = [[], 0];
    }
  }
  if (run.length > 0) yield run.sort(byVersion);
}
