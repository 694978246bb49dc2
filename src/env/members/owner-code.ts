/**
 * Provides the code of the owner's thread as text, like workers/worker-code.ts. The build replaces this module with the
 * text.
 */

import { workerCode } from '../workers/worker-code.js';

/** @throws NokvError NOKV_NOT_FOUND when there is no build. */
export function ownerCode(): string {
  return workerCode(new URL('../../../dist/env/owner-entry.js', import.meta.url));
}
