/** CLIENT: lists, names and controls the connected clients. */

import { helpSubcommand, integer, type Subcommands, subcommand, word } from '../arguments/arguments.js';
import type { Client, SessionCommand } from '../client.js';
import { shown, SYNTAX_ERROR } from '../protocol/error-text.js';
import { OK, RedisError, type Reply, VerbatimText } from '../protocol/reply.js';
import { caching, refuseLateTracking, tracking, trackingInfo } from './client-tracking.js';
import { sessionCommand } from './session-command.js';

type Handler = (client: Client, args: readonly Buffer[]) => Reply;

const NAME_BYTES_MAX = 1024;

/** @throws RedisError unless it is printable and without spaces */
export function clientNameOf(name: Buffer): string {
  return plainName(name, 'ERR Client names cannot contain spaces, newlines or special characters.');
}

function plainName(name: Buffer, error: string): string {
  if (name.length > NAME_BYTES_MAX) throw new RedisError(error);
  for (const byte of name) if (byte < 0x21 || byte > 0x7e) throw new RedisError(error);
  return name.toString('latin1');
}

/** A line of CLIENT LIST: all fields of Redis 7.4, those of its buffers as 0. */
export function describeClient(client: Client, command = client.lastCommand): string {
  const { server, transaction, subscriptions } = client;
  const nowMs = server.clock.nowMs();
  const seconds = (ms: number): number => Math.max(0, Math.floor((nowMs - ms) / 1000));
  const fields: [string, string | number][] = [
    ['id', client.id],
    ['addr', client.remoteAddress],
    ['laddr', client.localAddress],
    ['fd', client.id],
    ['name', client.name],
    ['age', seconds(client.connectedMs)],
    ['idle', seconds(client.lastActiveMs)],
    ['flags', flagsOf(client)],
    ['db', client.db],
    ['sub', subscriptions?.channel.size ?? 0],
    ['psub', subscriptions?.pattern.size ?? 0],
    ['ssub', subscriptions?.shard.size ?? 0],
    ['multi', transaction.isOpen ? transaction.queued.length : -1],
    ['watch', transaction.watched.size],
    ['qbuf', client.inputBytes],
    ['qbuf-free', 0],
    ['argv-mem', 0],
    ['multi-mem', transaction.queuedBytes],
    ['rbs', 0],
    ['rbp', 0],
    ['obl', 0],
    ['oll', 0],
    ['omem', client.outputBytes],
    ['tot-mem', client.inputBytes + client.outputBytes + transaction.queuedBytes],
    ['events', 'r'],
    ['cmd', command],
    ['user', client.login.user],
    ['redir', client.tracker?.redirect ?? -1],
    ['resp', client.protocol],
    ['lib-name', client.clientLib],
    ['lib-ver', client.clientLibVersion],
  ];
  return fields.map(([name, value]) => `${name}=${value}`).join(' ');
}

function flagsOf(client: Client): string {
  let flags = '';
  if (client.server.monitors.has(client)) flags += 'O';
  if (client.subscriptions !== undefined) flags += 'P';
  if (client.transaction.isOpen) flags += 'x';
  if (client.isBlocked) flags += 'b';
  if (client.tracker !== undefined) flags += 't';
  if (client.tracker?.isRedirectBroken === true) flags += 'R';
  if (client.tracker?.mode === 'bcast') flags += 'B';
  if (client.isNoEvict) flags += 'e';
  if (client.isNoTouch) flags += 'T';
  return flags === '' ? 'N' : flags;
}

function list(client: Client, args: readonly Buffer[]): Reply {
  let listed = [...client.server.clients.values()];
  const filter = word(args[2]);
  if (args.length === 4 && filter === 'TYPE') {
    listed = listed.filter(typeFilter(args[3] as Buffer));
  } else if (args.length >= 4 && filter === 'ID') {
    const error = new RedisError('ERR Invalid client ID');
    const ids = new Set(args.slice(3).map((arg) => integer(arg, error)));
    listed = listed.filter(({ id }) => ids.has(id));
  } else if (args.length > 2) {
    return SYNTAX_ERROR;
  }
  return new VerbatimText(listed.map((one) => `${describeClient(one)}\n`).join(''));
}

/** Parses a TYPE filter. @throws RedisError unless it is a client type of Redis */
function typeFilter(type: Buffer): Filter {
  const name = word(type);
  if (name === 'NORMAL') return (one) => one.subscriptions === undefined;
  if (name === 'PUBSUB') return (one) => one.subscriptions !== undefined;
  if (['MASTER', 'REPLICA', 'SLAVE'].includes(name)) return () => false;
  throw new RedisError(`ERR Unknown client type '${shown(type, 64)}'`);
}

type Filter = (one: Client) => boolean;

/** Both forms: `KILL addr:port`, and filters that all have to match. */
function kill(client: Client, args: readonly Buffer[]): Reply {
  const all = [...client.server.clients.values()];
  if (args.length === 3) {
    const address = (args[2] as Buffer).toString('latin1');
    const found = all.filter((one) => one.remoteAddress === address);
    if (found.length === 0) return new RedisError('ERR No such client');
    for (const one of found) one.kill();
    return OK;
  }
  if (args.length % 2 === 1) return SYNTAX_ERROR;
  const filters: Filter[] = [];
  let skipsMe = true;
  for (let i = 2; i < args.length; i += 2) {
    if (word(args[i]) === 'SKIPME') {
      const answer = word(args[i + 1]);
      if (answer !== 'YES' && answer !== 'NO') return SYNTAX_ERROR;
      skipsMe = answer === 'YES';
    } else {
      filters.push(filterOf(client, word(args[i]), args[i + 1] as Buffer));
    }
  }
  const found = all.filter((one) => !(skipsMe && one === client) && filters.every((filter) => filter(one)));
  for (const one of found) one.kill();
  return found.length;
}

function filterOf({ server }: Client, name: string, value: Buffer): Filter {
  const text = value.toString('latin1');
  switch (name) {
    case 'ID': {
      const error = new RedisError('ERR client-id should be greater than 0');
      const id = integer(value, error);
      if (id < 1) throw error;
      return (one) => one.id === id;
    }
    case 'MAXAGE': {
      const seconds = integer(value, new RedisError('ERR maxage is not an integer or out of range'));
      if (seconds < 1) throw new RedisError('ERR maxage should be greater than 0');
      return (one) => one.server.clock.nowMs() - one.connectedMs >= 1000 * seconds;
    }
    case 'ADDR':
      return (one) => one.remoteAddress === text;
    case 'LADDR':
      return (one) => one.localAddress === text;
    case 'TYPE':
      return typeFilter(value);
    case 'USER':
      if (server.acl.accountOf(text) === undefined) throw new RedisError(`ERR No such user '${text}'`);
      return (one) => one.login.user === text;
    default:
      throw SYNTAX_ERROR;
  }
}

function reply(client: Client, args: readonly Buffer[]): Reply {
  switch (word(args[2])) {
    case 'ON':
      client.replyMode = 'on';
      return OK;
    case 'OFF':
      client.replyMode = 'off';
      return OK;
    case 'SKIP':
      if (client.replyMode !== 'off') client.replyMode = 'skip-next';
      return OK;
    default:
      return SYNTAX_ERROR;
  }
}

function pause(client: Client, args: readonly Buffer[]): Reply {
  const mode = args.length === 3 ? 'ALL' : word(args[3]);
  if (args.length > 4 || (mode !== 'ALL' && mode !== 'WRITE')) return SYNTAX_ERROR;
  const ms = integer(args[2], new RedisError('ERR timeout is not an integer or out of range'));
  if (ms < 0) return new RedisError('ERR timeout is negative');
  client.server.pause.begin(mode === 'ALL' ? 'all' : 'write', ms);
  return OK;
}

const UNBLOCKED = new RedisError('UNBLOCKED client unblocked via CLIENT UNBLOCK');

function unblock({ server }: Client, args: readonly Buffer[]): Reply {
  if (args.length > 4) return SYNTAX_ERROR;
  const reason = args.length === 3 ? 'TIMEOUT' : word(args[3]);
  if (reason !== 'TIMEOUT' && reason !== 'ERROR') {
    return new RedisError('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  }
  const target = server.clients.get(integer(args[2]));
  if (target === undefined) return 0;
  return server.blocked.unblock(target, reason === 'ERROR' ? UNBLOCKED : undefined) ? 1 : 0;
}

function onOrOff(arg: Buffer | undefined): boolean {
  const answer = word(arg);
  if (answer !== 'ON' && answer !== 'OFF') throw SYNTAX_ERROR;
  return answer === 'ON';
}

function setInfo(client: Client, args: readonly Buffer[]): Reply {
  const name = word(args[2]);
  const value = args[3] as Buffer;
  const attribute = name.toLowerCase();
  if (name !== 'LIB-NAME' && name !== 'LIB-VER') {
    return new RedisError(`ERR Unrecognized option '${attribute}'`);
  }
  const error = `ERR ${attribute} cannot contain spaces, newlines or special characters.`;
  if (name === 'LIB-NAME') client.clientLib = plainName(value, error);
  else client.clientLibVersion = plainName(value, error);
  return OK;
}

const SUBCOMMANDS: Subcommands<Handler> = {
  ID: [2, (client) => client.id],
  GETNAME: [2, (client) => (client.name === '' ? null : client.name)],
  SETNAME: [
    3,
    (client, args) => {
      client.name = clientNameOf(args[2] as Buffer);
      return OK;
    },
  ],
  SETINFO: [4, setInfo],
  INFO: [2, (client) => new VerbatimText(`${describeClient(client)}\n`)],
  LIST: [-2, list],
  KILL: [-3, kill],
  REPLY: [3, reply],
  'NO-EVICT': [
    3,
    (client, args) => {
      client.isNoEvict = onOrOff(args[2]);
      return OK;
    },
  ],
  'NO-TOUCH': [
    3,
    (client, args) => {
      client.isNoTouch = onOrOff(args[2]);
      return OK;
    },
  ],
  PAUSE: [-3, pause],
  UNPAUSE: [
    2,
    (client) => {
      client.server.pause.end();
      return OK;
    },
  ],
  UNBLOCK: [-3, unblock],
  GETREDIR: [2, (client) => client.tracker?.redirect ?? -1],
  CACHING: [3, caching],
  TRACKING: [-3, tracking],
  TRACKINGINFO: [2, trackingInfo],
  HELP: helpSubcommand('CLIENT', [
    'CACHING (YES|NO) -- Track the keys of the next command in OPTIN mode, or not in OPTOUT mode.',
    'GETNAME -- Return the name of the current connection.',
    'GETREDIR -- Return the ID of the client that gets the invalidations.',
    'ID -- Return the ID of the current connection.',
    'INFO -- Return information about the current client connection.',
    'KILL <ip:port> -- Kill connection made from <ip:port>.',
    'KILL <option> <value> [<option> <value> [...]] -- Kill connections: ADDR, LADDR, ID, TYPE, USER, MAXAGE, SKIPME.',
    'LIST [TYPE <type> | ID <id> ...] -- Return information about client connections.',
    'NO-EVICT (ON|OFF) -- Accepted; clients are never evicted.',
    'NO-TOUCH (ON|OFF) -- Accepted; reads leave no traces.',
    'PAUSE <timeout> [WRITE|ALL] -- Hold the commands of all clients, or those that write, for <timeout> milliseconds.',
    'REPLY (ON|OFF|SKIP) -- Control the replies sent to the current connection.',
    'SETINFO (LIB-NAME|LIB-VER) <value> -- Say which library the client uses.',
    'SETNAME <name> -- Assign the name <name> to the current connection.',
    'TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN|OPTOUT] [NOLOOP] -- Control client-side caching.',
    'TRACKINGINFO -- Return the tracking options of the current connection.',
    'UNBLOCK <clientid> [TIMEOUT|ERROR] -- End the wait of a client in a blocking command.',
    'UNPAUSE -- End a pause before its time.',
  ]),
};

export const CLIENT_COMMANDS: readonly SessionCommand[] = [
  {
    ...sessionCommand('client', -2, ['noscript', 'loading', 'stale'], (client, args) => {
      client.handshake.hasSentClient = true;
      return subcommand('client', SUBCOMMANDS, args)(client, args);
    }),
    subcommands: SUBCOMMANDS,
    refuse: refuseLateTracking,
  },
];
