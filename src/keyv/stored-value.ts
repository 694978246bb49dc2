/**
 * Encodes keyv's values. Strings are stored as UTF-8. Other values, which occur without a serializer, use V8's serialization,
 * whose first byte never occurs in UTF-8.
 */
import { TextDecoder } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import { isUtf8Text } from '../base/text/utf8.js';

const V8_MARK = 0xff;
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** @throws Error for what can not be cloned, such as a function */
export function toBytes(value: unknown): Uint8Array {
  return typeof value === 'string' && isUtf8Text(value) ? Buffer.from(value) : serialize(value);
}

export function fromBytes(bytes: Uint8Array): unknown {
  return bytes[0] === V8_MARK ? (deserialize(bytes) as unknown) : decoder.decode(bytes);
}
