/** The values that simulated clients write, and the calls that write and read them. */

import { Prng } from '../../../base/prng.js';
import type { Db } from '../../../engine/db.js';
import type { ClusterClient, ClusterReadOptions, Row } from '../../../library/client/index.js';
import type { Value } from '../check/register.js';
import { seedOf } from '../seeds.js';

/** Rows by key, with their values. */
export type FoundRows = ReadonlyMap<string, string>;

const FILL_BYTES_MAX = 600;

/** Pads a value to a length derived from the value, so that some values go into the value log. */
export function encodeValue(value: string): string {
  return `${value} ${'.'.repeat(new Prng(seedOf(0, value)).below(FILL_BYTES_MAX))}`;
}

export function decodeValue(bytes: Uint8Array | undefined): Value {
  if (bytes === undefined) return undefined;
  const text = new TextDecoder().decode(bytes);
  const value = text.slice(0, text.indexOf(' '));
  return encodeValue(value) === text ? value : `torn: ${text}`;
}

export async function readValue(db: ClusterClient | Db, key: string): Promise<Value> {
  return decodeValue(await db.get(key));
}

export async function readValues(
  db: ClusterClient,
  keys: readonly string[],
  options: ClusterReadOptions,
): Promise<Value[]> {
  return (await db.getMany(keys, options)).map(decodeValue);
}

/** `undefined` deletes the row. */
export function writeValue(db: ClusterClient | Db, key: string, value: Value): Promise<void> {
  return value === undefined ? db.del(key) : db.put(key, encodeValue(value));
}

/** Writes the rows atomically and unconditionally. */
export function writeRows(db: ClusterClient, rows: FoundRows): Promise<void> {
  return db.batch([...rows].map(([key, value]) => ({ type: 'put', key, value: encodeValue(value) })));
}

/** Returns the options of a write that requires the row to have `value`. */
export const conditionOn = (value: Value): { ifAbsent: true } | { ifValue: string } =>
  value === undefined ? { ifAbsent: true } : { ifValue: encodeValue(value) };

/** Collects the rows of a scan. */
export async function scanRows(scan: AsyncIterable<Pick<Row, 'key' | 'value'>>): Promise<FoundRows> {
  const rows = new Map<string, string>();
  for await (const { key, value } of scan) {
    rows.set(new TextDecoder().decode(key), decodeValue(value) as NonNullable<Value>);
  }
  return rows;
}
