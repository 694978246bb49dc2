/**
 * Checks the logins of one server against the current catalog. It records each failure in the throttle and in the audit
 * log.
 *
 * A login yields a Session. A session stores no permissions: it looks them up in the current catalog, so a change
 * reaches open connections with their next request.
 */

import type { Env, SharedSecret } from '../env.js';
import { NokvError } from '../errors.js';
import { Poller } from '../time/poll.js';
import type { Actor, AuditLog } from './audit-log.js';
import { type Catalog, isDisabled, type Salting, type User, type Verifier } from './catalog.js';
import { LoginThrottle, sourceOf } from './login-throttle.js';
import { PEER_PERMISSIONS, type Permissions, permissionsOf } from './permissions.js';
import { deriveKeys, hashesOf, isClientProof, isSameKey, ITERATIONS, SALT_BYTES, serverProof } from './scram.js';

/** The names that stand in the audit log for the holder of the cluster secret, and for a name that no user has. */
export const SECRET_HOLDER = '(secret)';
export const UNKNOWN_USER = '(unknown)';

/** A login with a plain password fails with NOKV_BUSY after it has waited this long, or if this many are waiting. */
const WAIT_MS_MAX = 5_000;
const WAITING_MAX = 1_000;
const CATALOG_POLL_MS = 50;

export interface Session extends Actor {
  /**
   * Undefined once the user has been removed or disabled, or the password or secret of this login is no longer valid.
   */
  readonly permissions: Permissions | undefined;
}

/** A login for which the caller has sent its password, as HTTP and Redis clients do. */
export interface PasswordLogin extends Actor {
  readonly password: Uint8Array;
  /** If it is set, this secret is accepted as the password of any name. */
  readonly secret?: SharedSecret | undefined;
}

/** A user of the current catalog, with what has been computed for it. */
interface Account {
  readonly user: User;
  permissions: Permissions | undefined;
  /**
   * The verifiers that plain passwords have matched, by a salted hash of the password. They save the expensive hash.
   */
  readonly matched: Map<string, Verifier>;
}

/** The owner of a catalog. A change of the users replaces the object in `catalog`. */
export interface CatalogSource {
  readonly catalog: Catalog;
  /**
   * True until the owner has learned whether there are users. `catalog` is empty meanwhile. It never becomes true
   * again.
   */
  readonly isUnknown?: boolean;
}

type AuthEnv = Pick<Env, 'clock' | 'hashes'>;

/** Returns the secrets that are valid now. A caller uses the first. */
export const keysOf = (secret: SharedSecret): readonly SharedSecret[] => secret.keys?.() ?? [secret];

export class Authenticator {
  readonly audit: AuditLog;
  readonly throttle: LoginThrottle;
  readonly #env: AuthEnv;
  readonly #source: CatalogSource;
  /** The catalog from which `#accounts` was built. */
  #indexed: Catalog | undefined;
  #accounts = new Map<string, Account>();
  /** The password hash in progress. One runs at a time, because it shares the thread pool with disk syncs. */
  #hashing: Promise<unknown> | undefined;
  #waiting = 0;

  constructor(env: AuthEnv, source: CatalogSource, audit: AuditLog) {
    this.audit = audit;
    this.throttle = new LoginThrottle(env.clock);
    this.#env = env;
    this.#source = source;
  }

  get catalog(): Catalog {
    return this.#source.catalog;
  }

  get hasUsers(): boolean {
    return this.catalog.users.length > 0;
  }

  /** True while it is not known whether there are users. A caller without credentials must then get no data. */
  get isUnknown(): boolean {
    return this.#source.isUnknown === true;
  }

  /**
   * Waits at most `timeoutMs` for the catalog, which a new node normally learns within a second. Resolves to true if it
   * is known.
   */
  async awaitCatalog(timeoutMs: number): Promise<boolean> {
    const poller = new Poller(this.#env.clock, { timeoutMs, delayMs: CATALOG_POLL_MS });
    while (this.isUnknown && !poller.isOver) await poller.sleep();
    return !this.isUnknown;
  }

  /** Returns the challenge for a name. An unknown name gets a salt that is the same on all nodes, as a real one is. */
  saltingOf(name: string): Salting {
    const user = this.#accountOf(name)?.user;
    if (user !== undefined) return user;
    const salt = hashesOf(this.#env).hmac(this.catalog.decoyKey, name).subarray(0, SALT_BYTES);
    return { salt, iterations: ITERATIONS };
  }

  /**
   * Checks a SCRAM proof. Returns the session and the server's own proof, or undefined. The caller must first wait for
   * the throttle, under the source of the actor's address and user.
   */
  loginByProof(
    actor: Actor,
    transcript: Uint8Array,
    proof: Uint8Array,
  ): { readonly session: Session; readonly proof: Uint8Array } | undefined {
    const hashes = hashesOf(this.#env);
    const verifier = this.#enabledAccountOf(actor.user)?.user.passwords.find((one) =>
      isClientProof(hashes, one, transcript, proof),
    );
    if (verifier === undefined) {
      this.#recordFailure(actor, sourceOf(actor.address, actor.user));
      return undefined;
    }
    const session = new UserSession(this, actor, verifier);
    return { session, proof: serverProof(hashes, verifier, transcript) };
  }

  /** `actor.user` is the name in a client certificate that TLS has verified. */
  loginByCertificate(actor: Actor): Session | undefined {
    if (this.#enabledAccountOf(actor.user) !== undefined) return new UserSession(this, actor, undefined);
    this.audit.loginFailed(this.#shown(actor), 'certificate');
    return undefined;
  }

  /** Finds the valid secret that the caller has proved. The caller must first wait for the throttle under `source`. */
  loginBySecret(
    secret: SharedSecret,
    { address, source }: { readonly address: string; readonly source: string },
    isProved: (key: SharedSecret) => boolean,
  ): { readonly session: Session; readonly key: SharedSecret } | undefined {
    const key = keysOf(secret).find(isProved);
    if (key !== undefined) return { session: secretSession(secret, key, address), key };
    this.throttle.recordFailure(source);
    this.audit.loginFailed({ user: SECRET_HOLDER, address }, 'secret');
    return undefined;
  }

  /**
   * Waits for the throttle, and checks a plain password. Resolves to undefined if it is wrong. @throws (rejects)
   * NokvError NOKV_BUSY
   */
  async loginByPassword(login: PasswordLogin): Promise<Session | undefined> {
    const { clock } = this.#env;
    // The secret is accepted with any name, so the failures of a host count together. Changing the name would otherwise
    // evade the throttle.
    const source = sourceOf(login.address, login.secret ? '(any)' : login.user.slice(0, 64));
    const endMs = clock.monotonicMs() + WAIT_MS_MAX;
    // Nothing is awaited between this loop and the check, and `#hashing` settles only after a failure has been
    // recorded. Concurrent logins therefore cannot all pass the throttle before the first of them has failed.
    while (this.#hashing !== undefined || this.throttle.waitMs(source) > 0) {
      if (this.#waiting >= WAITING_MAX || clock.monotonicMs() > endMs) throw tooManyLogins();
      this.#waiting++;
      // eslint-disable-next-line no-restricted-syntax -- this is a queue for the throttle, and nothing is attempted again
      await (this.#hashing ?? clock.sleep(this.throttle.waitMs(source)));
      this.#waiting--;
    }
    const session = this.#loginWithoutHash(login);
    if (session !== undefined) return session;
    if (!this.hasUsers) {
      this.#recordFailure(login, source);
      return undefined;
    }
    const checking = this.#loginWithHash(login, source);
    this.#hashing = checking.catch(() => undefined).then(() => (this.#hashing = undefined));
    return checking;
  }

  #loginWithoutHash(login: PasswordLogin): Session | undefined {
    const { secret, password, address } = login;
    if (secret !== undefined) {
      const message = Uint8Array.of(0);
      const proof = hashesOf(this.#env).hmac(password, message);
      const key = keysOf(secret).find((one) => isSameKey(one.proof(message), proof));
      if (key !== undefined) return secretSession(secret, key, address);
    }
    const account = this.#enabledAccountOf(login.user);
    const verifier = account?.matched.get(this.#matchName(account.user, password));
    return verifier && new UserSession(this, login, verifier);
  }

  /** An unknown user costs the same hash as a known one, so that the duration does not tell them apart. */
  async #loginWithHash(login: PasswordLogin, source: string): Promise<Session | undefined> {
    const [hashes, salting] = [hashesOf(this.#env), this.saltingOf(login.user)];
    const { storedKey } = await deriveKeys(hashes, hashes.sha256(login.password), salting);
    const account = this.#enabledAccountOf(login.user);
    const verifier = account?.user.passwords.find((one) => isSameKey(one.storedKey, storedKey));
    if (account === undefined || verifier === undefined) {
      this.#recordFailure(login, source);
      return undefined;
    }
    account.matched.set(this.#matchName(account.user, login.password), verifier);
    return new UserSession(this, login, verifier);
  }

  #matchName({ salt }: User, password: Uint8Array): string {
    return Buffer.from(hashesOf(this.#env).hmac(salt, password)).toString('hex');
  }

  /**
   * Returns a user's current permissions, or undefined if the user is gone or disabled, or the password with this
   * verifier is gone.
   */
  permissionsOf(name: string, verifier: Verifier | undefined): Permissions | undefined {
    const account = this.#enabledAccountOf(name);
    if (account === undefined) return undefined;
    const isValid =
      verifier === undefined ||
      account.user.passwords.some(({ storedKey }) => isSameKey(storedKey, verifier.storedKey));
    if (!isValid) return undefined;
    return (account.permissions ??= permissionsOf(this.catalog, account.user));
  }

  #enabledAccountOf(name: string): Account | undefined {
    const account = this.#accountOf(name);
    return account === undefined || isDisabled(account.user) ? undefined : account;
  }

  #accountOf(name: string): Account | undefined {
    const { catalog } = this;
    if (catalog !== this.#indexed) {
      this.#indexed = catalog;
      this.#accounts = new Map(
        catalog.users.map((user) => [
          user.name,
          { user, permissions: undefined, matched: new Map<string, Verifier>() },
        ]),
      );
    }
    return this.#accounts.get(name);
  }

  #recordFailure(actor: Actor, source: string): void {
    this.throttle.recordFailure(source);
    this.audit.loginFailed(this.#shown(actor), 'password');
  }

  /** An unknown name is not logged, because it may be a password that was typed into the wrong field. */
  #shown({ user, address }: Actor): Actor {
    return { user: this.#accountOf(user) === undefined ? UNKNOWN_USER : user, address };
  }
}

class UserSession implements Session {
  readonly user: string;
  readonly address: string;
  readonly #authenticator: Authenticator;
  /** The password of the login. Undefined for a certificate. */
  readonly #verifier: Verifier | undefined;
  /** The catalog for which `#permissions` holds. */
  #catalog: Catalog | undefined;
  #permissions: Permissions | undefined;

  constructor(authenticator: Authenticator, actor: Actor, verifier: Verifier | undefined) {
    this.user = actor.user;
    this.address = actor.address;
    this.#authenticator = authenticator;
    this.#verifier = verifier;
  }

  get permissions(): Permissions | undefined {
    const { catalog } = this.#authenticator;
    if (catalog !== this.#catalog) {
      this.#catalog = catalog;
      this.#permissions = this.#authenticator.permissionsOf(this.user, this.#verifier);
    }
    return this.#permissions;
  }
}

function secretSession(secret: SharedSecret, key: SharedSecret, address: string): Session {
  return {
    user: SECRET_HOLDER,
    address,
    get permissions() {
      return key === secret || keysOf(secret).includes(key) ? PEER_PERMISSIONS : undefined;
    },
  };
}

function tooManyLogins(): NokvError {
  return new NokvError('NOKV_BUSY', 'Cannot log in now: too many logins are waiting', {
    hint: 'Try again in a few seconds. The audit log shows which hosts send wrong passwords',
    retryable: true,
  });
}
