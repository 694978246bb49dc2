/** XINFO: describes a stream, its groups and their consumers. */

import { helpSubcommand, subcommand, type Subcommands, word } from '../../arguments/arguments.js';
import { arg, positionArg } from '../../arguments/data-arguments.js';
import type { KeyCommand } from '../../command.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { NO_SUCH_KEY } from '../../protocol/error-text.js';
import { type Reply, ReplyMap } from '../../protocol/reply.js';
import { type Consumer, NEVER_ACTIVE } from '../../types/stream/consumers.js';
import type { Group } from '../../types/stream/group.js';
import { lagOf } from '../../types/stream/progress.js';
import { ID_MAX, idText } from '../../types/stream/stream-id.js';
import type { Stream } from '../../types/stream/stream.js';
import { idleMs, pendingReply } from './pending.js';
import { badSubcommand, counterReply, entryReply } from './replies.js';
import { groupOfSubcommand, lastSeenAt, openStream } from './stream-key.js';

const FULL_COUNT_DEFAULT = 10;

type Facts = Readonly<Record<string, Reply>>;
type SeenAt = (consumer: Consumer) => number;

const mapOf = (facts: Facts): Reply => new ReplyMap(Object.entries(facts));

function streamOf(keyspace: Keyspace, args: readonly Buffer[]): Stream {
  const stream = openStream(keyspace, arg(args, 2));
  if (stream === undefined) throw NO_SUCH_KEY;
  return stream;
}

function progressOf(stream: Stream, group: Group): Facts {
  return {
    'last-delivered-id': idText(group.lastId),
    'entries-read': counterReply(group.entriesRead),
    lag: counterReply(lagOf(stream, group)),
  };
}

function describeGroups(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const stream = streamOf(keyspace, args);
  return stream.groups.all().map((group) =>
    mapOf({
      name: group.name,
      consumers: group.consumers.size,
      pending: group.pendingCount,
      ...progressOf(stream, group),
    }),
  );
}

function describeConsumers(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const consumers = groupOfSubcommand(streamOf(keyspace, args), args).consumers.all();
  return consumers.map(([name, consumer]) =>
    mapOf({
      name,
      pending: consumer.pendingIds.size,
      idle: idleMs(keyspace, lastSeenAt(keyspace, arg(args, 2), consumer)),
      inactive: consumer.activeAt === NEVER_ACTIVE ? -1 : idleMs(keyspace, consumer.activeAt),
    }),
  );
}

function describeStream(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const stream = streamOf(keyspace, args);
  const seenAt: SeenAt = (consumer) => lastSeenAt(keyspace, arg(args, 2), consumer);
  return mapOf({
    length: stream.length,
    'radix-tree-keys': stream.nodeCount,
    'radix-tree-nodes': stream.nodeCount + 1,
    'last-generated-id': idText(stream.lastId),
    'max-deleted-entry-id': idText(stream.maxDeletedId),
    'entries-added': counterReply(stream.entriesAdded),
    'recorded-first-entry-id': idText(stream.firstId),
    ...(args.length === 3 ? briefContents(stream) : fullContents(stream, fullCountOf(args), seenAt)),
  });
}

function briefContents(stream: Stream): Facts {
  const entryAt = (rank: number): Reply => stream.slice(rank, rank + 1).map(entryReply)[0] ?? null;
  return {
    groups: stream.groups.size,
    'first-entry': entryAt(0),
    'last-entry': entryAt(stream.length - 1),
  };
}

/** FULL [COUNT count] */
function fullCountOf(args: readonly Buffer[]): number {
  const hasCount = args.length === 6 && word(args[4]) === 'COUNT';
  if (word(args[3]) !== 'FULL' || (args.length > 4 && !hasCount)) throw badSubcommand('XINFO', args);
  const count = hasCount ? positionArg(args, 5) : FULL_COUNT_DEFAULT;
  if (count === 0) return Infinity;
  return count < 0 ? FULL_COUNT_DEFAULT : count;
}

function fullContents(stream: Stream, count: number, seenAt: SeenAt): Facts {
  return {
    entries: stream.slice(0, count).map(entryReply),
    groups: stream.groups.all().map((group) =>
      mapOf({
        name: group.name,
        ...progressOf(stream, group),
        'pel-count': group.pendingCount,
        pending: pendingReply(group, group.pendingRange(0n, ID_MAX, count), (time) => time),
        consumers: fullConsumers(group, count, seenAt),
      }),
    ),
  };
}

function fullConsumers(group: Group, count: number, seenAt: SeenAt): Reply {
  return group.consumers.all().map(([name, consumer]) =>
    mapOf({
      name,
      'seen-time': seenAt(consumer),
      'active-time': consumer.activeAt,
      'pel-count': consumer.pendingIds.size,
      pending: group
        .pendingRange(0n, ID_MAX, count, consumer)
        .map(({ id, deliveredAt, deliveries }) => [idText(id), deliveredAt, counterReply(deliveries)]),
    }),
  );
}

export const XINFO: Subcommands<KeyCommand['run']> = {
  STREAM: [-3, describeStream],
  GROUPS: [3, describeGroups],
  CONSUMERS: [4, describeConsumers],
  HELP: helpSubcommand('XINFO', [
    'CONSUMERS <key> <group> -- Describe the consumers of a group.',
    'GROUPS <key> -- Describe the groups of a stream.',
    'STREAM <key> [FULL [COUNT <count>]] -- Describe a stream.',
  ]),
};

export function xinfo(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return subcommand('xinfo', XINFO, args)(keyspace, args);
}
