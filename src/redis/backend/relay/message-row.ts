/**
 * The row through which a gateway publishes messages to the other gateways. Its key is `redis/messages/` followed by
 * the gateway's random id, in the internal column family. Each write replaces the value, and the other gateways receive
 * every version through the change feed. All integers are big-endian.
 *
 *   value:    u48 sequence number of the write, followed by the messages
 *   message:  u8 1 for a shard channel, u32 channel length, u32 payload length, channel, payload
 */

import { asBuffer } from '../../../base/bytes/bytes.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../../engine/key.js';
import type { Message } from '../../relay.js';

export const MESSAGE_ROWS = {
  family: FAMILY_REPLICATED_SYSTEM,
  start: Buffer.from('redis/messages/'),
  end: Buffer.from('redis/messages0'),
} as const;

const NUMBER_BYTES = 6; // Gateways of different versions share this format, so it must not change.
const HEADER_BYTES = 9;

export interface MessageRow {
  readonly number: number;
  readonly messages: readonly Message[];
}

export function encodedBytesOf({ channel, payload }: Message): number {
  return HEADER_BYTES + channel.length + payload.length;
}

export function encodeMessageRow({ number, messages }: MessageRow): Buffer {
  const length = messages.reduce((sum, message) => sum + encodedBytesOf(message), NUMBER_BYTES);
  const value = Buffer.allocUnsafe(length);
  let at = value.writeUIntBE(number, 0, NUMBER_BYTES);
  for (const { channel, payload, isShard } of messages) {
    at = value.writeUInt8(isShard ? 1 : 0, at);
    at = value.writeUInt32BE(channel.length, at);
    at = value.writeUInt32BE(payload.length, at);
    value.set(channel, at);
    value.set(payload, at + channel.length);
    at += channel.length + payload.length;
  }
  return value;
}

/** Decodes a row into messages that own their memory. @throws RangeError for a truncated value */
export function decodeMessageRow(bytes: Uint8Array): MessageRow {
  const value = asBuffer(bytes);
  const messages: Message[] = [];
  for (let at = NUMBER_BYTES; at < value.length;) {
    const middle = at + HEADER_BYTES + value.readUInt32BE(at + 1);
    const end = middle + value.readUInt32BE(at + 5);
    if (end > value.length) throw new RangeError('message row: cut off');
    messages.push({
      channel: Buffer.from(value.subarray(at + HEADER_BYTES, middle)),
      payload: Buffer.from(value.subarray(middle, end)),
      isShard: value[at] === 1,
    });
    at = end;
  }
  return { number: value.readUIntBE(0, NUMBER_BYTES), messages };
}
