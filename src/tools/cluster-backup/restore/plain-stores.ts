/**
 * Keeps a restore from writing encrypted rows into plain stores by mistake. Each store has its own key, which a restore
 * cannot supply.
 */

import { isOfEncrypted } from '../../../backup/restore/encrypted-source.js';
import type { RestoreSource } from '../../../backup/restore/restore-source.js';
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { isPdStore } from '../../../cluster/rpc/pd-region.js';
import type { AdminSession } from '../../../library/client/admin/admin-session.js';
import { answeredNodes } from '../../../library/client/admin/cluster-status.js';

/**
 * Refuses plain stores if the backup is encrypted, or if `env` has a key for workdirs, unless `env` asks for plain
 * files. Only the stores that answer are checked.
 * @throws (rejects) NokvError NOKV_INVALID
 */
export async function checkPlainStores(env: Env, admin: AdminSession, source: RestoreSource): Promise<void> {
  const keys = env.keys?.encryptionKey;
  const isEncrypted = source.store.sealing !== undefined || isOfEncrypted(source);
  if (keys === undefined ? !isEncrypted : keys.length === 0) return;
  const plain = answeredNodes((await admin.clusterStatus()).nodes)
    .map(({ status }) => status)
    .filter(({ storeId, isEncrypted }) => !isPdStore(storeId) && isEncrypted !== true)
    .map(({ storeId }) => storeId)
    .sort((a, b) => a - b);
  if (plain.length === 0) return;
  const stores = plain.length === 1 ? `store ${plain[0]} has no key` : `stores ${plain.join(', ')} have no key`;
  const what = keys === undefined ? 'an encrypted backup into plain files' : 'with a key for the data';
  throw new NokvError('NOKV_INVALID', `Cannot restore ${what}: ${stores}`, {
    hint: 'Start the stores on empty workdirs with a key. For plain files, give --encryption-key-file none and --backup-key-file',
    details: { option: 'encryptionKey', stores: plain.join(', ') },
  });
}
