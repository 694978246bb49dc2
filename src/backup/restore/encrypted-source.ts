/** Tells whether a restore would copy rows that were encrypted, so that it makes no plain copy unnoticed. */

import type { RestoreSource } from './restore-source.js';

/**
 * The record of a cluster does not say whether its stores were encrypted, so its backup counts if the target is
 * encrypted.
 */
export function isOfEncrypted({ store, backup, log }: RestoreSource): boolean {
  if (backup.kind === 'cluster') return store.sealing !== undefined;
  return backup.record.encrypted ?? log?.chain.source.encrypted ?? false;
}
