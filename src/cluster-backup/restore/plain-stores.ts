/**
 * Keeps a restore from writing encrypted rows into plain stores unnoticed. Each store has its own key, which a restore
 * cannot supply.
 */

import { isOfEncrypted } from '../../backup/restore/encrypted-source.js';
import type { RestoreSource } from '../../backup/restore/restore-source.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { AdminSession } from '../../client/admin/admin-session.js';
import { answeredNodes } from '../../client/admin/cluster-status.js';
import { isPdStore } from '../../rpc/pd-region.js';

/**
 * Returns a warning if the backup is encrypted and a store that answers is plain, unless `env` asks for plain files.
 * @throws (rejects) NokvError NOKV_INVALID instead if `env` has a key for workdirs, because the user then expects
 * encrypted files
 */
export async function checkPlainStores(
  env: Env,
  admin: AdminSession,
  source: RestoreSource,
): Promise<string | undefined> {
  const keys = env.keys?.encryptionKey;
  // A restore into a workdir also reports the plain copy of an encrypted target whose database was plain.
  const isEncrypted = source.store.sealing !== undefined || isOfEncrypted(source);
  if (keys === undefined ? !isEncrypted : keys.length === 0) return undefined;
  const plain = answeredNodes((await admin.clusterStatus()).nodes)
    .map(({ status }) => status)
    .filter(({ storeId, isEncrypted }) => !isPdStore(storeId) && isEncrypted !== true)
    .map(({ storeId }) => storeId)
    .sort((a, b) => a - b);
  if (plain.length === 0) return undefined;
  const stores = plain.length === 1 ? `store ${plain[0]} has no key` : `stores ${plain.join(', ')} have no key`;
  if (keys === undefined) {
    return `the backup is encrypted, but ${stores}, so the rows will lie in plain files; --encryption-key-file none confirms that`;
  }
  throw new NokvError('NOKV_INVALID', `Cannot restore with a key for the data: ${stores}`, {
    hint: 'Start the stores on empty workdirs with a key. For plain files, give --encryption-key-file none and --backup-key-file',
    details: { option: 'encryptionKey', stores: plain.join(', ') },
  });
}
