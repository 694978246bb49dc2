/**
 * A value as a sequence of small items, whatever its encoding was. So a value of any size can be stored in portions.
 * The items of a stream come in this order: entries, state, then each group with its consumers and their pending
 * entries.
 */

/** Milliseconds and sequence number, both u64 big-endian. */
export type RawId = Buffer;

export interface StreamEntryItem {
  readonly type: 'stream';
  readonly part: 'entry';
  readonly id: RawId;
  /** Fields and values in turn. */
  readonly strings: readonly Uint8Array[];
}

export interface StreamStateItem {
  readonly type: 'stream';
  readonly part: 'state';
  readonly lastId: RawId;
  readonly maxDeletedId: RawId;
  readonly entriesAdded: bigint;
}

export interface StreamGroupItem {
  readonly type: 'stream';
  readonly part: 'group';
  readonly name: Uint8Array;
  readonly lastId: RawId;
  /** -1: not known. undefined: the format is older than this counter. */
  readonly entriesRead: bigint | undefined;
}

export interface StreamConsumerItem {
  readonly type: 'stream';
  readonly part: 'consumer';
  readonly group: Uint8Array;
  readonly name: Uint8Array;
  readonly seenAtMs: number;
  /** When the consumer last got an entry, or -1 for never. */
  readonly activeAtMs: number;
}

export interface StreamPendingItem {
  readonly type: 'stream';
  readonly part: 'pending';
  readonly consumer: StreamConsumerItem;
  readonly id: RawId;
  readonly deliveredAtMs: number;
  readonly deliveries: bigint;
}

export type StreamItem = StreamEntryItem | StreamStateItem | StreamGroupItem | StreamConsumerItem | StreamPendingItem;

export interface FieldItem {
  readonly type: 'hash';
  readonly name: Uint8Array;
  readonly value: Uint8Array;
  /** The last Unix millisecond in which the field exists, if it expires. */
  readonly lastMs?: number;
}

export interface StringItem {
  readonly type: 'string';
  readonly value: Uint8Array;
  /** The offset of `value`, if it is one part of a string that is too large for one write. */
  readonly at?: number;
}

export type Item =
  | StringItem
  | { readonly type: 'list'; readonly value: Uint8Array }
  | { readonly type: 'set'; readonly name: Uint8Array }
  | FieldItem
  | { readonly type: 'zset'; readonly name: Uint8Array; readonly score: number }
  | StreamItem;

/** Marks a value that is valid but cannot be stored here. It may appear anywhere among the value's items. */
export interface Unsupported {
  readonly type: 'unsupported';
  readonly what: string;
}

/** Returns the size of the strings in an item. */
export function itemBytes(item: Item): number {
  if ('strings' in item) return item.strings.reduce((sum, { length }) => sum + length + 1, 0);
  return ('name' in item ? item.name.length : 0) + ('value' in item ? item.value.length : 0);
}

export function isExpiringField(item: Item): item is Required<FieldItem> {
  return item.type === 'hash' && item.lastMs !== undefined;
}

/** Both parts wrap around at 64 bits. */
export function rawId(ms: number | bigint, sequence: number | bigint): RawId {
  const id = Buffer.allocUnsafe(16);
  id.writeBigUInt64BE(BigInt.asUintN(64, BigInt(ms)), 0);
  id.writeBigUInt64BE(BigInt.asUintN(64, BigInt(sequence)), 8);
  return id;
}

export function partsOfId(id: RawId): [ms: bigint, sequence: bigint] {
  return [id.readBigUInt64BE(0), id.readBigUInt64BE(8)];
}
