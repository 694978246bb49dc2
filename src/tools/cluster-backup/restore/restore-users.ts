/**
 * Brings the users and roles of a backup into a cluster. The full backup and each logged change hold the whole catalog,
 * so the last one counts. It is stored after the last row and before the gate opens. A login that was revoked before
 * the restored time therefore never works, and no client reaches the rows before the users are enforced.
 */

import type { LoggedChange } from '../../../backup/log/change-source.js';
import { isOfUsers } from '../../../backup/log/logged-users.js';
import type { RestoreSource } from '../../../backup/restore/restore-source.js';
import { decodeCatalog } from '../../../base/auth/catalog-codec.js';
import { type Catalog, EMPTY_CATALOG } from '../../../base/auth/catalog.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import type { AdminSession } from '../../../library/client/admin/admin-session.js';
import { changeCatalog, readCatalog } from '../../../library/client/admin/users.js';

/**
 * What a restore has done about the users and roles.
 *
 *   restored      the cluster has those of the full backup, or those of the change log
 *   kept          the cluster had users already, and keeps them
 *   left-out      the destination is a workdir, which cannot take the users of a cluster
 *   not-readable  the source had users, which the caller of the backup was not allowed to read
 *   not-recorded  a release up to 0.10.0 took the backup, which says nothing about users
 */
export type RestoredUsers =
  | { readonly outcome: 'restored'; readonly users: number; readonly roles: number; readonly from: 'backup' | 'log' }
  | { readonly outcome: 'kept' | 'left-out' | 'not-readable' | 'not-recorded' };

const hasEntries = ({ users, roles }: Catalog): boolean => users.length + roles.length > 0;

export class UsersRestore {
  readonly #admin: AdminSession;
  readonly #source: RestoreSource;
  /** The newest catalog that the restore has met. Undefined while it has met none. */
  #found: { readonly catalog: Catalog; readonly from: 'backup' | 'log' } | undefined;
  #hasSecret: boolean | undefined;

  constructor(admin: AdminSession, source: RestoreSource) {
    this.#admin = admin;
    this.#source = source;
  }

  /** False until `takeBase` or `takeLogged` has received a catalog. */
  get isKnown(): boolean {
    return this.#found !== undefined;
  }

  /**
   * Call this before the first write. If a source with a secret had no users yet at its full backup, only the log tells
   * whether it got some, so a cluster that could not take them reads the log in advance.
   * @throws (rejects) as `takeBase`; the errors of the store
   */
  async begin(signal: AbortSignal | undefined): Promise<void> {
    const { backup, log } = this.#source;
    const users = backup.kind === 'cluster' ? backup.record.users : undefined;
    if (users instanceof Uint8Array) await this.takeBase(users);
    if (log === undefined || users === undefined || users === 'no-secret' || (await this.#checkSecret())) return;
    for await (const changes of log.changes({ signal, includesUsers: true })) await this.takeLogged(changes);
  }

  /**
   * Receives the encoded catalog of the full backup, or undefined if it has none.
   * @throws (rejects) NokvError NOKV_INVALID if it has users or roles, and the cluster no secret
   */
  takeBase(bytes: Uint8Array | undefined): Promise<void> {
    return this.#take(bytes, 'backup');
  }

  /** Receives a page of the log, and ignores its rows. @throws (rejects) as `takeBase` */
  async takeLogged(changes: readonly LoggedChange[]): Promise<void> {
    const last = changes.findLast(isOfUsers);
    if (last !== undefined) await this.#take(last.type === 'put' ? last.value : undefined, 'log');
  }

  async #take(bytes: Uint8Array | undefined, from: 'backup' | 'log'): Promise<void> {
    const catalog = bytes === undefined ? EMPTY_CATALOG : decodeCatalog(Uint8Array.from(bytes));
    this.#found = { catalog, from };
    if (!hasEntries(catalog) || (await this.#checkSecret())) return;
    throw new NokvError('NOKV_INVALID', 'Cannot restore the users and roles of the backup: the cluster has no secret', {
      hint: 'Start all nodes with --secret-file. To restore only the rows, which every client can then reach, give --no-users',
      details: { option: 'users' },
    });
  }

  async #checkSecret(): Promise<boolean> {
    this.#hasSecret ??= await readCatalog(this.#admin).then(
      () => true,
      (error: unknown) => {
        if (hasCode(error, 'NOKV_INVALID')) return false;
        throw error;
      },
    );
    return this.#hasSecret;
  }

  /**
   * Stores the catalog, unless the cluster has users. Returns undefined if the source had neither users nor roles.
   * Repeating the call changes nothing. @throws (rejects) the errors of `changeCatalog`
   */
  async finish(): Promise<RestoredUsers | undefined> {
    const { backup, restoreId } = this.#source;
    if (this.#found === undefined) {
      const users = backup.kind === 'cluster' ? backup.record.users : 'no-users';
      if (users === undefined) return { outcome: 'not-recorded' };
      return users === 'not-readable' ? { outcome: users } : undefined;
    }
    const { catalog: saved, from } = this.#found;
    if (!hasEntries(saved)) return undefined;
    // By this text, a repeated run recognizes the users that an interrupted one has stored.
    const change = `restore the users and roles of backup ${backup.id} (restore ${restoreId})`;
    const edit = (own: Catalog): Catalog => {
      if (own.users.length > 0) return own;
      const ownRoles = own.roles.filter(({ name }) => !saved.roles.some((role) => role.name === name));
      return { ...saved, roles: [...saved.roles, ...ownRoles], revision: own.revision + 1, change };
    };
    let current = await readCatalog(this.#admin);
    if (current.users.length === 0) current = (await changeCatalog(this.#admin, edit)).after;
    if (current.change !== change) return { outcome: 'kept' };
    return { outcome: 'restored', users: saved.users.length, roles: saved.roles.length, from };
  }
}
