/**
 * The row through which a gateway passes messages to the others. Its key is `redis/messages/` and a random id of the gateway,
 * in the family of notes. Each write replaces the value; the others read every version as a change.
 *
 *   u48 number of the write, then for each message:     (big-endian)
 *   u8 1 for a shard channel, u32 length of the channel, u32 length of the payload, channel, payload
 */
import { FAMILY_NOTES } from '../../../engine/key.js';
import type { Message } from '../../relay.js';

export const MESSAGE_ROWS = {
  family: FAMILY_NOTES,
  start: Buffer.from('redis/messages/'),
  end: Buffer.from('redis/messages0'),
} as const;

const NUMBER_BYTES = 6; // between gateways, frozen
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

/** Messages are copies. @throws RangeError for a value that is cut off */
export function decodeMessageRow(bytes: Uint8Array): MessageRow {
  const value = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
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
