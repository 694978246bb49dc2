/** Opens the target to which the backups or the change log of a cluster are written. */

import { openTarget, type TargetOptions } from '../../backup/target/target.js';
import { withKeys } from '../../base/encryption-keys/keys.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';

/**
 * The key of a workdir opens an existing target, but does not become the key of a new one, because the key of a node is
 * usually discarded together with that node. The store then refuses its creation with NOKV_INVALID.
 * @throws (rejects) the errors of `openTarget`
 */
export function openClusterTarget(env: Env, target: string, options: TargetOptions): Promise<ObjectStore> {
  const refuse = (): never => {
    throw new NokvError('NOKV_INVALID', `Cannot create ${target} with the key of one node's workdir`, {
      hint:
        'The backups would be lost with that key. Give --backup-key-file with a key that you keep as long as the backups, ' +
        'which may be the same file',
      details: { option: 'backupKey' },
    });
  };
  return openTarget(env, target, options, withKeys(env, options).keys?.backupKey === undefined ? refuse : undefined);
}
