/** Opens and saves the stream of a key, its groups and consumers. */

import { arg } from '../../arguments/data-arguments.js';
import { EVENT_STREAM } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { RedisError } from '../../protocol/reply.js';
import { rowKeyOf } from '../../rows/row-keys.js';
import type { Consumer } from '../../types/stream/consumers.js';
import type { Group } from '../../types/stream/group.js';
import { Stream } from '../../types/stream/stream.js';
import { noKeyOrGroup, quotedName } from './replies.js';

export interface OpenGroup {
  readonly key: Buffer;
  readonly stream: Stream;
  readonly group: Group;
}

/** Opens a stream, or returns undefined if the key does not exist. @throws WRONG_TYPE */
export function openStream(keyspace: Keyspace, key: Buffer): Stream | undefined {
  const collection = keyspace.open(key, 'stream');
  return collection === undefined ? undefined : new Stream(collection);
}

export function saveStream(keyspace: Keyspace, key: Buffer, stream: Stream, event: string): void {
  stream.save();
  keyspace.notify(EVENT_STREAM, event, key);
}

/** Opens a group, or returns undefined if the key or the group does not exist. @throws WRONG_TYPE */
export function openGroup(keyspace: Keyspace, key: Buffer, name: Buffer): OpenGroup | undefined {
  const stream = openStream(keyspace, key);
  const group = stream?.groups.get(name);
  return stream === undefined || group === undefined ? undefined : { key, stream, group };
}

/** Opens the group that `COMMAND key group` names. @throws RedisError */
export function groupOfCommand(keyspace: Keyspace, args: readonly Buffer[]): OpenGroup {
  const opened = openGroup(keyspace, arg(args, 1), arg(args, 2));
  if (opened === undefined) throw noKeyOrGroup(arg(args, 1), arg(args, 2));
  return opened;
}

/** Opens the group that `COMMAND SUBCOMMAND key group` names. @throws RedisError */
export function groupOfSubcommand(stream: Stream, args: readonly Buffer[]): Group {
  const group = stream.groups.get(arg(args, 3));
  if (group !== undefined) return group;
  throw new RedisError(
    `NOGROUP No such consumer group ${quotedName(arg(args, 3))} for key name ${quotedName(arg(args, 2))}`,
  );
}

/** The consumer of this name, created if need be, and marked as seen now. */
export function seenConsumer(keyspace: Keyspace, { key, group }: OpenGroup, name: Buffer): Consumer {
  const consumer = group.consumers.get(name);
  if (consumer === undefined) {
    keyspace.notify(EVENT_STREAM, 'xgroup-createconsumer', key);
    return group.consumers.create(name, keyspace.nowMs);
  }
  consumer.seenAt = keyspace.nowMs;
  return consumer;
}

/** Like `seenConsumer`, for a consumer that gets entries now. */
export function activeConsumer(keyspace: Keyspace, opened: OpenGroup, name: Buffer): Consumer {
  const consumer = seenConsumer(keyspace, opened, name);
  consumer.activeAt = keyspace.nowMs;
  return consumer;
}

/**
 * Records a read or a claim that has got nothing. Returns true if that has created the consumer, so that the stream
 * must be saved.
 */
export function noteAttempt(keyspace: Keyspace, opened: OpenGroup, name: Buffer): boolean {
  const { db, settings, nowMs } = keyspace;
  const consumer = opened.group.consumers.get(name);
  if (consumer === undefined) seenConsumer(keyspace, opened, name);
  else settings.consumerAttempts?.note(rowKeyOf(db, opened.key), consumer.number, nowMs);
  return consumer === undefined;
}

/**
 * Returns the time at which a consumer of the stream at `key` was last seen, including the attempts that have got
 * nothing.
 */
export function lastSeenAt({ db, settings }: Keyspace, key: Buffer, consumer: Consumer): number {
  const attemptMs = settings.consumerAttempts?.lastMs(rowKeyOf(db, key), consumer.number);
  return Math.max(consumer.seenAt, attemptMs ?? 0);
}
