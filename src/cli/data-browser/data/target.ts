/** The workdir or the cluster that the browser shows. */

import { openRowsToRead, type RowPlace } from '../../../tools/row-store/open-rows.js';
import type { RowStore } from '../../../tools/row-store/row-store.js';
import type { Problem, Status } from '../shared/messages.js';

export interface Target extends Pick<Status, 'kind' | 'name'> {
  /** Explains why the rows could not be read at the start. Only the tree of such a workdir can be shown. */
  readonly startProblem?: Problem | undefined;
  /** Runs `work` on the current rows. */
  read<T>(work: (rows: RowStore) => Promise<T>): Promise<T>;
  /** Runs `work` on a store that can write. The caller runs one write at a time. */
  write<T>(work: (rows: RowStore) => Promise<T>): Promise<T>;
  /** Explains why a write would fail now, if that is known beforehand. */
  refusal(): Problem | undefined;
  close(): Promise<void>;
}

/**
 * Connects with the user's own credentials, so the cluster checks every read and write. @throws (rejects) the errors of
 * `connect`
 */
export async function openClusterTarget(place: RowPlace): Promise<Target> {
  const rows = await openRowsToRead(place);
  return {
    kind: 'cluster',
    name: place.cluster ?? '',
    read: (work) => work(rows),
    write: (work) => work(rows),
    refusal: () => undefined,
    close: () => rows.close(),
  };
}
