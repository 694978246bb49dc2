/** Keeps a read-only database current for the shell and the data browser. */

import { ChangedError } from '../../base/errors.js';
import type { Db } from '../../engine/db.js';

const ATTEMPTS_MAX = 5;

/**
 * Catches up with the writing process, and tries again if the files change during the refresh. @throws as `Db.refresh`
 */
export function refreshFully(db: Db): void {
  for (let attempt = 1; ; attempt++) {
    try {
      db.refresh();
      return;
    } catch (error) {
      if (!(error instanceof ChangedError) || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
