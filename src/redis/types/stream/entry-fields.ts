/** The row of an entry: its names and values in turn, each as length varint | bytes. */

import { bufferOver, copyBytes } from '../../../base/bytes/bytes.js';
import { putVarint, varintLength } from '../../../base/bytes/codec.js';
import { pooledBytes } from '../../../base/bytes/pooled-bytes.js';
import { RecordReader } from './record.js';

export function fieldsBytes(fields: readonly Uint8Array[]): number {
  return fields.reduce((sum, { length }) => sum + varintLength(length) + length, 0);
}

export function encodeFields(fields: readonly Uint8Array[]): Uint8Array {
  const row = pooledBytes(fieldsBytes(fields));
  let at = 0;
  for (const field of fields) {
    at = putVarint(row, at, field.length);
    copyBytes(field, 0, row, at, field.length);
    at += field.length;
  }
  return row;
}

export function decodeFields(row: Uint8Array): Uint8Array[] {
  const fields: Uint8Array[] = [];
  const { buffer, byteOffset } = row;
  for (const reader = new RecordReader(row); reader.at < reader.end;) {
    const length = Math.min(reader.read(), reader.end - reader.at);
    fields.push(bufferOver(buffer, byteOffset + reader.at, length));
    reader.at += length;
  }
  return fields;
}
