/**
 * The catalog edits of ACL SETUSER and ACL DELUSER. They throw RedisError, and run again if the catalog has changed
 * meanwhile.
 */

import { addUser, removeUser, withUser } from '../../base/auth/catalog-edits.js';
import { type Catalog, isName, PASSWORDS_MAX, type User, type Verifier } from '../../base/auth/catalog.js';
import { deriveKeys, hashesOf, isSameKey } from '../../base/auth/scram.js';
import type { Env } from '../../base/env.js';
import { KIB } from '../../base/limits.js';
import { shown } from '../protocol/error-text.js';
import { RedisError } from '../protocol/reply.js';
import { DEFAULT_RULES, rulesOfUser } from './account.js';
import { DEFAULT_USER } from './login.js';
import { applyRule, decodeRules, encodeRules, RuleError } from './rules.js';

type EditEnv = Pick<Env, 'random' | 'hashes'>;

/** The limit on the rules of one call, and on the stored rules of one user. */
export const RULES_BYTES_MAX = 64 * KIB;
const PASSWORD_RULE = /^[<>#!]/;
/** Each password rule costs a password hash. */
const PASSWORD_RULES_MAX = 2 * PASSWORDS_MAX;

export const RULES_TOO_LARGE = new RedisError(
  `ERR A user can have ${PASSWORDS_MAX} passwords and ${RULES_BYTES_MAX / KIB} KiB of rules`,
);
const BAD_NAME = new RedisError(
  `ERR Usernames can't contain spaces or null characters. They have 1 to 64 letters, digits and characters of "_.@-", ` +
    'and do not begin with one of ".@-"',
);

/** Identifies a password in ACL GETUSER and ACL LIST. The verifier itself would help an eavesdropper to log in. */
export function fingerprintOf(env: Pick<Env, 'hashes'>, { storedKey }: Verifier): string {
  return Buffer.from(hashesOf(env).sha256(storedKey)).toString('hex');
}

/** Creates or changes a user. */
export async function setUser(
  env: EditEnv,
  catalog: Catalog,
  name: string,
  given: readonly string[],
): Promise<Catalog> {
  if (!isName(name)) throw BAD_NAME;
  if (given.filter((rule) => PASSWORD_RULE.test(rule)).length > PASSWORD_RULES_MAX) throw RULES_TOO_LARGE;
  const isNew = findUser(catalog, name) === undefined;
  const base = isNew ? await addUser(env, catalog, { name, roles: [], password: undefined }) : catalog;
  const user = findUser(base, name) as User;
  const rules = isNew ? decodeRules(name === DEFAULT_USER ? DEFAULT_RULES : 'off\n-@all') : rulesOfUser(user);
  let { passwords } = user;
  for (const rule of joinSelectors(given)) {
    try {
      if (PASSWORD_RULE.test(rule)) passwords = await applyPasswordRule(env, { ...user, passwords }, rule);
      else if (rule.toLowerCase() !== 'resetpass') applyRule(rules, rule);
    } catch (error) {
      if (!(error instanceof RuleError)) throw error;
      const modifier = shown(Buffer.from(rule, 'latin1'), 256);
      throw new RedisError(`ERR Error in ACL SETUSER modifier '${modifier}': ${error.message}`);
    }
    if (/^(nopass|resetpass|reset)$/i.test(rule)) passwords = [];
    if (/^([>#]|resetpass$)/i.test(rule)) rules.isNopass = false;
  }
  const redisRules = encodeRules(rules);
  if (passwords.length > PASSWORDS_MAX || redisRules.length > RULES_BYTES_MAX) throw RULES_TOO_LARGE;
  const change = `${isNew ? 'add' : 'change'} user ${name} with ACL SETUSER`;
  return {
    ...withUser(base, change, { ...user, passwords, redisRules }),
    revision: catalog.revision + 1,
  };
}

/** Removes those of the named users that exist. */
export function deleteUsers(catalog: Catalog, names: ReadonlySet<string>): Catalog {
  const present = catalog.users.map(({ name }) => name).filter((name) => names.has(name));
  if (present.length === 0) return catalog;
  const after = present.reduce((rest, name) => removeUser(rest, name), catalog);
  return { ...after, revision: catalog.revision + 1, change: `remove user ${present.join(', ')}` };
}

const findUser = ({ users }: Catalog, name: string): User | undefined => users.find((user) => user.name === name);

/** A selector may be spread over several arguments. */
function joinSelectors(given: readonly string[]): string[] {
  const rules: string[] = [];
  for (let i = 0; i < given.length; i++) {
    const first = given[i] as string;
    const end = first.startsWith('(') ? given.findIndex((one, at) => at >= i && one.endsWith(')')) : i;
    if (end < 0) {
      const start = shown(Buffer.from(first, 'latin1'), 256);
      throw new RedisError(`ERR Unmatched parenthesis in acl selector starting at '${start}'.`);
    }
    rules.push(given.slice(i, end + 1).join(' '));
    i = end;
  }
  return rules;
}

/** Returns the user's passwords after a rule that adds or removes one. @throws (rejects) RuleError */
async function applyPasswordRule(env: EditEnv, user: User, rule: string): Promise<Verifier[]> {
  const [hashes, text, isHash] = [hashesOf(env), rule.slice(1), /^[#!]/.test(rule)];
  if (isHash && !/^[0-9a-f]{64}$/.test(text)) {
    throw new RuleError(
      'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters',
    );
  }
  const digest = isHash ? Buffer.from(text, 'hex') : hashes.sha256(Buffer.from(text, 'latin1'));
  const { storedKey, serverKey } = await deriveKeys(hashes, digest, user);
  const others = user.passwords.filter((one) => !isSameKey(one.storedKey, storedKey));
  if (/^[>#]/.test(rule)) return [{ storedKey, serverKey }, ...others];
  const kept = others.filter((one) => !isHash || fingerprintOf(env, one) !== text);
  if (kept.length < user.passwords.length) return kept;
  throw new RuleError('The password you are trying to remove from the user does not exist');
}
