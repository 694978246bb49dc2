/**
 * Writes the type and the value of a key as RDB. It uses the plain encodings: Redis packs small values when it loads
 * them.
 */

import { lastMsOf } from '../arguments/expiry-time.js';
import { NO_EXPIRY } from '../backend.js';
import type { Collection } from '../keyspace/collection.js';
import { portionsOf } from '../keyspace/portions.js';
import type { CollectionType } from '../rows/head.js';
import { List } from '../types/list/list.js';
import type { GroupData } from '../types/stream/group.js';
import { msOf, seqOf, type StreamId } from '../types/stream/stream-id.js';
import { Stream } from '../types/stream/stream.js';
import { MemberTable } from '../types/table/member-table.js';
import { earliestExpiryOf } from '../types/table/table-body.js';
import { namesIn, slotCount } from '../types/table/table-slots.js';
import { SortedSet } from '../types/zset/sorted-set.js';
import { PREFIX, TYPE } from './format.js';
import { type RawId, rawId } from './items.js';
import type { RdbOutput } from './rdb-output.js';
import { encodeStreamNode, type NodeEntry } from './stream-node.js';

/** The defaults of stream-node-max-entries and stream-node-max-bytes. */
const NODE_ENTRIES = 100;
const NODE_BYTES = 4096;

const PORTION_FIRST = 1024;

/**
 * Writes the elements of a value whose beginning is written. Each function reads all its rows before it writes, so it
 * can be a step.
 */
export interface ElementWriter {
  readonly count: number;
  /** Must be called for consecutive ranges that cover [0, count). */
  readonly write: (from: number, to: number) => void;
  readonly end?: () => void;
}

const WRITERS: Readonly<Record<CollectionType, (output: RdbOutput, collection: Collection) => ElementWriter>> = {
  list: beginList,
  set: beginTable,
  hash: beginTable,
  zset: beginSortedSet,
  stream: beginStream,
};

export function writeValue(output: RdbOutput, value: Uint8Array | Collection): void {
  const { count, write, end } = beginValue(output, value);
  const isRemote = !(value instanceof Uint8Array) && value.isRemote;
  for (const [from, to] of portionsOf(0, count, isRemote, PORTION_FIRST)) write(from, to);
  end?.();
}

/** Writes the type, and what precedes the elements. A string is written whole. */
export function beginValue(output: RdbOutput, value: Uint8Array | Collection): ElementWriter {
  if (value instanceof Uint8Array) {
    output.u8(TYPE.string);
    output.string(value);
    return { count: 0, write: () => undefined };
  }
  if (value.head !== undefined && earliestExpiryOf(value.head) !== NO_EXPIRY) {
    output.u8(TYPE.hashWithExpiry);
    return beginExpiringHash(output, value);
  }
  output.u8(value.type === 'stream' ? TYPE.stream2 : TYPE[value.type]);
  return WRITERS[value.type](output, value);
}

function beginList(output: RdbOutput, collection: Collection): ElementWriter {
  const list = new List(collection);
  output.number(list.length);
  const write = (from: number, to: number): void => {
    for (const element of list.range(from, to)) output.string(element);
  };
  return { count: list.length, write };
}

function beginTable(output: RdbOutput, collection: Collection): ElementWriter {
  const table = new MemberTable(collection);
  output.number(table.size);
  const write = (from: number, to: number): void => {
    const names = namesIn(table, from, to);
    for (const [name, value] of [...table.entriesOf(() => names)]) {
      output.string(name);
      if (table.type === 'hash') output.string(value);
    }
  };
  return { count: slotCount(table), write };
}

/** Each time is written as its distance from the earliest one, plus 1. Zero means that the field does not expire. */
function beginExpiringHash(output: RdbOutput, collection: Collection): ElementWriter {
  const hash = new MemberTable(collection);
  const earliest = earliestExpiryOf(collection.head as Uint8Array);
  output.int64(lastMsOf(earliest));
  output.number(hash.size);
  const write = (from: number, to: number): void => {
    const names = namesIn(hash, from, to);
    hash.prefetchExpiries(() => names);
    const fields = Array.from(
      hash.entriesOf(() => names),
      ([name, value]) => ({ name, value, expiresAt: hash.expiryOf(name) }),
    );
    for (const { name, value, expiresAt } of fields) {
      output.number(expiresAt === NO_EXPIRY ? 0 : expiresAt - earliest + 1);
      output.string(name);
      output.string(value);
    }
  };
  return { count: slotCount(hash), write };
}

function beginSortedSet(output: RdbOutput, collection: Collection): ElementWriter {
  const set = new SortedSet(collection);
  output.number(set.size);
  const write = (from: number, to: number): void => {
    for (const { member, score } of set.slice(from, to)) {
      output.string(member);
      output.double(score);
    }
  };
  return { count: set.size, write };
}

function beginStream(output: RdbOutput, collection: Collection): ElementWriter {
  const stream = new Stream(collection);
  // The count of nodes is filled in when it is known.
  output.u8(PREFIX.length32);
  const countAt = output.length;
  output.fixed(0, 4);
  let node: NodeEntry[] = [];
  let [nodeBytes, nodeCount] = [0, 0];
  const endNode = (): void => {
    output.string((node[0] as NodeEntry).id);
    output.string(encodeStreamNode(node));
    [node, nodeBytes] = [[], 0];
    nodeCount++;
  };
  const write = (from: number, to: number): void => {
    for (const { id, fields } of stream.slice(from, to)) {
      node.push({ id: rawIdOf(id), strings: fields });
      for (const { length } of fields) nodeBytes += length + 1;
      if (node.length >= NODE_ENTRIES || nodeBytes >= NODE_BYTES) endNode();
    }
  };
  const end = (): void => {
    const groups = stream.groups.all().map((group) => group.toData());
    if (node.length > 0) endNode();
    output.written.writeUInt32BE(nodeCount, countAt);
    output.number(stream.length);
    for (const id of [stream.lastId, stream.firstId, stream.maxDeletedId]) writeId(output, id);
    output.number(stream.entriesAdded);
    output.number(groups.length);
    for (const group of groups) writeGroup(output, group);
  };
  return { count: stream.length, write, end };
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
