/**
 * XREAD and XREADGROUP. A client that is woken and finds nothing writes nothing, so it wakes no other client that
 * waits.
 */

import { arg, isWord } from '../../arguments/data-arguments.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { NIL_ARRAY, RedisError, type Reply, ReplyMap } from '../../protocol/reply.js';
import { advance } from '../../types/stream/progress.js';
import { ID_MAX, idText, type StreamId } from '../../types/stream/stream-id.js';
import type { Stream, StreamEntry } from '../../types/stream/stream.js';
import { idOf } from './id-arguments.js';
import { type ReadRequest, readRequestOf } from './read-arguments.js';
import { entryReply, noKeyOrGroup } from './replies.js';
import { activeConsumer, noteAttempt, type OpenGroup, openGroup, openStream, seenConsumer } from './stream-key.js';

const MISSING_GROUP = new RedisError('ERR Missing GROUP option for XREADGROUP');
const NEW_WITHOUT_GROUP = new RedisError(
  'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.',
);
/** Stands for `>`, as in Redis. */
const NEW_ENTRIES = ID_MAX;

type Found = [key: Buffer, entries: Reply][];

function meaninglessInGroup(id: Buffer): RedisError {
  return new RedisError(
    `ERR The ${String(id)} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by ` +
      `specifying a proper ID, or use the > ID to get new messages. The ${String(id)} ID would just return an empty result set.`,
  );
}

/** Resolves the id `+`, which asks for the last entry, or for any entry if the stream has none. */
function beforeLastEntry(stream: Stream | undefined): StreamId {
  if (stream === undefined || stream.length === 0) return 0n;
  return (stream.slice(stream.length - 1, stream.length)[0] as StreamEntry).id - 1n;
}

/** All keys with their ids; after a wait only the key that has changed. */
function sourcesOf({ readyKey }: Keyspace, { keys, ids }: ReadRequest): [key: Buffer, id: Buffer][] {
  const all = keys.map((key, i): [Buffer, Buffer] => [key, arg(ids, i)]);
  return readyKey === undefined ? all : all.filter(([key]) => key.equals(readyKey)).slice(0, 1);
}

function foundReply(keyspace: Keyspace, found: Found): Reply {
  if (found.length === 0) return NIL_ARRAY;
  // A reply may outlive the arguments.
  const pairs = found.map(([key, entries]) => [Buffer.from(key), entries] as const);
  return keyspace.protocol === 3 ? new ReplyMap(pairs) : pairs;
}

function entriesAfter(stream: Stream, id: StreamId, count: number): StreamEntry[] {
  const from = stream.countBelow(id + 1n);
  return stream.slice(from, Math.min(from + count, stream.length));
}

export function xread(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const request = readRequestOf(keyspace, args, 'xread');
  const { keys, count, timeoutMs } = request;
  const found: Found = [];
  const resolvedIds: Buffer[] = [];
  for (const [key, id] of sourcesOf(keyspace, request)) {
    const stream = openStream(keyspace, key);
    if (isWord(id, '>')) throw NEW_WITHOUT_GROUP;
    if (isWord(id, '$')) {
      resolvedIds.push(Buffer.from(idText(stream?.lastId ?? 0n)));
      continue;
    }
    resolvedIds.push(id);
    const after = isWord(id, '+') ? beforeLastEntry(stream) : idOf(id);
    const entries = stream === undefined ? [] : entriesAfter(stream, after, count);
    if (entries.length > 0) found.push([key, entries.map(entryReply)]);
  }
  if (found.length === 0 && timeoutMs !== undefined) {
    const next = keyspace.readyKey === undefined ? [...args.slice(0, -keys.length), ...resolvedIds] : args;
    keyspace.blocked = { keys, type: 'stream', timeoutMs, timeoutReply: NIL_ARRAY, args: next };
  }
  return foundReply(keyspace, found);
}

export function xreadgroup(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const request = readRequestOf(keyspace, args, 'xreadgroup');
  const { keys, count, timeoutMs, reader } = request;
  if (reader === undefined) throw MISSING_GROUP;
  const open = (key: Buffer): OpenGroup => {
    const opened = openGroup(keyspace, key, reader.group);
    if (opened !== undefined) return opened;
    throw noKeyOrGroup(key, reader.group, ' in XREADGROUP with GROUP option');
  };
  const sources = sourcesOf(keyspace, request).map(([key, id]) => {
    const checked = open(key);
    if (isWord(id, '$') || isWord(id, '+')) throw meaninglessInGroup(id);
    return { checked, after: isWord(id, '>') ? NEW_ENTRIES : idOf(id) };
  });
  const found: Found = [];
  const { writes } = keyspace;
  for (const { checked, after } of sources) {
    // A key may be named twice, and must then see what was saved.
    const opened = keyspace.writes === writes ? checked : open(checked.key);
    const entries =
      after === NEW_ENTRIES
        ? deliverNew(keyspace, opened, reader.consumer, request)
        : deliverAgain(keyspace, opened, reader.consumer, after, count);
    if (entries !== undefined) found.push([opened.key, entries]);
    else if (keyspace.readyKey !== undefined || !noteAttempt(keyspace, opened, reader.consumer)) continue;
    opened.stream.save();
  }
  if (found.length === 0 && timeoutMs !== undefined) {
    keyspace.blocked = {
      keys,
      type: 'stream',
      timeoutMs,
      timeoutReply: NIL_ARRAY,
      group: reader.group,
      needsKey: true,
    };
  }
  return foundReply(keyspace, found);
}

/** Delivers new entries to a consumer. Returns undefined, and changes nothing, if there are none. */
function deliverNew(
  keyspace: Keyspace,
  opened: OpenGroup,
  name: Buffer,
  { count, needsAck }: ReadRequest,
): Reply[] | undefined {
  const { stream, group } = opened;
  const entries = entriesAfter(stream, group.lastId, count);
  if (entries.length === 0) return undefined;
  const consumer = (needsAck ? activeConsumer : seenConsumer)(keyspace, opened, name);
  const ids = entries.map(({ id }) => id);
  if (needsAck) group.prefetch(ids, consumer);
  for (const id of ids) {
    advance(stream, group, id);
    if (needsAck) group.assign(consumer, { id, deliveredAt: keyspace.nowMs, deliveries: 1n });
  }
  return entries.map(entryReply);
}

/** The pending entries of the consumer. One that was deleted from the stream has nil for its fields. */
function deliverAgain(keyspace: Keyspace, opened: OpenGroup, name: Buffer, after: StreamId, count: number): Reply[] {
  const { stream, group } = opened;
  const consumer = seenConsumer(keyspace, opened, name);
  const pending = group.pendingRange(after + 1n, ID_MAX, count, consumer);
  const entries = stream.entriesOf([...stream.existing(pending.map(({ id }) => id))]);
  const fieldsById = new Map(entries.map(({ id, fields }) => [id, fields]));
  return pending.map(({ id, deliveries }) => {
    const fields = fieldsById.get(id);
    if (fields !== undefined) group.assign(consumer, { id, deliveredAt: keyspace.nowMs, deliveries: deliveries + 1n });
    return [idText(id), fields ?? NIL_ARRAY];
  });
}
