/** A user of the catalog as Redis sees it. */

import { ADMIN_ROLE, type Catalog, type Grant, MONITOR_ROLE, type User } from '../../base/auth/catalog.js';
import { DEFAULT_USER } from './login.js';
import { Rights } from './rights.js';
import {
  addKeyPattern,
  decodeRules,
  isAllRule,
  newSelector,
  READ,
  READ_WRITE,
  RuleError,
  type Selector,
  type UserRules,
} from './rules.js';

/** The rules of the default user until the catalog has a user of that name. */
export const DEFAULT_RULES = 'on\nnopass\n~*\n&*\n+@all';

/** Key patterns do not limit these commands, which reach all keys or the state that all users share. */
const READING_ALL = 'keys scan randomkey dbsize function|dump function|list function|stats';
const WRITING_ALL =
  'flushall flushdb swapdb function|load function|delete function|flush function|restore function|kill ' +
  'script|flush script|kill pubsub|channels pubsub|shardchannels';

const ALL_KEYS: Grant = { prefix: new Uint8Array(0), isWritable: true };

const signed = (sign: string, names: string): string[] => names.split(' ').map((name) => sign + name);

/** Returns the stored rules of a user. Rules that this release cannot read disable the user. */
export function rulesOfUser({ redisRules, passwords }: User): UserRules {
  try {
    const rules = decodeRules(redisRules);
    // `nokv user passwd` does not edit the rules, but its password must end `nopass`.
    rules.isNopass &&= passwords.length === 0;
    return rules;
  } catch (error) {
    if (!(error instanceof RuleError)) throw error;
    return decodeRules('off\n-@all');
  }
}

/** Returns a text that changes whenever the ways to log in as this user change. */
export function credentialsOf(user: User | undefined): string | undefined {
  if (user === undefined) return undefined;
  const { isOn, isNopass } = rulesOfUser(user);
  const keys = user.passwords.map(({ storedKey }) => Buffer.from(storedKey).toString('hex'));
  return [user.name, isOn, isNopass, ...keys].join(' ');
}

export class Account {
  readonly name: string;
  /** Undefined for the built-in default user. */
  readonly user: User | undefined;
  readonly rules: UserRules;
  /** The root selector, with the rights of the user's roles. */
  readonly root: Selector;
  #rights: Rights | undefined;

  constructor(catalog: Catalog, user: User | undefined) {
    this.name = user?.name ?? DEFAULT_USER;
    this.user = user;
    this.rules = user === undefined ? decodeRules(DEFAULT_RULES) : rulesOfUser(user);
    this.root = withRoles(this.rules.root, catalog, user?.roles ?? []);
  }

  get rights(): Rights {
    return (this.#rights ??= new Rights(this.name, [this.root, ...this.rules.selectors]));
  }
}

/**
 * Translates the roles of a user into Redis permissions, and returns a copy of the user's root selector that includes
 * them.
 */
function withRoles(own: Selector, catalog: Catalog, roles: readonly string[]): Selector {
  const grants = roles.includes(ADMIN_ROLE)
    ? [ALL_KEYS]
    : catalog.roles.flatMap((role) => (roles.includes(role.name) ? role.grants : []));
  const inherited = isAllRule(own.commands[0]) ? [] : commandsOf(roles, grants);
  const selector = newSelector(...inherited, ...own.commands);
  for (const [pattern, access] of own.keys) addKeyPattern(selector, pattern, access);
  for (const { prefix, isWritable } of grants) {
    const literal = Buffer.from(prefix).toString('latin1');
    addKeyPattern(selector, `${literal.replace(/[*?[\\]/g, '\\$&')}*`, isWritable ? READ_WRITE : READ);
  }
  for (const channel of writesAll(grants) ? ['*'] : own.channels) selector.channels.add(channel);
  return selector;
}

const writesAll = (grants: readonly Grant[]): boolean =>
  grants.some(({ prefix, isWritable }) => prefix.length === 0 && isWritable);

function commandsOf(roles: readonly string[], grants: readonly Grant[]): string[] {
  if (roles.includes(ADMIN_ROLE)) return ['+@all'];
  const watching = roles.includes(MONITOR_ROLE) ? signed('+', 'lastsave slowlog|len latency|histogram') : [];
  const common = ['-@dangerous', ...signed('+', 'info role acl|whoami'), ...watching];
  if (grants.length === 0) return watching.length === 0 ? ['-@all'] : ['-@all', '+@connection', ...common];
  const readsAll = grants.some(({ prefix }) => prefix.length === 0);
  return [
    '+@all',
    ...common,
    ...signed('+', 'sort sort_ro restore'),
    ...signed(readsAll ? '+' : '-', READING_ALL),
    ...signed(writesAll(grants) ? '+' : '-', WRITING_ALL),
  ];
}
