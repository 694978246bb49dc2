/**
 * Converts keys and values between the engine and abstract-level's three formats: string, Buffer and Uint8Array. The
 * engine returns arrays that the caller owns, so a Buffer can be a view without a copy.
 */

import { TextDecoder } from 'node:util';

export type Format = 'utf8' | 'buffer' | 'view';
/** A key or value in any of the three formats. */
export type Data = string | Uint8Array;
export type Decode = (bytes: Uint8Array) => Data;

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

const DECODERS: Readonly<Record<Format, Decode>> = {
  utf8: (bytes) => decoder.decode(bytes),
  buffer: (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length),
  view: (bytes) => bytes,
};

export function decodeTo(format: string | undefined): Decode {
  return DECODERS[format as Format];
}

/** Encodes a value. A lone surrogate becomes the replacement character, as in classic-level. */
export function valueOf(value: Data): Uint8Array {
  return typeof value === 'string' ? Buffer.from(value, 'utf8') : value;
}
