/** The interface through which a gateway reads and changes the users of its workdir or cluster. */

import type { CatalogSource } from '../../base/auth/authenticator.js';
import type { Catalog } from '../../base/auth/catalog.js';
import type { Env, Log } from '../../base/env.js';

export type UserEdit = (catalog: Catalog) => Catalog | Promise<Catalog>;

export interface UserStore extends CatalogSource {
  /**
   * True if the users are also valid outside this gateway, as those of a cluster are. Only an administrator may then
   * change them.
   */
  readonly isShared: boolean;
  /** The store calls this directly after it has replaced `catalog`. */
  onChange: (() => void) | undefined;
  /**
   * Resolves when the edited catalog is durable and has replaced `catalog`. While `edit` runs, `catalog` is at least as
   * new as its input.
   * @throws (rejects) what `edit` throws; NokvError
   */
  change(edit: UserEdit): Promise<unknown>;
}

export interface UserOptions {
  /** Without it, the default user is the only one. */
  readonly store: UserStore | undefined;
  readonly hashes: Env['hashes'];
  /** Default: the log of the gateway, from the first user on. */
  readonly auditLog?: Log | undefined;
  /**
   * While it returns true, the default user is off unless it has `requirepass` or a stored password. A stored `nopass`
   * does not change that, because ACL SETUSER stores this rule with any first change of that user.
   */
  readonly defaultNeedsPassword?: (() => boolean) | undefined;
}
