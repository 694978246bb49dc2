/**
 * The changes of users and roles. Each function returns a new catalog with the next revision, and leaves its input
 * alone. All throw NokvError NOKV_NOT_FOUND for an unknown user or role, and NOKV_INVALID for any other mistake.
 */

import { compareArrays } from '../bytes/bytes.js';
import type { Env } from '../env.js';
import { NokvError } from '../errors.js';
import {
  BUILT_IN_ROLES,
  type Catalog,
  type Grant,
  isName,
  PREFIX_BYTES_MAX,
  type Role,
  type Salting,
  type User,
  type Verifier,
} from './catalog.js';
import { deriveKeys, hashesOf, isSameKey, newSalting, randomBytes } from './scram.js';

type EditEnv = Pick<Env, 'random' | 'hashes'>;

/** The rows of Redis' other databases and of its collections lie behind this prefix (redis/rows/row-keys.ts). */
const REDIS_PREFIX = Buffer.from('\xff\xff\xffredis', 'latin1');
const DECOY_KEY_BYTES = 32;

export interface NewUser {
  readonly name: string;
  readonly roles: readonly string[];
  /** Without a password, the user can log in only with a client certificate. */
  readonly password: string | Uint8Array | undefined;
  /** The cost of the user's password hashes. Default: ITERATIONS. */
  readonly iterations?: number | undefined;
}

export async function addUser(env: EditEnv, catalog: Catalog, wanted: NewUser): Promise<Catalog> {
  const { name, password } = wanted;
  checkNewName('user', name, catalog.users);
  const roles = [...new Set(wanted.roles)];
  for (const role of roles) checkRoleExists(catalog, role);
  const salting = newSalting(env.random, wanted.iterations);
  const passwords = password === undefined ? [] : [await verifierOf(env, password, salting)];
  const users = [...catalog.users, { name, roles, ...salting, passwords, redisRules: '' }];
  const decoyKey = catalog.decoyKey.length > 0 ? catalog.decoyKey : randomBytes(env.random, DECOY_KEY_BYTES);
  const ofRoles = roles.length === 0 ? '' : ` with roles ${roles.join(', ')}`;
  return changed(catalog, `add user ${name}${ofRoles}`, { users, decoyKey });
}

export function removeUser(catalog: Catalog, name: string): Catalog {
  const user = userOf(catalog, name);
  const users = catalog.users.filter((other) => other !== user);
  return changed(catalog, `remove user ${name}`, { users });
}

/** Makes `password` the only valid one. */
export async function replacePassword(
  env: EditEnv,
  catalog: Catalog,
  name: string,
  password: string | Uint8Array,
): Promise<Catalog> {
  const user = userOf(catalog, name);
  const salting = newSalting(env.random, user.iterations);
  const passwords = [await verifierOf(env, password, salting)];
  return withUser(catalog, `replace the password of ${name}`, { ...user, ...salting, passwords });
}

/**
 * Begins a rotation: `password` becomes valid beside the present one. A third password is refused, because it would
 * lock clients out.
 */
export async function addPassword(
  env: EditEnv,
  catalog: Catalog,
  name: string,
  password: string | Uint8Array,
): Promise<Catalog> {
  const user = userOf(catalog, name);
  const added = await verifierOf(env, password, user);
  const others = user.passwords.filter(({ storedKey }) => !isSameKey(storedKey, added.storedKey));
  if (others.length > 1) {
    throw new NokvError('NOKV_INVALID', `Cannot add a password: user "${name}" already has two`, {
      // After an interrupted command, no client may know the newer password. Dropping the older one would then lock all
      // of them out.
      hint:
        `If the clients have the newer one, run "nokv user passwd ${name} --drop-old". Otherwise first repeat this command with ` +
        'the password that they have in --new-password-file, which makes it the newer one',
    });
  }
  return withUser(catalog, `add a password of ${name}`, { ...user, passwords: [added, ...others] });
}

/** Ends a rotation: only the newest password stays valid. */
export function dropOldPasswords(catalog: Catalog, name: string): Catalog {
  const user = userOf(catalog, name);
  const passwords = user.passwords.slice(0, 1);
  return withUser(catalog, `drop the old password of ${name}`, { ...user, passwords });
}

export function grantRole(catalog: Catalog, name: string, role: string): Catalog {
  const user = userOf(catalog, name);
  checkRoleExists(catalog, role);
  const roles = [...new Set([...user.roles, role])];
  return withUser(catalog, `grant role ${role} to ${name}`, { ...user, roles });
}

export function revokeRole(catalog: Catalog, name: string, role: string): Catalog {
  const user = userOf(catalog, name);
  if (!user.roles.includes(role)) {
    const message = `Cannot revoke the role: user "${name}" does not have the role "${role}"`;
    throw new NokvError('NOKV_NOT_FOUND', message, { hint: 'See "nokv user list"' });
  }
  return withUser(catalog, `revoke role ${role} from ${name}`, withoutRole(user, role));
}

export function addRole(catalog: Catalog, name: string): Catalog {
  checkNotBuiltIn(name);
  checkNewName('role', name, catalog.roles);
  return changed(catalog, `add role ${name}`, { roles: [...catalog.roles, { name, grants: [] }] });
}

/** Also takes the role from its users, so that a later role of the same name does not reach them. */
export function removeRole(catalog: Catalog, name: string): Catalog {
  const role = roleOf(catalog, name);
  return changed(catalog, `remove role ${name}`, {
    roles: catalog.roles.filter((other) => other !== role),
    users: catalog.users.map((user) => withoutRole(user, name)),
  });
}

/** Replaces an earlier grant of the same prefix. The prefixes in `more` get the same access, in the same revision. */
export function grantPrefix(catalog: Catalog, name: string, grant: Grant, ...more: Uint8Array[]): Catalog {
  const role = roleOf(catalog, name);
  const prefixes = [grant.prefix, ...more];
  for (const prefix of prefixes) checkPrefix(prefix);
  const grants = [...grantsExcept(role, prefixes), ...prefixes.map((prefix) => ({ ...grant, prefix }))];
  grants.sort((a, b) => compareArrays(a.prefix, b.prefix));
  const access = grant.isWritable ? 'read-write' : 'read';
  const change = `grant ${access} access to ${keysText(grant.prefix)} to role ${name}`;
  return withRole(catalog, change, { name, grants });
}

/**
 * Also revokes the prefixes in `more`, in the same revision. The role must have a grant of at least one of the
 * prefixes.
 */
export function revokePrefix(catalog: Catalog, name: string, prefix: Uint8Array, ...more: Uint8Array[]): Catalog {
  const role = roleOf(catalog, name);
  const grants = grantsExcept(role, [prefix, ...more]);
  if (grants.length === role.grants.length) {
    const message = `Cannot revoke the access: role "${name}" has no grant of exactly this prefix`;
    throw new NokvError('NOKV_NOT_FOUND', message, { hint: 'See "nokv role list"' });
  }
  const change = `revoke access to ${keysText(prefix)} from role ${name}`;
  return withRole(catalog, change, { name, grants });
}

/**
 * Takes over the users and roles of an export. The cluster must have none, so that an old export cannot undo its
 * revocations.
 */
export function importCatalog(catalog: Catalog, { users, roles, decoyKey }: Catalog): Catalog {
  if (catalog.users.length + catalog.roles.length > 0) {
    throw new NokvError('NOKV_INVALID', 'Cannot import: the cluster already has users or roles', {
      hint: 'See "nokv user list" and "nokv role list". To replace them, remove them first, and import with the secret',
    });
  }
  return changed(catalog, 'import the users and roles', { users, roles, decoyKey });
}

/** Replaces the user of the same name. `change` goes to the audit log. */
export function withUser(catalog: Catalog, change: string, user: User): Catalog {
  const users = catalog.users.map((old) => (old.name === user.name ? user : old));
  return changed(catalog, change, { users });
}

function withRole(catalog: Catalog, change: string, role: Role): Catalog {
  const roles = catalog.roles.map((old) => (old.name === role.name ? role : old));
  return changed(catalog, change, { roles });
}

function changed(catalog: Catalog, change: string, fields: Partial<Catalog>): Catalog {
  return { ...catalog, ...fields, revision: catalog.revision + 1, change };
}

async function verifierOf(env: EditEnv, password: string | Uint8Array, salting: Salting): Promise<Verifier> {
  if (password.length === 0) throw new NokvError('NOKV_INVALID', 'Cannot use an empty password');
  const hashes = hashesOf(env);
  const { storedKey, serverKey } = await deriveKeys(hashes, hashes.sha256(password), salting);
  return { storedKey, serverKey };
}

const keysText = (prefix: Uint8Array): string => (prefix.length === 0 ? 'all keys' : 'a prefix');

const withoutRole = (user: User, role: string): User => ({
  ...user,
  roles: user.roles.filter((other) => other !== role),
});

const grantsExcept = ({ grants }: Role, prefixes: readonly Uint8Array[]): Grant[] =>
  grants.filter((grant) => prefixes.every((prefix) => compareArrays(grant.prefix, prefix) !== 0));

function userOf({ users }: Catalog, name: string): User {
  const user = users.find((one) => one.name === name);
  if (user !== undefined) return user;
  throw new NokvError('NOKV_NOT_FOUND', `There is no user "${name}"`, {
    hint: 'See "nokv user list"',
  });
}

/** Returns a role that may be changed. */
function roleOf({ roles }: Catalog, name: string): Role {
  checkNotBuiltIn(name);
  const role = roles.find((one) => one.name === name);
  if (role !== undefined) return role;
  throw new NokvError('NOKV_NOT_FOUND', `There is no role "${name}"`, {
    hint: 'See "nokv role list", or create the role with "nokv role add"',
  });
}

function checkRoleExists(catalog: Catalog, name: string): void {
  if (!BUILT_IN_ROLES.includes(name)) roleOf(catalog, name);
}

function checkNotBuiltIn(name: string): void {
  if (!BUILT_IN_ROLES.includes(name)) return;
  throw new NokvError('NOKV_INVALID', `Cannot change the role "${name}": it is built in`, {
    hint: 'Use a role with another name; a user can have several roles',
  });
}

function checkNewName(noun: string, name: string, present: readonly { name: string }[]): void {
  if (!isName(name)) {
    throw new NokvError('NOKV_INVALID', `Cannot add the ${noun}: its name is not valid`, {
      hint: 'Use 1 to 64 letters, digits and characters of "_.@-", and do not begin with one of ".@-"',
    });
  }
  if (!present.some((one) => one.name === name)) return;
  throw new NokvError('NOKV_INVALID', `Cannot add the ${noun} "${name}": it already exists`, {
    hint: `See "nokv ${noun} list"`,
  });
}

function checkPrefix(prefix: Uint8Array): void {
  if (prefix.length > PREFIX_BYTES_MAX) {
    const message = `Cannot grant the prefix: it has more than ${PREFIX_BYTES_MAX} bytes`;
    throw new NokvError('NOKV_INVALID', message);
  }
  const shared = Math.min(prefix.length, REDIS_PREFIX.length);
  if (shared === 0 || !REDIS_PREFIX.subarray(0, shared).equals(prefix.subarray(0, shared))) return;
  throw new NokvError('NOKV_INVALID', 'Cannot grant the prefix: Redis reserves some of its keys', {
    hint: 'These rows hold the data of any Redis key, so only a grant of all keys covers them',
  });
}
