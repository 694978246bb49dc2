/** Describes what a restore has done about the users and roles. */

import { formatCountOf } from '../../base/text/units.js';
import type { RestoredUsers } from '../../tools/cluster-backup/restore/restore-users.js';

export function restoredUsersText(users: RestoredUsers): string {
  switch (users.outcome) {
    case 'restored': {
      const source = users.from === 'log' ? 'change log' : 'full backup';
      return `restored ${formatCountOf(users.users, 'user')} and ${formatCountOf(users.roles, 'role')} from the ${source}`;
    }
    case 'kept':
      return 'the cluster keeps the users that it had, in place of those of the backup';
    case 'left-out':
      return 'the workdir has none of the users of the cluster; set a password or add users before a gateway serves it';
    case 'not-readable':
      return 'the backup has no users or roles, because it was taken without the role admin; run "nokv user import"';
    case 'not-recorded':
      return 'the backups of releases up to 0.10.0 have no users or roles; if the source had users, run "nokv user import"';
  }
}
