/** ACL: manages and describes the users. The checks themselves are in src/redis/acl. */

import { randomBytes } from '../../base/auth/scram.js';
import type { Account } from '../acl/account.js';
import { CATEGORIES } from '../acl/categories.js';
import { DEFAULT_USER } from '../acl/login.js';
import { channelRulesOf, flagsOf, keyRulesOf, rulesOf, type Selector } from '../acl/rules.js';
import { deleteUsers, fingerprintOf, RULES_BYTES_MAX, RULES_TOO_LARGE, setUser } from '../acl/set-user.js';
import { helpSubcommand, integer, subcommandFault, type Subcommands, word } from '../arguments/arguments.js';
import type { Client, Server, SessionCommand } from '../client.js';
import { shown, tooManyArguments, wrongArity } from '../protocol/error-text.js';
import { OK, RedisError, type Reply, ReplyMap, ReplySet } from '../protocol/reply.js';
import { containerCommand } from './session-command.js';

type Handler = (client: Client, args: readonly Buffer[]) => Reply | Promise<Reply>;

const LOG_SHOWN = 10;
const PASSWORD_BITS = 256;
const PASSWORD_BITS_MAX = 4096;
const NO_FILE = new RedisError(
  'ERR This Redis instance is not configured to use an ACL file. Users are stored with the data, and every change takes effect at once',
);

/** Returns a user name. The result is cut, but stays longer than any valid name. */
export const userNameOf = (arg: Buffer | undefined): string => arg?.toString('latin1', 0, 128) ?? '';

const joined = (rules: readonly string[]): Buffer => Buffer.from(rules.join(' '), 'latin1');

const setuser: Handler = (client, args) => {
  const { acl } = client.server;
  if (args.reduce((sum, { length }) => sum + length + 1, 0) > RULES_BYTES_MAX) return RULES_TOO_LARGE;
  const name = userNameOf(args[2]);
  const rules = args.slice(3).map((rule) => rule.toString('latin1'));
  return acl.change(client, 'acl|setuser', (catalog) => setUser(acl.env, catalog, name, rules)).then(() => OK);
};

const deluser: Handler = (client, args) => {
  const names = new Set(args.slice(2).map(userNameOf));
  if (names.has(DEFAULT_USER)) return new RedisError("ERR The 'default' user cannot be removed");
  let count = 0;
  const changing = client.server.acl.change(client, 'acl|deluser', (catalog) => {
    const after = deleteUsers(catalog, names);
    count = catalog.users.length - after.users.length;
    return after;
  });
  return changing.then(() => count);
};

const shownFlagsOf = ({ acl }: Server, account: Account): string[] =>
  flagsOf({ ...account.rules, isOn: acl.isOn(account), isNopass: acl.isPasswordless(account) });

const fingerprintsOf = ({ acl }: Server, { user }: Account): string[] =>
  user?.passwords.map((verifier) => fingerprintOf(acl.env, verifier)) ?? [];

const fieldsOf = (selector: Selector): [string, Reply][] => [
  ['commands', joined(selector.commands)],
  ['keys', joined(keyRulesOf(selector))],
  ['channels', joined(channelRulesOf(selector))],
];

const getuser: Handler = ({ server }, args) => {
  const account = server.acl.accountOf(userNameOf(args[2]));
  if (account === undefined) return null;
  return new ReplyMap([
    ['flags', new ReplySet(shownFlagsOf(server, account))],
    ['passwords', fingerprintsOf(server, account)],
    ...fieldsOf(account.root),
    ['selectors', account.rules.selectors.map((selector) => new ReplyMap(fieldsOf(selector)))],
  ]);
};

const list: Handler = ({ server }) =>
  server.acl.names().map((name) => {
    const account = server.acl.accountOf(name) as Account;
    return joined([
      `user ${name}`,
      ...shownFlagsOf(server, account),
      ...fingerprintsOf(server, account).map((fingerprint) => `#${fingerprint}`),
      ...rulesOf(account.root),
      ...account.rules.selectors.map((selector) => `(${rulesOf(selector).join(' ')})`),
    ]);
  });

const cat: Handler = (_client, args) => {
  if (args.length > 3) return tooManyArguments('ACL', args);
  if (args.length === 2) return [...CATEGORIES.keys()];
  const ids = CATEGORIES.get(word(args[2]).toLowerCase());
  return ids ?? new RedisError(`ERR Unknown category '${shown(args[2], 128)}'`);
};

const log: Handler = ({ server }, args) => {
  if (args.length > 3) return tooManyArguments('ACL', args);
  if (word(args[2]) !== 'RESET') {
    return server.acl.log.newest(args.length === 2 ? LOG_SHOWN : integer(args[2]), server.clock.nowMs());
  }
  server.acl.log.reset();
  return OK;
};

const dryrun: Handler = ({ server }, args) => {
  const account = server.acl.accountOf(userNameOf(args[2]));
  if (account === undefined) return new RedisError(`ERR User '${shown(args[2], 128)}' not found`);
  const call = args.slice(3);
  const entry = server.table.find(call[0] as Buffer);
  const fault = subcommandFault(entry?.command.subcommands, call);
  if (entry === undefined || fault === 'unknown') {
    return new RedisError(`ERR Command '${shown(call[0], 128)}' not found`);
  }
  if (fault === 'arity') return wrongArity(`${entry.name}|${word(call[1]).toLowerCase()}`);
  if (call.length < entry.argsMin || call.length > entry.argsMax) return wrongArity(entry.name);
  return account.rights.denialOf(entry.command, call)?.explanation ?? OK;
};

const genpass: Handler = ({ server }, args) => {
  if (args.length > 3) return tooManyArguments('ACL', args);
  const bits = args.length === 2 ? PASSWORD_BITS : integer(args[2]);
  if (bits < 1 || bits > PASSWORD_BITS_MAX) {
    return new RedisError(
      `ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to ${PASSWORD_BITS_MAX}`,
    );
  }
  const bytes = randomBytes(server.random, 4 * Math.ceil(bits / 32));
  return Buffer.from(bytes)
    .toString('hex')
    .slice(0, Math.ceil(bits / 4));
};

const SUBCOMMANDS: Subcommands<Handler> = {
  SETUSER: [-3, setuser],
  DELUSER: [-3, deluser],
  GETUSER: [3, getuser],
  LIST: [2, list],
  USERS: [2, ({ server }) => server.acl.names()],
  WHOAMI: [2, ({ login }) => login.user],
  CAT: [-2, cat],
  LOG: [-2, log],
  DRYRUN: [-4, dryrun],
  GENPASS: [-2, genpass],
  // Every change is durable before its reply.
  SAVE: [2, () => OK],
  LOAD: [2, () => NO_FILE],
  HELP: helpSubcommand('ACL', [
    'CAT [<category>] -- List the categories, or the commands of one.',
    'DELUSER <username> [<username> ...] -- Delete users, and close their connections.',
    'DRYRUN <username> <command> [<arg> ...] -- Tell whether a user may run a command.',
    'GENPASS [<bits>] -- Generate a password, by default of 256 bits.',
    'GETUSER <username> -- Describe a user.',
    'LIST -- Describe all users as rules.',
    'LOAD -- Fail, because there is no ACL file.',
    'LOG [<count> | RESET] -- Show or clear the recent denials and failed logins.',
    'SAVE -- Do nothing, because every change is already stored.',
    'SETUSER <username> [<rule> ...] -- Create or change a user.',
    'USERS -- List the names of the users.',
    'WHOAMI -- Return the user of this connection.',
  ]),
};

export const ACL_COMMAND: SessionCommand = containerCommand('acl', ['admin', 'noscript'], SUBCOMMANDS);
