/** HELLO, AUTH, PING and what else concerns one connection; CLIENT is in client.ts. */

import { DEFAULT_USER } from '../acl/login.js';
import { integer, word } from '../arguments/arguments.js';
import { int32Arg, isDatabase, NO_SUCH_DATABASE } from '../arguments/database-argument.js';
import type { Client, CommandCaller, SessionCommand } from '../client.js';
import { GATEWAY_DOWN, shown, SYNTAX_ERROR, wrongArity, WRONGPASS } from '../protocol/error-text.js';
import { OK, PONG, RedisError, type Reply, ReplyMap, SimpleString } from '../protocol/reply.js';
import { DATABASES } from '../rows/row-keys.js';
import { userNameOf } from './acl.js';
import { clientNameOf } from './client.js';
import { reportedMaster } from './sentinel.js';
import { scriptableCommand, sessionCommand } from './session-command.js';

/** The Redis version that the server reports. Clients use it to decide which features they may use. */
export const REDIS_VERSION = '7.4.7';

const NO_PASSWORD = new RedisError(
  'ERR AUTH <password> called without any password configured for the default user. ' +
    'Are you sure your configuration is correct?',
);
const HELLO_NOAUTH = new RedisError(
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> ' +
    'option can be used to authenticate the client and select the RESP protocol version at the same time',
);

function auth(client: Client, args: readonly Buffer[]): Reply | Promise<Reply> {
  if (args.length > 3) return SYNTAX_ERROR;
  const { acl } = client.server;
  if (args.length === 2 && acl.isOpen) return NO_PASSWORD;
  const user = args.length === 2 ? DEFAULT_USER : userNameOf(args[1]);
  return afterLogin(acl.logIn(client, user, args.at(-1) as Buffer), () => OK);
}

/** Returns the reply of `onSuccess` if the login succeeds, and WRONGPASS otherwise. */
function afterLogin(login: boolean | Promise<boolean>, onSuccess: () => Reply): Reply | Promise<Reply> {
  const reply = (isRight: boolean): Reply => (isRight ? onSuccess() : WRONGPASS);
  return login instanceof Promise ? login.then(reply) : reply(login);
}

function hello(client: Client, args: readonly Buffer[]): Reply | Promise<Reply> {
  let protocol = client.protocol;
  if (args.length > 1) {
    const error = new RedisError('ERR Protocol version is not an integer or out of range');
    const asked = integer(args[1], error);
    if (asked !== 2 && asked !== 3) return new RedisError('NOPROTO unsupported protocol version');
    protocol = asked;
  }
  let name: string | undefined;
  let logInAt: number | undefined;
  for (let i = 2; i < args.length; i++) {
    const option = word(args[i]);
    const left = args.length - 1 - i;
    if (option === 'AUTH' && left >= 2) {
      logInAt = i + 1;
      i += 2;
    } else if (option === 'SETNAME' && left >= 1) {
      name = clientNameOf(args[i + 1] as Buffer);
      i++;
    } else {
      return new RedisError(`ERR Syntax error in HELLO option '${shown(args[i], 64)}'`);
    }
  }
  // The client changes only after all options are known to be valid.
  const isLoggedIn =
    logInAt === undefined || client.server.acl.logIn(client, userNameOf(args[logInAt]), args[logInAt + 1] as Buffer);
  return afterLogin(isLoggedIn, () => greet(client, protocol, name));
}

function greet(client: Client, protocol: Client['protocol'], name: string | undefined): Reply {
  if (!client.isAuthenticated) return HELLO_NOAUTH;
  if (name !== undefined) client.name = name;
  client.protocol = protocol;
  return new ReplyMap([
    ['server', 'redis'],
    ['version', REDIS_VERSION],
    ['proto', protocol],
    ['id', client.id],
    ['mode', client.handshake.mode],
    ['role', reportedMaster(client) === undefined ? 'master' : 'replica'],
    ['modules', []],
  ]);
}

/**
 * A Redis server may be configured with more than 16 databases. An index beyond this bound is assumed to fail on any
 * Redis server too, so it only gets an error and does not mark the client as astray.
 */
const DATABASES_MAX = 65_536;

function isOtherDatabase(index: number): boolean {
  return index >= DATABASES && index < DATABASES_MAX;
}

/**
 * Some libraries ignore a failed SELECT, and their next command may be FLUSHDB. Closing the connection would not help,
 * because they reconnect and continue. So the client's data commands are refused until it selects a database that
 * exists.
 */
function select(client: Client, args: readonly Buffer[]): Reply {
  const index = int32Arg(args, 1);
  if (isOtherDatabase(index)) client.isAstray = true;
  if (!isDatabase(index)) return NO_SUCH_DATABASE;
  client.db = index;
  client.isAstray = false;
  return OK;
}

function refuseSelect(client: Client, args: readonly Buffer[]): RedisError | undefined {
  const text = (args[1] as Buffer).toString('latin1', 0, 32);
  if (!/^[1-9]\d*$/.test(text) || !isOtherDatabase(Number(text))) return undefined;
  client.isAstray = true;
  return NO_SUCH_DATABASE;
}

function ping(client: CommandCaller, args: readonly Buffer[]): Reply {
  if (args.length > 2) return wrongArity('ping');
  if (client.isOnlyListening) return ['pong', args[1] ?? ''];
  return args[1] ?? PONG;
}

function quit(client: Client): Reply {
  client.closeAfterReplies();
  return OK;
}

const RESET_REPLY = new SimpleString('RESET');

function reset(client: Client): Reply {
  client.reset();
  return RESET_REPLY;
}

/** The flags of the commands that a client may send at any time, even before it has logged in. */
const ANY_TIME = ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'] as const;

export const CONNECTION_COMMANDS: readonly SessionCommand[] = [
  sessionCommand('auth', -2, [...ANY_TIME, 'skip_slowlog'], auth),
  sessionCommand('hello', -1, [...ANY_TIME, 'skip_slowlog'], hello),
  {
    ...scriptableCommand('ping', -1, ['fast'], ping),
    // Load balancers and probes judge a server by PING.
    run: (client, args) => (client.server.group?.isDown === true ? GATEWAY_DOWN : ping(client, args)),
  },
  scriptableCommand('echo', 2, ['loading', 'stale', 'fast'], (_client, args) => args[1] as Buffer),
  { ...sessionCommand('select', 2, ['loading', 'stale', 'fast'], select), refuse: refuseSelect },
  sessionCommand('quit', -1, ANY_TIME, quit),
  sessionCommand('reset', 1, ANY_TIME, reset),
];
