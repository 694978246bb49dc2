/**
 * A workdir that is restored from a cluster's backup gets none of the cluster's users. A Redis gateway on that workdir
 * would serve, without a password, rows that needed one, so the caller must accept that before the first write.
 */

import { NokvError } from '../../base/errors.js';
import { isOfUsers } from '../log/logged-users.js';
import type { RestoreSource } from './restore-source.js';

/**
 * Resolves to true if the restore into a workdir leaves out users. `users` is the option of the restore.
 * @throws (rejects) NokvError NOKV_INVALID if the option contradicts what the restore would do; the errors of the store
 */
export async function checkLeftOutUsers(
  source: RestoreSource,
  users: boolean | undefined,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  if (source.backup.kind === 'workdir' && users === false) {
    throw new NokvError(
      'NOKV_INVALID',
      'Cannot leave out the users: a workdir gets all that the backup of a workdir has',
      {
        hint: 'Restore without --no-users or users: false, and remove any users with "nokv user remove --workdir DIR"',
        details: { option: 'users' },
      },
    );
  }
  const hadUsers = await isOfClusterWithUsers(source, signal);
  if (!hadUsers || users === false) return hadUsers;
  throw new NokvError('NOKV_INVALID', 'Cannot restore the users of a cluster into a workdir', {
    hint:
      'To keep them, restore into a cluster. To restore only the rows, which a gateway then serves without those passwords, ' +
      'give --no-users or users: false',
    details: { option: 'users' },
  });
}

/** If a cluster with a secret had no users at its full backup, only the log tells whether it got some. */
async function isOfClusterWithUsers({ backup, log }: RestoreSource, signal: AbortSignal | undefined): Promise<boolean> {
  const users = backup.kind === 'cluster' ? backup.record.users : undefined;
  if (users === undefined || users === 'no-secret') return false;
  // Only a user can have been denied the read of the catalog.
  if (users === 'not-readable') return true;
  // An embedded database needs the codec for nothing else, so it loads on first use.
  const { decodeCatalog } = await import('../../base/auth/catalog-codec.js');
  const hasUsers = (catalog: Uint8Array): boolean => decodeCatalog(Uint8Array.from(catalog)).users.length > 0;
  if (users !== 'no-users' && hasUsers(users)) return true;
  for await (const changes of log?.changes({ signal, includesUsers: true }) ?? []) {
    if (changes.some((change) => isOfUsers(change) && change.type === 'put' && hasUsers(change.value))) return true;
  }
  return false;
}
