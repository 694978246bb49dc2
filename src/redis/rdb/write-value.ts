/** Writes the type and the value of a key as RDB. It uses the plain encodings: Redis packs small values when it loads them. */
import { NO_EXPIRY } from '../backend.js';
import { lastMsOf } from '../commands/expiry-time.js';
import type { Collection } from '../keyspace/collection.js';
import type { CollectionType } from '../keyspace/head.js';
import { List } from '../types/list/list.js';
import type { GroupData } from '../types/stream/group.js';
import { Stream } from '../types/stream/stream.js';
import { msOf, seqOf, type StreamId } from '../types/stream/stream-id.js';
import { MemberTable } from '../types/table/member-table.js';
import { earliestExpiryOf } from '../types/table/table-body.js';
import { SortedSet } from '../types/zset/sorted-set.js';
import { PREFIX, TYPE } from './format.js';
import { type RawId, rawId } from './items.js';
import type { RdbOutput } from './rdb-output.js';
import { encodeStreamNode, type NodeEntry } from './stream-node.js';

/** The defaults of stream-node-max-entries and stream-node-max-bytes. */
const NODE_ENTRIES = 100;
const NODE_BYTES = 4096;

const WRITERS: Readonly<
  Record<CollectionType, (output: RdbOutput, collection: Collection) => void>
> = {
  list: writeList,
  set: writeTable,
  hash: writeTable,
  zset: writeSortedSet,
  stream: writeStream,
};

export function writeValue(output: RdbOutput, value: Uint8Array | Collection): void {
  if (value instanceof Uint8Array) {
    output.u8(TYPE.string);
    output.string(value);
  } else if (value.head !== undefined && earliestExpiryOf(value.head) !== NO_EXPIRY) {
    output.u8(TYPE.hashWithExpiry);
    writeExpiringHash(output, value);
  } else {
    output.u8(value.type === 'stream' ? TYPE.stream2 : TYPE[value.type]);
    WRITERS[value.type](output, value);
  }
}

function writeList(output: RdbOutput, collection: Collection): void {
  const list = new List(collection);
  output.number(list.length);
  for (const element of list) output.string(element);
}

function writeTable(output: RdbOutput, collection: Collection): void {
  const table = new MemberTable(collection);
  output.number(table.size);
  for (const [name, value] of table.entries()) {
    output.string(name);
    if (table.type === 'hash') output.string(value);
  }
}

/** Each time is written as its distance from the earliest one, plus 1. Zero means that the field does not expire. */
function writeExpiringHash(output: RdbOutput, collection: Collection): void {
  const hash = new MemberTable(collection);
  const earliest = earliestExpiryOf(collection.head as Uint8Array);
  output.int64(lastMsOf(earliest));
  output.number(hash.size);
  hash.prefetchExpiries(() => hash.names());
  for (const [name, value] of hash.entries()) {
    const expiresAt = hash.expiryOf(name);
    output.number(expiresAt === NO_EXPIRY ? 0 : expiresAt - earliest + 1);
    output.string(name);
    output.string(value);
  }
}

function writeSortedSet(output: RdbOutput, collection: Collection): void {
  const set = new SortedSet(collection);
  output.number(set.size);
  for (const { member, score } of set.entries()) {
    output.string(member);
    output.double(score);
  }
}

function writeStream(output: RdbOutput, collection: Collection): void {
  const stream = new Stream(collection);
  // The count of nodes is filled in when it is known.
  output.u8(PREFIX.length32);
  const countAt = output.length;
  output.fixed(0, 4);
  let count = 0;
  for (const node of nodesOf(stream)) {
    output.string((node[0] as NodeEntry).id);
    output.string(encodeStreamNode(node));
    count++;
  }
  output.written.writeUInt32BE(count, countAt);
  output.number(stream.length);
  for (const id of [stream.lastId, stream.firstId, stream.maxDeletedId]) writeId(output, id);
  output.number(stream.entriesAdded);
  output.number(stream.groups.size);
  for (const group of stream.groups.all()) writeGroup(output, group.toData());
}

function* nodesOf(stream: Stream): Generator<NodeEntry[]> {
  let node: NodeEntry[] = [];
  let bytes = 0;
  for (const { id, fields } of stream) {
    node.push({ id: rawIdOf(id), strings: fields });
    for (const { length } of fields) bytes += length + 1;
    if (node.length < NODE_ENTRIES && bytes < NODE_BYTES) continue;
    yield node;
    node = [];
    bytes = 0;
  }
  if (node.length > 0) yield node;
}

function writeGroup(output: RdbOutput, { name, lastId, entriesRead, consumers }: GroupData): void {
  output.string(name);
  writeId(output, lastId);
  output.number(BigInt.asUintN(64, entriesRead ?? -1n));
  const pending = consumers.flatMap((consumer) => consumer.pending);
  output.number(pending.length);
  for (const { id, deliveredAt, deliveries } of pending.sort((a, b) => (a.id < b.id ? -1 : 1))) {
    output.raw(rawIdOf(id));
    output.int64(deliveredAt);
    output.number(deliveries);
  }
  output.number(consumers.length);
  for (const consumer of consumers) {
    output.string(consumer.name);
    output.int64(consumer.seenAt);
    output.number(consumer.pending.length);
    for (const { id } of consumer.pending) output.raw(rawIdOf(id));
  }
}

function writeId(output: RdbOutput, id: StreamId): void {
  output.number(msOf(id));
  output.number(seqOf(id));
}

function rawIdOf(id: StreamId): RawId {
  return rawId(msOf(id), seqOf(id));
}
