/**
 * A node's copy of the access catalog, as a row of the system family. Logins and permission checks use only this copy,
 * so they need no majority. See docs/internals/access-control.md.
 *
 * Every catalog that reaches a node has been committed through Raft. The copy therefore takes effect before it is
 * durable here, so that a full or slow disk does not delay a revocation.
 *
 * A node without the row does not know whether the cluster has users. If it has a secret, it admits only callers with
 * that secret until it has learned the catalog, which may be NO_USERS.
 */

import {
  decodeCatalog,
  type EncodedCatalog,
  isNewerCatalog,
  NO_CATALOG,
  peekCatalog,
} from '../../../base/auth/catalog-codec.js';
import { type Catalog, EMPTY_CATALOG } from '../../../base/auth/catalog.js';
import type { Log } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { ThrottledLog } from '../../../base/throttled-log.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import { CATALOG_COPY_KEY } from '../region/store-rows.js';
import { systemDelete, systemPut } from '../system-rows.js';

export class CatalogCopy {
  /** The catalog in effect. It is empty while `isUnknown` is true. */
  catalog: Catalog = EMPTY_CATALOG;
  /** The catalog of the node's own cluster, which the node stores and passes on. */
  encoded: EncodedCatalog = NO_CATALOG;
  /** The encoding of `catalog`. It differs from `encoded` only after `borrow`. */
  enforced: EncodedCatalog = NO_CATALOG;
  /**
   * Set if the node has a secret, before it opens a connection. Other nodes cannot have users, and so need not learn
   * that.
   */
  isRequired = false;
  /** These are called when another catalog has taken effect. */
  readonly listeners = new Set<(catalog: Catalog) => void>();
  readonly #db: ClusterDb;
  readonly #failures: ThrottledLog;
  /** The newest catalog that is durable. */
  #saved: EncodedCatalog = NO_CATALOG;
  #saving: Promise<void> | undefined;

  /** The row is only a copy, so the node starts without it if it is unreadable. Other nodes then send theirs. */
  constructor(db: ClusterDb, log: Log) {
    this.#db = db;
    this.#failures = new ThrottledLog(log, db.db.parts.core.env.clock, 10);
    try {
      const bytes = db.reader.get(FAMILY_SYSTEM, CATALOG_COPY_KEY, 1);
      if (bytes !== undefined) this.#saved = this.encoded = this.#enforce(bytes);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.#logFailure(error);
    }
  }

  /** True while the node cannot tell which rights a caller without the secret has. */
  get isUnknown(): boolean {
    return this.isRequired && this.enforced === NO_CATALOG;
  }

  /** What the node's connections send to other nodes. NO_CATALOG tells them that this node is no witness. */
  get offered(): EncodedCatalog | undefined {
    return this.isRequired || this.encoded !== NO_CATALOG ? this.encoded : undefined;
  }

  /**
   * Enforces `offered` if it is newer, and resolves when the copy is durable. @throws (rejects) as `decodeCatalog` and
   * an engine commit
   */
  async adopt(offered: EncodedCatalog): Promise<void> {
    if (isNewerCatalog(offered, this.encoded)) {
      this.encoded = this.#enforce(offered.bytes);
      this.#notify();
    }
    while (this.#saved !== this.encoded) {
      await (this.#saving ??= this.#save().finally(() => (this.#saving = undefined)));
    }
  }

  /**
   * Like `adopt`, in the background. Connections offer their catalog every second, which also repeats a failed write.
   */
  learn(offered: EncodedCatalog): void {
    const isUnsaved = this.#saved !== this.encoded && this.#saving === undefined;
    if (!isUnsaved && !isNewerCatalog(offered, this.encoded)) return;
    this.adopt(offered).catch((error: unknown) => this.#logFailure(error));
  }

  /**
   * Enforces the users of a cluster that the node has reached but has not joined yet. The node may still join another
   * cluster, so it neither stores them nor passes them on. It also forgets that there were no users, so that it is
   * closed after a restart.
   */
  borrow(offered: EncodedCatalog): void {
    if (this.encoded.revision > 0) return;
    try {
      if (isNewerCatalog(offered, this.enforced)) {
        this.#enforce(offered.bytes);
        this.encoded = NO_CATALOG;
        this.#notify();
      }
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.#logFailure(error);
    }
    this.learn(NO_CATALOG);
  }

  #enforce(bytes: Uint8Array): EncodedCatalog {
    const own = Uint8Array.from(bytes);
    this.catalog = decodeCatalog(own);
    return (this.enforced = peekCatalog(own));
  }

  #notify(): void {
    for (const listener of this.listeners) listener(this.catalog);
  }

  async #save(): Promise<void> {
    const { encoded } = this;
    const operation =
      encoded === NO_CATALOG ? systemDelete(CATALOG_COPY_KEY) : systemPut(CATALOG_COPY_KEY, encoded.bytes);
    await this.#db.db.commit([operation], 'disk');
    this.#saved = encoded;
  }

  #logFailure(error: unknown): void {
    if (hasCode(error, 'NOKV_CLOSED')) return;
    const message = String(error);
    this.#failures.write(message, 'warn', 'cannot keep a copy of the users', { message });
  }
}
