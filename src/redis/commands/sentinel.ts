/**
 * SENTINEL: the queries with which clients find a gateway. The primary appears as the master, every other gateway as
 * its replica, and all gateways as Sentinels. A gateway that takes no part in an election, such as one on a workdir,
 * names itself. See docs/guides/redis-sentinel.md.
 */

import { helpSubcommand, type Subcommands } from '../arguments/arguments.js';
import type { Client, CommandCaller, SessionCommand } from '../client.js';
import type { KnownGateway } from '../group/roster.js';
import { hostAndPort } from '../group/sentinel.js';
import { GATEWAY_DOWN } from '../protocol/error-text.js';
import { NIL_ARRAY, OK, RedisError, type Reply, ReplyMap, SimpleString } from '../protocol/reply.js';
import { containerCommand } from './session-command.js';

type Handler = (client: Client, args: readonly Buffer[]) => Reply | Promise<Reply>;
type Fields = readonly (readonly [name: string, value: string | number])[];

/** The gateways as this one sees them. */
interface Gateways {
  readonly name: string;
  readonly own: string;
  readonly primary: string;
  readonly epoch: number;
  readonly gateways: readonly KnownGateway[];
}

const NO_SUCH_MASTER = new RedisError('ERR No such master with that name');
const NO_REPLICA = new RedisError('NOGOODSLAVE No suitable replica to promote');
const NO_ADDRESS = new RedisError(
  'ERR this gateway has no address to name: connect over TCP, or start it with --announce-addr',
);
const DOWN_AFTER_MS = 2000;

/**
 * Returns the address of the primary if this gateway reports itself to the caller as its replica, and otherwise
 * undefined.
 */
export function reportedMaster({ server, handshake }: CommandCaller): string | undefined {
  return handshake?.hasAskedForMasters === true ? undefined : server.group?.sentinel?.master;
}

/**
 * Starts the election if necessary, and waits for its result. `isWhole` also waits for the complete list of gateways.
 */
async function settledGatewaysOf(client: Client, isWhole: boolean): Promise<Gateways> {
  await client.server.group?.settleSentinel(isWhole);
  return gatewaysOf(client);
}

/** @throws RedisError if this gateway cannot name one that serves */
function gatewaysOf({ server, localAddress }: Client): Gateways {
  const sentinel = server.group?.sentinel;
  if (server.group?.isDown === true) throw GATEWAY_DOWN;
  const own = sentinel?.address ?? server.config.announcedAddress ?? localAddress;
  if (!/:\d+$/.test(own)) throw NO_ADDRESS;
  const { primary = own, epoch = 0 } = sentinel?.election ?? {};
  const gateways = [...(sentinel?.roster.gateways.values() ?? [])];
  if (gateways.every(({ address }) => address !== own)) {
    gateways.push({ address: own, runId: server.runId, isDown: false });
  }
  return { name: server.config.sentinelName, own, primary, epoch, gateways };
}

function isOurName({ server }: Client, args: readonly Buffer[]): boolean {
  return Buffer.from(server.config.sentinelName).equals(args[2] as Buffer);
}

/** Defines a subcommand whose argument is the name of the master. */
function named(
  isWhole: boolean,
  answer: (gateways: Gateways, client: Client) => Reply | Promise<Reply>,
  otherwise: Reply = NO_SUCH_MASTER,
): Handler {
  return (client, args) =>
    isOurName(client, args)
      ? settledGatewaysOf(client, isWhole).then((gateways) => answer(gateways, client))
      : otherwise;
}

/** Sentinel sends every field as a string, also in RESP3. */
function instance(name: string, role: string, gateway: KnownGateway, more: Fields): Reply {
  const [ip, port] = hostAndPort(gateway.address);
  const fields: Fields = [
    ['name', name],
    ['ip', ip],
    ['port', port],
    ['runid', gateway.runId],
    ['flags', gateway.isDown ? `s_down,${role},disconnected` : role],
    ['link-pending-commands', 0],
    ['link-refcount', 1],
    ['last-ping-sent', 0],
    ['last-ok-ping-reply', 0],
    ['last-ping-reply', 0],
    ['down-after-milliseconds', DOWN_AFTER_MS],
    ...more,
  ];
  return new ReplyMap(fields.map(([field, value]) => [field, String(value)]));
}

function master({ name, primary, epoch, gateways }: Gateways): Reply {
  const runId = gateways.find(({ address }) => address === primary)?.runId ?? '';
  return instance(name, 'master', { address: primary, runId, isDown: false }, [
    ['info-refresh', 0],
    ['role-reported', 'master'],
    ['role-reported-time', 0],
    ['config-epoch', epoch],
    ['num-slaves', gateways.filter(({ address }) => address !== primary).length],
    ['num-other-sentinels', gateways.length - 1],
    ['quorum', 1],
    ['failover-timeout', DOWN_AFTER_MS],
    ['parallel-syncs', 1],
  ]);
}

/**
 * Redis Sentinel has no CONFIG, so a client that has sent it is only probing a data server. That must not start an
 * election.
 */
async function masters(client: Client): Promise<Reply> {
  const { handshake } = client;
  handshake.hasAskedForMasters = true;
  return [master(handshake.hasSentConfig ? gatewaysOf(client) : await settledGatewaysOf(client, false))];
}

function replicas({ primary, gateways }: Gateways): Reply {
  const [host, port] = hostAndPort(primary);
  const more: Fields = [
    ['info-refresh', 0],
    ['role-reported', 'slave'],
    ['role-reported-time', 0],
    ['master-link-down-time', 0],
    ['master-link-status', 'ok'],
    ['master-host', host],
    ['master-port', port],
    ['slave-priority', 100],
    ['slave-repl-offset', 0],
    ['replica-announced', 1],
  ];
  return gateways
    .filter(({ address }) => address !== primary)
    .map((gateway) => instance(gateway.address, 'slave', gateway, more));
}

function sentinels({ own, gateways }: Gateways): Reply {
  const more: Fields = [
    ['last-hello-message', 0],
    ['voted-leader', '?'],
    ['voted-leader-epoch', 0],
  ];
  return gateways
    .filter(({ address }) => address !== own)
    .map((gateway) => instance(gateway.runId, 'sentinel', gateway, more));
}

/**
 * The gateway that gets the command becomes the primary. If it is the primary already, it hands over to another one.
 */
async function failover({ own, primary, gateways }: Gateways, { server }: Client): Promise<Reply> {
  const other = gateways.find(({ address, isDown }) => address !== primary && !isDown);
  const next = own === primary ? other?.address : own;
  if (next === undefined) return NO_REPLICA;
  await server.group?.sentinel?.election.appoint(next);
  return OK;
}

function checkQuorum({ gateways }: Gateways): Reply {
  const usable = gateways.filter(({ isDown }) => !isDown).length;
  return new SimpleString(`OK ${usable} usable Sentinels. Quorum and failover authorization can be reached`);
}

const SUBCOMMANDS: Subcommands<Handler> = {
  'GET-MASTER-ADDR-BY-NAME': [3, named(false, ({ primary }) => hostAndPort(primary), NIL_ARRAY)],
  MASTER: [3, named(false, master)],
  MASTERS: [2, masters],
  REPLICAS: [3, named(true, replicas)],
  SLAVES: [3, named(true, replicas)],
  SENTINELS: [3, named(true, sentinels)],
  CKQUORUM: [3, named(true, checkQuorum)],
  FAILOVER: [3, named(true, failover)],
  MYID: [2, ({ server }) => server.runId],
  HELP: helpSubcommand('SENTINEL', [
    'CKQUORUM <master-name> -- Count the gateways that are up.',
    'FAILOVER <master-name> -- Make this gateway the master, or another one if it is the master.',
    'GET-MASTER-ADDR-BY-NAME <master-name> -- Return the host and port of the master.',
    'MASTER <master-name> -- Show the state of the master.',
    'MASTERS -- Show the state of the master, as a list.',
    'MYID -- Return the run id of this gateway.',
    'REPLICAS <master-name> -- List the gateways other than the master.',
    'SENTINELS <master-name> -- List the gateways other than this one.',
  ]),
};

export const SENTINEL_COMMANDS: readonly SessionCommand[] = [
  containerCommand('sentinel', ['admin', 'noscript', 'loading', 'stale'], SUBCOMMANDS),
];
