/**
 * The users and roles that the flags of `nokv user` and `nokv role` name: those of a cluster, or those of a workdir.
 */

import type { Catalog } from '../../base/auth/catalog.js';
import { LockedError, NokvError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import type { CatalogChange, CatalogEdit } from '../../library/client/admin/users.js';
import type { ClusterFlags } from '../../library/client/connect-to.js';
import type { WorkdirUsers } from './workdir-users.js';

export interface UserAdmin {
  catalog(): Promise<Catalog>;
  changeCatalog(edit: CatalogEdit): Promise<CatalogChange>;
}

/** @throws as `ClusterAdmin.fromFlags` */
export function usersAt(flags: ClusterFlags & { readonly workdir: string | undefined }): UserAdmin {
  const { workdir } = flags;
  if (workdir === undefined) return ClusterAdmin.fromFlags(flags);
  return {
    catalog: () => withUsers(workdir, true, ({ catalog }) => catalog),
    changeCatalog: (edit) =>
      withUsers(workdir, false, async (users) => {
        const before = users.catalog;
        await users.change((catalog) => edit(catalog, createNodeEnv()));
        return { before, after: users.catalog, unconfirmed: [] };
      }),
  };
}

/** The database must exist, because a mistyped path would otherwise seem to protect a gateway that stays open. */
async function withUsers<T>(
  workdir: string,
  readOnly: boolean,
  use: (users: WorkdirUsers) => T | Promise<T>,
): Promise<T> {
  const { openWorkdir } = await import('../../library/embedded/open-workdir.js');
  const { WorkdirUsers } = await import('./workdir-users.js');
  const db = await openWorkdir(workdir, undefined, {
    readOnly,
    createIfMissing: false,
    alone: true,
  }).catch((error: unknown) => {
    if (!(error instanceof LockedError)) throw error;
    throw new NokvError(
      'NOKV_LOCKED',
      `Cannot change the users: another process has opened the workdir: ${String(error.details['holder'])}`,
      {
        hint: 'Stop that process first. While "nokv redis" runs, use ACL SETUSER and ACL DELUSER',
        details: { ...error.details, workdir },
        cause: error,
      },
    );
  });
  try {
    return await use(new WorkdirUsers(db));
  } finally {
    await db.close();
  }
}
