/**
 * The warning for the backups of a cluster that use the key of a node, which is usually discarded together with that
 * node.
 */

import type { Env } from '../base/env.js';
import type { ObjectStore } from '../base/object-store.js';

/**
 * Call this after the target has been used. Returns undefined if the target is plain, or was given a key of its own.
 */
export function nodeKeyWarning({ keys }: Env, { location, sealing }: ObjectStore): string | undefined {
  const keyId = sealing?.lastKeyId();
  if (keyId === undefined || keys?.backupKey !== undefined) return undefined;
  return (
    `the target ${location} needs key ${keyId}, which was given as the key of a workdir. Keep that key as long as the backups, ` +
    'even if you retire the node, and give it with --backup-key-file'
  );
}
