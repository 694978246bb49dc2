/**
 * The access catalog: all users and roles, as one immutable value with a revision. It holds password verifiers, and
 * never a password. See docs/internals/access-control.md.
 */

import { KIB, MIB } from '../limits.js';

/** The built-in role that may do everything except act as a node. */
export const ADMIN_ROLE = 'admin';
/** The built-in role that may read metrics and the state of the cluster, but no rows. */
export const MONITOR_ROLE = 'monitor';
export const BUILT_IN_ROLES: readonly string[] = [ADMIN_ROLE, MONITOR_ROLE];

/** The limit on an encoded catalog, which is enough for several thousand users. */
export const CATALOG_BYTES_MAX = MIB;
export const PREFIX_BYTES_MAX = 4 * KIB;
/** The most passwords that one user can have at a time. A login tries each of them. */
export const PASSWORDS_MAX = 16;

/**
 * The parameters of the password hash. All passwords of one user share them, so that a login needs one challenge and
 * one hash.
 */
export interface Salting {
  readonly salt: Uint8Array;
  readonly iterations: number;
}

/** What a server stores of one password: StoredKey and ServerKey of RFC 5802. */
export interface Verifier {
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
}

export interface User extends Salting {
  readonly name: string;
  readonly roles: readonly string[];
  /** The valid passwords, newest first. A user without any can log in only with a client certificate. */
  readonly passwords: readonly Verifier[];
  /** The user's Redis ACL rules, without passwords. This layer interprets only the first line, in `isDisabled`. */
  readonly redisRules: string;
}

/**
 * Access to all keys that begin with `prefix`. The empty prefix also covers the rows in which Redis keeps its
 * collections.
 */
export interface Grant {
  readonly prefix: Uint8Array;
  readonly isWritable: boolean;
}

export interface Role {
  readonly name: string;
  readonly grants: readonly Grant[];
}

export interface Catalog {
  /** Grows with every change. It is 0 before the first one. */
  readonly revision: number;
  /** Describes the change that led to this revision, for the audit log. It contains no key and no password. */
  readonly change: string;
  /**
   * A random key, from which the salts of unknown users are derived. A challenge then does not reveal whether a user
   * exists.
   */
  readonly decoyKey: Uint8Array;
  readonly users: readonly User[];
  readonly roles: readonly Role[];
}

export const EMPTY_CATALOG: Catalog = {
  revision: 0,
  change: '',
  decoyKey: new Uint8Array(0),
  users: [],
  roles: [],
};

/** True after `ACL SETUSER name off`. Such a user cannot log in by any protocol. */
export const isDisabled = ({ redisRules }: User): boolean => /^off(\n|$)/.test(redisRules);

/**
 * True for a valid name of a user or a role. It has no colon, because HTTP basic authentication could not carry one.
 */
export const isName = (name: string): boolean => /^\w[\w.@-]{0,63}$/.test(name);
