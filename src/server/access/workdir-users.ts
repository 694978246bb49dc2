/** The users of an embedded database, which only its Redis gateway enforces. They are one row of the system family. */

import { SYSTEM_FAMILY } from '../../base/arguments/families.js';
import { CATALOG_KEY, decodeCatalog, encodeCatalog } from '../../base/auth/catalog-codec.js';
import { type Catalog, EMPTY_CATALOG } from '../../base/auth/catalog.js';
import { SerialQueue } from '../../base/serial-queue.js';
import { systemPut } from '../../cluster/raftstore/system-rows.js';
import type { Db } from '../../engine/db.js';
import type { UserEdit, UserStore } from '../../redis/acl/user-store.js';

export class WorkdirUsers implements UserStore {
  readonly isShared = false;
  catalog: Catalog;
  onChange: (() => void) | undefined;
  readonly #db: Db;
  readonly #changes = new SerialQueue();

  /**
   * @throws as `Db.get` and `decodeCatalog`. A gateway must not start without its users, because the default user would
   * be open.
   */
  constructor(db: Db) {
    const bytes = db.get(CATALOG_KEY, { columnFamily: SYSTEM_FAMILY });
    this.#db = db;
    this.catalog = bytes === undefined ? EMPTY_CATALOG : decodeCatalog(bytes);
  }

  /** Changes run one at a time, because an edit waits for password hashes. */
  change(edit: UserEdit): Promise<void> {
    return this.#changes.run(() => this.#apply(edit));
  }

  /** Stores the users again without changing them, unless the workdir has never had any. */
  rewrite(): Promise<void> {
    return this.change((catalog) => (catalog === EMPTY_CATALOG ? catalog : { ...catalog }));
  }

  async #apply(edit: UserEdit): Promise<void> {
    const after = await edit(this.catalog);
    if (after === this.catalog) return;
    await this.#db.commit([systemPut(CATALOG_KEY, encodeCatalog(after))], 'disk');
    this.catalog = after;
    this.onChange?.();
  }
}
