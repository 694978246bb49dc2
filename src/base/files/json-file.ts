/**
 * Writes and parses the JSON objects of small files. Each format checks its own fields, by hand or with json-fields.ts.
 */

import { TextDecoder } from 'node:util';
import type { Fs } from '../env.js';

export type JsonObject = Readonly<Record<string, unknown>>;

/** Returns the error for a text that is not JSON. The cause may quote the text. */
type NotJson = (cause: unknown) => Error;

export function jsonLine(value: object): string {
  return `${JSON.stringify(value)}\n`;
}

/**
 * Returns the fields of a JSON object, and no fields for any other JSON value. Bytes count as UTF-8. Text that is not
 * JSON has no fields either, unless `notJson` is given. @throws the error of `notJson`
 */
export function parseObject(json: string | Uint8Array, notJson?: NotJson): JsonObject {
  let value: unknown;
  try {
    value = JSON.parse(typeof json === 'string' ? json : new TextDecoder().decode(json));
  } catch (cause) {
    if (notJson !== undefined) throw notJson(cause);
  }
  return isJsonObject(value) ? value : {};
}

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/**
 * Like `parseObject`, for a file. Returns undefined if the file does not exist. @throws IoError; the error of `notJson`
 */
export function readObjectFile(
  fs: Pick<Fs, 'stat' | 'readFile'>,
  path: string,
  notJson?: NotJson,
): JsonObject | undefined {
  return fs.stat(path) === undefined ? undefined : parseObject(fs.readFile(path), notJson);
}
