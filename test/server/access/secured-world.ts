/** A simulated cluster whose nodes have a secret. Each node has its own copy of it, and all write to one audit log. */

import type { Catalog } from '../../../src/base/auth/catalog.js';
import { Login } from '../../../src/base/auth/login.js';
import { RotatingSecret } from '../../../src/env/shared-secret.js';
import type { AdminOptions, ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import type { CatalogChange, CatalogEdit } from '../../../src/library/client/admin/users.js';
import type { ClusterClient } from '../../../src/library/client/index.js';
import { type ReachedCluster, reachCluster } from '../../../src/library/client/reach-cluster.js';
import type { PdMemberOptions } from '../../../src/server/pd/member.js';
import type { NodeOptions } from '../../../src/server/store/node.js';
import { type Access, KeptLog, passwordOf, withAccount } from '../../base/auth/catalogs.js';
import { type NodeName, SimulatedCluster } from '../../support/simulated-cluster.js';

export const SECRET = 'the secret of the cluster';

export const credentialsOf = (user: string) => ({ user, password: passwordOf(user) });
export const loginOf = (user: string): Login => new Login(user, () => passwordOf(user));

export class SecuredWorld extends SimulatedCluster {
  readonly audit = new KeptLog();
  readonly secrets = new Map<NodeName, RotatingSecret>();

  #accessOf(node: NodeName) {
    const secret = this.secrets.get(node) ?? new RotatingSecret([SECRET]);
    this.secrets.set(node, secret);
    return { secret, auditLog: this.audit };
  }

  override startStore(storeId: number, own: Partial<NodeOptions> = {}): Promise<void> {
    return super.startStore(storeId, { ...this.#accessOf(storeId), ...own });
  }

  override startPd(own: Partial<PdMemberOptions> = {}) {
    return super.startPd({ ...this.#accessOf('pd'), ...own });
  }

  /** The catalog of each running store, and that of PD. */
  get catalogs(): Catalog[] {
    return [...this.nodes.values(), this.pd!].map(({ cluster }) => cluster.access.catalog);
  }

  override admin(credentials: AdminOptions = { secret: SECRET }): ClusterAdmin {
    return super.admin(credentials);
  }

  change(edit: CatalogEdit): Promise<CatalogChange> {
    return this.settled(this.admin().changeCatalog(edit));
  }

  async addAccounts(accounts: Readonly<Record<string, Access>>): Promise<this> {
    await this.change(async (catalog, env) => {
      for (const [name, access] of Object.entries(accounts)) {
        catalog = await withAccount(env, catalog, name, access);
      }
      return catalog;
    });
    return this;
  }

  connectAs(user: string): Promise<ClusterClient> {
    return this.connect(credentialsOf(user));
  }

  /** The layer below the client, which sends any call. */
  reachAs(user: string): Promise<ReachedCluster> {
    return this.settled(reachCluster(this.clientEnv(), this.addresses, credentialsOf(user)));
  }
}
