/**
 * The users of a cluster, as one Redis gateway knows them. A gateway inside a store shares that store's copy of the
 * catalog. Any other gateway polls the nodes in turn, so that a node that is cut off cannot hide a change. See
 * docs/internals/access-control.md.
 */

import {
  decodeCatalog,
  encodeCatalog,
  type EncodedCatalog,
  isNewerCatalog,
  NO_CATALOG,
  NO_USERS,
  peekCatalog,
} from '../../base/auth/catalog-codec.js';
import { type Catalog, EMPTY_CATALOG } from '../../base/auth/catalog.js';
import { newSalting } from '../../base/auth/scram.js';
import type { Env, Timer } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { ClientRecord } from '../../cluster/rpc/messages/cluster-record.js';
import { type AdminCredentials, AdminSession } from '../../library/client/admin/admin-session.js';
import { changeCatalog } from '../../library/client/admin/users.js';
import { DEFAULT_USER } from '../../redis/acl/login.js';
import type { UserEdit, UserStore } from '../../redis/acl/user-store.js';

const POLL_MS = 1000;
/**
 * A single node may deny the gateway because its own copy is old. A denial counts only if no node has answered for this
 * long.
 */
const DENIED_MS = 3000;
/**
 * The first node that answers may have missed changes, so a starting gateway waits this much longer for the other
 * nodes.
 */
const START_WAIT_MS = 1000;
const READ = { kind: 'access', offer: undefined } as const;

/** The copy of the catalog in the store that runs a gateway. */
export interface LocalCatalog {
  readonly enforced: EncodedCatalog;
  readonly isUnknown: boolean;
  readonly listeners: Set<(catalog: Catalog) => void>;
}

export interface UsersSource {
  /** The nodes that the gateway's client knows at present. */
  readonly nodes: { readonly addresses: readonly string[] };
  readonly credentials: AdminCredentials & { readonly clusterId?: string };
  readonly local?: LocalCatalog | undefined;
}

/**
 * Resolves when the nodes have been asked for the users. If they do not know them yet, the result has `isUnknown` set
 * until one does. Resolves to undefined if the gateway has no credentials, because no node with a secret serves such a
 * gateway.
 * @throws (rejects) NokvError NOKV_DENIED if the gateway's own user may not read them; the error of a node, if none
 * answers
 */
export async function openClusterUsers(env: Env, source: UsersSource): Promise<ClusterUsers | undefined> {
  const { secret, user, tls } = source.credentials;
  if ((secret ?? user ?? tls?.cert) === undefined) return undefined;
  const users = new ClusterUsers(env, source);
  const errors = await users.start();
  const denial = errors.find((error) => hasCode(error, 'NOKV_DENIED'));
  const isStarting = denial === undefined && errors.some((error) => hasCode(error, 'NOKV_BUSY'));
  if (errors.length === 0 || isStarting) return users;
  if (denial === undefined && errors.some(lacksSecret)) {
    users.noteLackOfSecret();
    return users;
  }
  users.close();
  if (denial !== undefined) {
    // The built-in default user has all rights, and the gateway cannot know whether the cluster has closed it.
    throw new NokvError('NOKV_DENIED', 'Cannot serve: the gateway may not read the users of the cluster', {
      hint:
        'Give it the secret or a user with the role admin. ' +
        'With --default-user-only, all clients that have NOKV_REDIS_PASSWORD have all rights',
      cause: denial,
    });
  }
  throw errors[0];
}

/** True for the refusal of a node that has no secret, and so has no users. A restart can give it both. */
const lacksSecret = (error: unknown): boolean => hasCode(error, 'NOKV_INVALID');

class ClusterUsers implements UserStore {
  readonly isShared = true;
  catalog: Catalog = EMPTY_CATALOG;
  onChange: (() => void) | undefined;
  readonly #env: Env;
  readonly #source: UsersSource;
  readonly #credentials: AdminCredentials;
  readonly #session: AdminSession;
  readonly #onLocalChange = (): void => this.#followLocal();
  #encoded: EncodedCatalog = NO_CATALOG;
  /** The catalog that the store enforced at its last change. */
  #local: EncodedCatalog = NO_CATALOG;
  #polls = 0;
  #answeredMs = 0;
  /** True while the gateway may no longer read the catalog. */
  #isDenied = false;
  /** The addresses of the nodes whose last response was a denial. */
  readonly #deniers = new Set<string>();
  #timer: Timer | undefined;

  /** Use `openClusterUsers`. */
  constructor(env: Env, source: UsersSource) {
    this.#env = env;
    this.#source = source;
    this.#credentials = {
      ...source.credentials,
      records: source.credentials.records ?? new ClientRecord(),
    };
    this.#session = new AdminSession(env, [], this.#credentials);
  }

  get isUnknown(): boolean {
    return this.#source.local?.isUnknown ?? (this.#encoded === NO_CATALOG && !this.#isDenied);
  }

  /**
   * Reads the catalog for the first time. Resolves to the errors of all nodes if none has answered, and otherwise to an
   * empty list.
   */
  async start(): Promise<readonly unknown[]> {
    const { local, nodes } = this.#source;
    if (local !== undefined) {
      local.listeners.add(this.#onLocalChange);
      this.#onLocalChange();
      return [];
    }
    const reads = nodes.addresses.map((address) => this.#read(address));
    const errors = await Promise.any(reads).then(
      () => [],
      (error: unknown) => (error as AggregateError).errors as unknown[],
    );
    await new Promise<unknown>((resolve) => {
      this.#timer = this.#env.clock.setTimer(START_WAIT_MS, () => resolve(undefined));
      void Promise.allSettled(reads).then(resolve);
    });
    this.#timer?.cancel();
    this.#schedulePoll();
    return errors;
  }

  /**
   * Records that a node has no secret. That proves nothing while another node denies the gateway, and it never replaces
   * known users.
   */
  noteLackOfSecret(): void {
    if (!this.#source.nodes.addresses.some((address) => this.#deniers.has(address))) this.#adopt(NO_USERS);
  }

  async change(edit: UserEdit): Promise<void> {
    const session = new AdminSession(this.#env, this.#source.nodes.addresses, this.#credentials);
    try {
      const { after } = await changeCatalog(session, (before) => {
        this.#adopt(peekCatalog(encodeCatalog(before)));
        return edit(before);
      });
      this.#adopt(peekCatalog(encodeCatalog(after)));
    } finally {
      session.close();
    }
  }

  close(): void {
    this.#source.local?.listeners.delete(this.#onLocalChange);
    this.#timer?.cancel();
    this.#session.close();
  }

  /** A poll does not wait for the previous one, so a frozen node delays a change by one interval only. */
  #schedulePoll(): void {
    this.#timer = this.#env.clock.setTimer(POLL_MS, () => {
      this.#schedulePoll();
      const { addresses } = this.#source.nodes;
      this.#read(addresses[this.#polls++ % addresses.length] as string).catch((error: unknown) => {
        const silentMs = this.#env.clock.monotonicMs() - this.#answeredMs;
        if (hasCode(error, 'NOKV_DENIED') && silentMs >= DENIED_MS) this.#lockOut();
        else if (lacksSecret(error) && !this.isUnknown) this.noteLackOfSecret();
      });
    });
  }

  async #read(address: string): Promise<void> {
    const expected = { clusterId: this.#source.credentials.clusterId ?? '', storeId: 0 };
    try {
      const { catalog } = await this.#session.call('access', address, READ, { expected });
      this.#adopt(catalog.length === 0 ? NO_USERS : peekCatalog(catalog));
    } catch (error) {
      if (hasCode(error, 'NOKV_DENIED')) this.#deniers.add(address);
      else if (lacksSecret(error)) this.#deniers.delete(address);
      throw error;
    }
    this.#deniers.delete(address);
    this.#answeredMs = this.#env.clock.monotonicMs();
  }

  #followLocal(): void {
    const enforced = this.#source.local?.enforced ?? NO_CATALOG;
    // A store returns to a lower revision only if it had borrowed the users of another cluster than the one that it has
    // joined.
    if (isNewerCatalog(this.#local, enforced)) this.#encoded = NO_CATALOG;
    this.#local = enforced;
    this.#adopt(enforced);
  }

  #adopt(offered: EncodedCatalog): void {
    const isNewer = isNewerCatalog(offered, this.#encoded);
    if (!isNewer && !(this.#isDenied && offered.revision === this.#encoded.revision)) return;
    // The catalog keeps the bytes, which may lie in the buffer of a connection.
    const encoded = isNewer ? peekCatalog(Uint8Array.from(offered.bytes)) : this.#encoded;
    this.catalog = encoded.revision === 0 ? EMPTY_CATALOG : decodeCatalog(encoded.bytes);
    this.#encoded = encoded;
    this.#isDenied = false;
    this.onChange?.();
  }

  /**
   * The gateway would miss revocations, so it ends all logins. A disabled default user replaces the built-in one, which
   * has all rights.
   */
  #lockOut(): void {
    if (this.#isDenied) return;
    this.#isDenied = true;
    const hint =
      'The cluster denies this gateway its users, so no client can log in. Check its credentials and its role';
    this.#env.log.write('warn', 'redis_users_unavailable', { hint });
    const closed = { name: DEFAULT_USER, roles: [], passwords: [], redisRules: 'off' };
    this.catalog = { ...this.catalog, users: [{ ...closed, ...newSalting(this.#env.random) }] };
    this.onChange?.();
  }
}
