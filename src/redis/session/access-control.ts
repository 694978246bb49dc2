/**
 * The users of one gateway: it checks logins, gives each client its rights, and applies every change of the catalog to
 * the open connections. A client whose user may do everything has no guard, so its commands are not checked. See
 * docs/internals/access-control.md.
 */

import { type Actor, AuditLog } from '../../base/auth/audit-log.js';
import { Authenticator, SECRET_HOLDER, UNKNOWN_USER } from '../../base/auth/authenticator.js';
import { EMPTY_CATALOG } from '../../base/auth/catalog.js';
import { sourceOf } from '../../base/auth/login-throttle.js';
import { hashesOf } from '../../base/auth/scram.js';
import type { Env, Log } from '../../base/env.js';
import { Account, credentialsOf } from '../acl/account.js';
import { type AclEvent, AclLog, type LogContext } from '../acl/acl-log.js';
import { DEFAULT_USER, type Login } from '../acl/login.js';
import { commandIdOf, Rights } from '../acl/rights.js';
import type { UserEdit, UserOptions, UserStore } from '../acl/user-store.js';
import type { Access, Client, Server } from '../client.js';
import type { CommandSpec } from '../command.js';
import { describeClient } from '../commands/client.js';
import type { Guard } from '../keyspace/guard.js';
import type { Denial } from '../protocol/denial.js';
import { RedisError } from '../protocol/reply.js';
import { isOfThisMachine, isSameSecret } from './admission.js';

const NO_STORE = new RedisError(
  'ERR This gateway cannot store users: on a cluster, it needs the secret or a user with the role admin',
);

/** The commands that go to the audit log. ACL SETUSER and ACL DELUSER are logged with their change instead. */
const ADMIN_ACTIONS: ReadonlySet<string> = new Set(
  (
    'client|kill client|pause client|unpause client|unblock config|set config|unset config|resetstat debug flushall flushdb swapdb ' +
    'function|load function|delete function|flush function|restore function|kill script|flush script|kill monitor ' +
    'sentinel|failover shutdown slowlog|reset'
  ).split(' '),
);

type Host = Pick<Server, 'clock' | 'random' | 'config' | 'counters' | 'clients'>;

export class AccessControl implements Access {
  readonly log = new AclLog();
  readonly env: Pick<Env, 'clock' | 'random' | 'hashes'>;
  readonly #host: Host;
  readonly #store: UserStore | undefined;
  readonly #authenticator: Authenticator;
  readonly #hasAuditLog: boolean;
  readonly #defaultNeedsPassword: UserOptions['defaultNeedsPassword'];
  /** The accounts of the current catalog that have been needed so far. */
  readonly #accounts = new Map<string, Account>();
  #default: Account;
  /**
   * The credentials of a client's own user after its last ACL change. A client does not lose its login by changing them
   * itself.
   */
  readonly #ownChanges = new WeakMap<Client, string | undefined>();

  constructor(host: Host, log: Log, users: UserOptions | undefined) {
    const { clock, random } = host;
    this.env = { clock, random, ...(users?.hashes && { hashes: users.hashes }) };
    this.#host = host;
    this.#store = users?.store;
    const audit = new AuditLog(users?.auditLog ?? log, clock);
    this.#authenticator = new Authenticator(this.env, users?.store ?? { catalog: EMPTY_CATALOG }, audit);
    this.#hasAuditLog = users?.auditLog !== undefined;
    this.#defaultNeedsPassword = users?.defaultNeedsPassword;
    this.#default = this.accountOf(DEFAULT_USER) as Account;
    if (this.#store !== undefined) this.#store.onChange = () => this.#applyCatalog();
  }

  get hasUsers(): boolean {
    return this.#authenticator.hasUsers;
  }

  /** True until the gateway has learned whether its cluster has users. It must admit no client before that. */
  get isUnknown(): boolean {
    return this.#authenticator.isUnknown;
  }

  /** See Authenticator. */
  awaitCatalog(timeoutMs: number): Promise<boolean> {
    return this.#authenticator.awaitCatalog(timeoutMs);
  }

  get isOpen(): boolean {
    return !this.isUnknown && this.isOn(this.#default) && this.isPasswordless(this.#default);
  }

  isOn({ name, rules, user }: Account): boolean {
    if (!rules.isOn || name !== DEFAULT_USER || this.#defaultNeedsPassword?.() !== true) return rules.isOn;
    return this.#host.config.password.length > 0 || (user !== undefined && user.passwords.length > 0);
  }

  isPasswordless({ name, rules }: Account): boolean {
    return rules.isNopass && (name !== DEFAULT_USER || this.#host.config.password.length === 0);
  }

  names(): string[] {
    const names = this.#authenticator.catalog.users.map(({ name }) => name);
    return [...new Set([DEFAULT_USER, ...names])].sort();
  }

  accountOf(name: string): Account | undefined {
    let account = this.#accounts.get(name);
    if (account !== undefined) return account;
    const { catalog } = this.#authenticator;
    const user = catalog.users.find((one) => one.name === name);
    if (user === undefined && name !== DEFAULT_USER) return undefined;
    account = new Account(catalog, user);
    this.#accounts.set(name, account);
    return account;
  }

  guardOf(client: Client): Guard<Rights> | undefined {
    const { login } = client;
    if (!this.#authenticator.hasUsers && login.user === DEFAULT_USER) return undefined;
    const rights = this.#accountOfClient(client)?.rights ?? new Rights(login.user, []);
    if (rights.isUnrestricted) return undefined;
    return { rights, onScriptDenied: (denial) => this.onDenied(client, denial, 'lua') };
  }

  logIn(client: Client, user: string, password: Buffer): boolean | Promise<boolean> {
    const account = this.accountOf(user);
    const isOn = account !== undefined && this.isOn(account);
    if (isOn && this.isPasswordless(account)) return this.#finishLogin(client, user, 'none');
    if (this.#authenticator.hasUsers) return this.#logInThrottled(client, user, Buffer.from(password));
    const isRight = isOn && isSameSecret(password, this.#host.config.password);
    if (!isRight && this.#hasAuditLog) {
      const actor = { user: account?.name ?? UNKNOWN_USER, address: client.remoteAddress };
      this.#authenticator.audit.loginFailed(actor, 'password');
    }
    return this.#finishLogin(client, user, isRight ? 'requirepass' : undefined);
  }

  async #logInThrottled(client: Client, user: string, password: Buffer): Promise<boolean> {
    const proof = await this.#checkPassword({ user, address: client.remoteAddress }, password);
    return this.#finishLogin(client, user, proof);
  }

  /** Waits for the throttle. Resolves to undefined if the password is wrong. */
  async #checkPassword(actor: Actor, password: Uint8Array): Promise<Login['proof'] | undefined> {
    const { user } = actor;
    const required = this.#host.config.password;
    const secret =
      user === DEFAULT_USER && required.length > 0
        ? { proof: (message: Uint8Array) => hashesOf(this.env).hmac(required, message) }
        : undefined;
    const session = await this.#authenticator.loginByPassword({ ...actor, password, secret });
    const proof = session?.user === SECRET_HOLDER ? 'requirepass' : session;
    if (proof === undefined) return undefined;
    const isCurrent = proof !== 'requirepass' || isSameSecret(password, this.#host.config.password);
    if (isCurrent && this.#validAccountOf({ user, proof }) !== undefined) return proof;
    // The default user is off, or the password has changed during the wait.
    this.#authenticator.throttle.recordFailure(sourceOf(actor.address, secret ? '(any)' : user));
    this.#authenticator.audit.loginFailed(actor, 'password');
    return undefined;
  }

  /**
   * Resolves to true if a Redis client from this address could read every key with these credentials, or without any. A
   * gateway without users accepts its password with any user name. @throws (rejects) NokvError NOKV_BUSY
   */
  async mayReadAllKeys(
    address: string,
    given?: { readonly user: string; readonly password: Uint8Array },
  ): Promise<boolean> {
    if (this.isOpen) {
      if (this.#host.config.isProtected && !isOfThisMachine(address)) return false;
      if (this.#default.rights.readsAllKeys) return true;
    }
    if (given === undefined) return false;
    const user = this.hasUsers ? given.user : DEFAULT_USER;
    const proof = await this.#checkPassword({ user, address }, given.password);
    return proof !== undefined && this.accountOf(user)?.rights.readsAllKeys === true;
  }

  #finishLogin(client: Client, user: string, proof: Login['proof'] | undefined): boolean {
    if (proof !== undefined) {
      client.logIn({ user, proof });
    } else {
      this.#host.counters.authFailures++;
      const context = client.transaction.isOpen ? 'multi' : 'toplevel';
      this.#addToLog(client, { reason: 'auth', context, object: 'AUTH', user });
    }
    return proof !== undefined;
  }

  /** Returns undefined if the client's login has ended. */
  #accountOfClient(client: Client): Account | undefined {
    const valid = this.#validAccountOf(client.login);
    if (valid !== undefined) return valid;
    const account = this.accountOf(client.login.user);
    const own = this.#ownChanges.get(client);
    return own !== undefined && own === credentialsOf(account?.user) ? account : undefined;
  }

  #validAccountOf({ user, proof }: Login): Account | undefined {
    const account = this.accountOf(user);
    if (account === undefined || !this.isOn(account)) return undefined;
    // A new `requirepass` does not end the connections that were opened without a password.
    if (proof === 'none') return account.rules.isNopass ? account : undefined;
    const isValid = proof === 'requirepass' || proof.permissions !== undefined;
    return isValid || this.isPasswordless(account) ? account : undefined;
  }

  onDenied(client: Client, denial: Denial, context: LogContext): void {
    const { user, command, reason, object } = denial;
    this.#host.counters.denials[reason]++;
    const needs = reason === 'command' ? 'this command' : `access to this ${reason}`;
    this.#authenticator.audit.denied({ user, address: client.remoteAddress }, `redis ${command}`, needs);
    this.#addToLog(
      client,
      { reason, context, object, user },
      client.transaction.isOpen || context === 'toplevel' ? command : undefined,
    );
  }

  #addToLog(client: Client, event: Omit<AclEvent, 'client'>, command?: string): void {
    const { clock, config } = this.#host;
    this.log.add({ client: describeClient(client, command), ...event }, clock.nowMs(), config.aclLogLength);
  }

  onAdminCommand({ login, remoteAddress }: Client, command: CommandSpec, args: readonly Buffer[]): void {
    if (!this.#hasAuditLog && !this.hasUsers) return;
    const id = commandIdOf(command, args);
    if (!ADMIN_ACTIONS.has(id)) return;
    this.#authenticator.audit.administered({ user: login.user, address: remoteAddress }, `redis ${id}`);
  }

  async change(client: Client, action: string, edit: UserEdit): Promise<void> {
    const { login, remoteAddress } = client;
    const store = this.#store;
    if (store === undefined) throw NO_STORE;
    const { audit } = this.#authenticator;
    const actor = { user: login.user, address: remoteAddress };
    // The gateway writes with its own credentials, so it must make the check that a node would make for this user.
    const check = (): void => {
      const isAdmin = typeof login.proof === 'object' && login.proof.permissions?.isAdmin === true;
      if (isAdmin || !store.isShared) return;
      audit.denied(actor, `redis ${action}`, 'the role admin');
      throw new RedisError(
        `NOPERM User ${login.user} cannot change the users of a cluster: that needs the password of a user with the role admin`,
      );
    };
    check();
    await store.change(async (catalog) => {
      // The role may have been revoked by a change that had not reached this gateway at the first check.
      check();
      const after = await edit(catalog);
      this.#ownChanges.set(client, credentialsOf(after.users.find(({ name }) => name === login.user)));
      const fields = { revision: after.revision, change: after.change };
      if (after !== catalog) audit.administered(actor, `redis ${action}`, fields);
      return after;
    });
  }

  #applyCatalog(): void {
    const clients = [...this.#host.clients.values()];
    const strangers = new Set(clients.filter((client) => !client.isAuthenticated));
    this.#accounts.clear();
    this.#default = this.accountOf(DEFAULT_USER) as Account;
    for (const client of clients) {
      client.guard = this.guardOf(client);
      // Protected mode admits remote clients while they have to log in. Once no login is needed, such a client must
      // connect again.
      const mustLeave = strangers.has(client) ? this.isOpen : this.#accountOfClient(client) === undefined;
      if (mustLeave) disconnect(client);
      else if (client.guard !== undefined) enforceRights(client, client.guard.rights);
    }
  }
}

/** Returns calls that would start everything that the client is listening to. */
function* listeningCallsOf(client: Client): Generator<string[]> {
  const { subscriptions, tracker, server } = client;
  for (const name of subscriptions?.channel ?? []) yield ['subscribe', name];
  for (const name of subscriptions?.pattern ?? []) yield ['psubscribe', name];
  for (const name of subscriptions?.shard ?? []) yield ['ssubscribe', name];
  if (server.monitors.has(client)) yield ['monitor'];
  if (tracker?.mode !== 'bcast') return;
  for (const prefix of tracker.prefixes) yield ['client', 'tracking', 'on', 'bcast', 'prefix', prefix];
}

/**
 * Applies changed rights to what a client has started earlier. It disconnects a client that may no longer subscribe,
 * monitor or track, and answers a blocked command that the client may no longer run with the denial.
 */
function enforceRights(client: Client, rights: Rights): void {
  const { table, blocked, acl } = client.server;
  for (const call of listeningCallsOf(client)) {
    const args = call.map((text) => Buffer.from(text, 'latin1'));
    const entry = table.find(args[0] as Buffer);
    if (entry === undefined || rights.denialOf(entry.command, args) === undefined) continue;
    disconnect(client);
    return;
  }
  const waiter = blocked.waiterOf(client);
  const denial = waiter && rights.denialOf(waiter.command, waiter.args);
  if (denial === undefined) return;
  acl.onDenied(client, denial, 'toplevel');
  blocked.unblock(client, denial);
}

/** A client that may have caused its own revocation first gets the reply of that command. */
function disconnect(client: Client): void {
  if (client.lastCommand !== 'acl' && client.lastCommand !== 'exec') {
    client.kill();
  } else {
    client.closeAfterReplies();
    client.finish();
  }
}
