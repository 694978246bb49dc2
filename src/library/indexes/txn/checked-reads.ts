/**
 * Makes the reads of a cluster transaction wait for the check of the definition. Each read starts beside that check,
 * because both have the snapshot of the transaction, and because a read must not see the writes that follow its call.
 */

import type { Awaitable } from '../../../base/awaitable.js';
import type { ListedView } from '../../queries/key-lists.js';
import { DeferredScan, handled } from '../cluster/deferred-scan.js';
import type { CollectionKeys } from '../collection-keys.js';
import type { DecodedReads } from '../host.js';
import { getRows } from '../read/current-rows.js';
import { readTogether } from '../read/definition-check.js';
import type { Scope } from './scope.js';

/** Returns a view that derives from `view`, as in read/current-rows.ts. */
export function checkedReads(scope: Scope, keys: CollectionKeys, view: DecodedReads): DecodedReads {
  const beside = (call: 'get' | 'getEntry' | 'getMany' | 'has' | 'page', args: unknown[]): unknown => {
    const reading = view[call](...args) as Promise<unknown>;
    return after(scope.checkRows(keys), reading);
  };
  /** The first read of a cluster with one region takes the snapshot, so a separate check would cost a round trip. */
  const together = async (given: unknown): Promise<unknown[]> => {
    let isDefined = false;
    const values = await getRows(keys, given, async (stored) => {
      const read = await readTogether(keys, scope.transaction, stored);
      isDefined = read.definition !== undefined;
      return read;
    });
    // Without a definition, this read has passed only because it has found no row. A later one may find some.
    if (isDefined) scope.noteChecked(keys);
    return values;
  };
  const isSeparate = ([, options]: unknown[]): boolean =>
    options !== undefined || !scope.transaction.isOpen || scope.hasChecked(keys);
  const checked = {
    __proto__: view,
    get: (...args: unknown[]) => (isSeparate(args) ? beside('get', args) : together([args[0]]).then(([row]) => row)),
    getMany: (...args: unknown[]) => (isSeparate(args) ? beside('getMany', args) : together(args[0])),
    getEntry: (...args: unknown[]) => beside('getEntry', args),
    has: (...args: unknown[]) => beside('has', args),
    page: (...args: unknown[]) => beside('page', args),
    scan(options?: object) {
      const scan = view.scan(options);
      const checking = scope.checkRows(keys);
      return checking instanceof Promise ? new DeferredScan(checking.then(() => scan)) : scan;
    },
    openRows(...args: Parameters<ListedView['openRows']>) {
      const source = (view as unknown as ListedView).openRows(...args);
      const wait = source.wait.bind(source);
      // A source of a cluster has no rows before its first wait.
      return Object.assign(source, { wait: () => after(scope.checkRows(keys), Promise.resolve(wait())) });
    },
  };
  return checked as unknown as DecodedReads;
}

/** The error of the check takes precedence. */
function after<T>(checking: Awaitable<void>, reading: Promise<T>): Promise<T> {
  if (!(checking instanceof Promise)) return reading;
  void handled(reading);
  return checking.then(() => reading);
}
