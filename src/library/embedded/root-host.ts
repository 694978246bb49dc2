/** Connects the calls of the root (src/library/handles/root) to an embedded database. */

import type { BatchInput } from '../../base/arguments/types.js';
import type { Db as EngineDb } from '../../engine/db.js';
import { checkOperations } from '../../engine/requests.js';
import type { RootDeletion } from '../handles/root/root-keys.js';
import type { RootHost } from '../handles/root/root-rows.js';
import { UnwrittenKeys } from '../handles/root/root-writes.js';
import { clear } from './clear.js';
import { count, countRoot } from './count.js';
import { estimate } from './estimate.js';

/** The reads of an embedded database are synchronous, so no step of the root returns a promise. */
export function rootHostOf(db: EngineDb): RootHost {
  return {
    unwritten: UnwrittenKeys.of(db.parts.reader),
    check: (operations) => void checkOperations(operations, 0),
    write: (_operations, options, expand) => {
      // A closed or read-only database must report that, and not what the reads of `expand` find.
      db.parts.writer('batch');
      return db.batch(expand() as BatchInput[], options);
    },
    // The write queue keeps the order of the calls.
    writeAfter: (_earlier, start) => start(),
    clear: (range, options, plan) => clear(db, range, options, plan as (() => RootDeletion) | undefined),
    count: (range, options, keys) =>
      keys === undefined ? count(db, range, options) : countRoot(db, keys, range, options),
    estimate: (range) => estimate(db, range),
  };
}
