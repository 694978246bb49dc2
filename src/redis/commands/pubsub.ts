/** The SUBSCRIBE family, PUBSUB and MONITOR. PUBLISH is a data command, see publish.ts. */

import { helpSubcommand, type Subcommands, subcommand } from '../arguments/arguments.js';
import type { CommandCaller, Client, SessionCommand } from '../client.js';
import { shown, tooManyArguments } from '../protocol/error-text.js';
import { MatchBudget, withinMatchTime } from '../protocol/glob-pattern.js';
import { OK, Pushes, type Reply } from '../protocol/reply.js';
import type { TopicKind } from '../push/channels.js';
import { ALL_ARGUMENTS, NO_KEYS } from './command-specs.js';
import { scriptableCommand, sessionCommand } from './session-command.js';

type Query = (asker: CommandCaller, args: readonly Buffer[]) => Reply;
type Handler = (client: Client, args: readonly Buffer[]) => Reply;

/** Returns the client's subscription count for a reply. Shard channels are counted separately. */
function countOf({ subscriptions }: Client, kind: TopicKind): number {
  if (subscriptions === undefined) return 0;
  const { channel, pattern, shard } = subscriptions;
  return kind === 'shard' ? shard.size : channel.size + pattern.size;
}

function subscribe(command: string, kind: TopicKind): Handler {
  return (client, args) => {
    const { channels } = client.server.broker;
    const names = args.slice(1);
    channels.checkRoom(client, names);
    const confirm = (name: Buffer): Reply => {
      channels.subscribe(client, kind, name);
      return [command, name, countOf(client, kind)];
    };
    return new Pushes(names.map(confirm));
  };
}

function unsubscribe(command: string, kind: TopicKind): Handler {
  return (client, args) => {
    const names =
      args.length > 1
        ? args.slice(1)
        : Array.from(client.subscriptions?.[kind] ?? [], (name) => Buffer.from(name, 'latin1'));
    if (names.length === 0) return new Pushes([[command, null, countOf(client, kind)]]);
    const confirm = (name: Buffer): Reply => {
      client.server.broker.channels.unsubscribe(client, kind, name);
      return [command, name, countOf(client, kind)];
    };
    return new Pushes(names.map(confirm));
  };
}

/** The two commands of one kind of subscription. */
function pairOf(prefix: string, kind: TopicKind): SessionCommand[] {
  const flags = ['pubsub', 'noscript', 'loading', 'stale'] as const;
  const [on, off] = [`${prefix}subscribe`, `${prefix}unsubscribe`];
  return [
    sessionCommand(on, -2, flags, subscribe(on, kind)),
    sessionCommand(off, -1, flags, unsubscribe(off, kind)),
  ].map((command) => ({ ...command, keys: kind === 'shard' ? ALL_ARGUMENTS : NO_KEYS }));
}

function listChannels(kind: TopicKind): Query {
  return ({ server }, args) => {
    if (args.length > 3) return tooManyArguments('PUBSUB', args);
    const pattern = args[2];
    const names = Array.from(server.broker.channels.topics(kind).values(), ({ name }) => name);
    const budget = new MatchBudget();
    budget.divideAmong(names.length);
    if (pattern === undefined) return names;
    return withinMatchTime(server, () => names.filter((name) => budget.matches(pattern, name)));
  };
}

function countSubscribers(isShard: boolean): Query {
  return ({ server }, args) =>
    args.slice(2).flatMap((channel) => [channel, server.broker.countHere({ channel, isShard })]);
}

const SUBCOMMANDS: Subcommands<Query> = {
  CHANNELS: [-2, listChannels('channel')],
  NUMPAT: [2, ({ server }) => server.broker.channels.topics('pattern').size],
  NUMSUB: [-2, countSubscribers(false)],
  SHARDCHANNELS: [-2, listChannels('shard')],
  SHARDNUMSUB: [-2, countSubscribers(true)],
  HELP: helpSubcommand('PUBSUB', [
    'CHANNELS [<pattern>] -- List the channels that have subscribers.',
    'NUMPAT -- Count the patterns that have subscribers.',
    'NUMSUB [<channel> ...] -- Count the subscribers of each channel, without patterns.',
    'SHARDCHANNELS [<pattern>] -- List the shard channels that have subscribers.',
    'SHARDNUMSUB [<shardchannel> ...] -- Count the subscribers of each shard channel.',
  ]),
};

const queryHere: Query = (asker, args) => subcommand('pubsub', SUBCOMMANDS, args)(asker, args);

/**
 * Counts subscribers on all gateways, because programs use the count to wait for one answer per subscriber. A script
 * cannot wait for other gateways, so it gets the local count.
 */
function queryEverywhere(client: Client, args: readonly Buffer[]): Reply | Promise<Reply> {
  const word = shown(args[1], 16).toUpperCase();
  const isShard = word === 'SHARDNUMSUB';
  if (!isShard && word !== 'NUMSUB') return queryHere(client, args);
  const names = args.slice(2).map((name) => ({ channel: Buffer.from(name), isShard }));
  const replyOf = (counts: number[]): Reply => names.flatMap(({ channel }, i) => [channel, counts[i] ?? 0]);
  return client.server.broker.countEverywhere(names)?.then(replyOf) ?? queryHere(client, args);
}

function monitor(client: Client): Reply {
  const { monitors } = client.server;
  // Redis does not answer a second time.
  if (monitors.has(client)) return new Pushes([]);
  monitors.add(client);
  return OK;
}

export const PUBSUB_COMMANDS: readonly SessionCommand[] = [
  ...pairOf('', 'channel'),
  ...pairOf('p', 'pattern'),
  ...pairOf('s', 'shard'),
  {
    ...scriptableCommand('pubsub', -2, [], queryHere),
    subcommands: SUBCOMMANDS,
    run: queryEverywhere,
  },
  sessionCommand('monitor', 1, ['admin', 'noscript', 'loading', 'stale'], monitor),
];
