/**
 * The record of a cluster's backup, which is version 2 of a backup record. See
 * docs/internals/formats/cluster-backup.md.
 *
 *   line 1       JSON: the version, the id, the snapshot, the cluster, its users, the ranges and the totals
 *   one a table  JSON: the table's name, keys, size, checksum and totals
 *   last line    CRC-32 of the lines above, as in version 1
 *
 * The first and the last line have the form of version 1, so that older releases report a newer format instead of
 * corruption. Keys are in base64.
 */

import { TextDecoder } from 'node:util';
import { compareArrays } from '../base/bytes/bytes.js';
import { crc32Of } from '../base/bytes/crc32.js';
import { CorruptionError, FormatError } from '../base/errors.js';
import { jsonLine } from '../base/files/json-file.js';
import { fail, type Fields, fieldsOf, ShapeError } from '../base/json-fields.js';
import type { UserRange } from '../base/key-range.js';
import type { ObjectStore } from '../base/object-store.js';
import { hex32 } from '../base/text/hex.js';
import { type BackupTotals, sumOfTotals } from '../engine/digest/backup-digest.js';
import { ROW_FAMILIES } from '../engine/key.js';
import { checkedLines, objectOf, TABLES_FOLDER, withChecksum } from './format.js';

const CLUSTER_RECORD_VERSION = 2;
/**
 * The column families of a backup, in the order of its tables. Of FAMILY_REPLICATED_SYSTEM, a backup holds only the
 * empty Redis key.
 */
export const BACKUP_FAMILIES: readonly number[] = ROW_FAMILIES;

/** An external table with the visible rows of one column family in one key range. It has at least one row. */
export interface BackupTable extends BackupTotals {
  /** The name of the object in the target, such as `tables/<run>/000001.sst`. */
  readonly name: string;
  /** One of BACKUP_FAMILIES. */
  readonly family: number;
  /** The user keys of the first and the last row. */
  readonly first: Uint8Array;
  readonly last: Uint8Array;
  readonly bytes: number;
  /** CRC-32 of the whole object. */
  readonly crc32: number;
  /** The earliest expiry time of any row in wall milliseconds, or 0 if no row expires. */
  readonly earliestExpiry: number;
}

/** The reasons why a backup has no access catalog. None of them is valid base64. */
const WITHOUT_USERS = ['no-secret', 'no-users', 'not-readable'] as const;

/** The encoded access catalog (auth/catalog-codec.ts), or the reason why the backup has none. */
export type BackupUsers = Uint8Array | (typeof WITHOUT_USERS)[number];

export interface ClusterBackupRecord extends BackupTotals {
  readonly id: number;
  /** The wall time of the snapshot, in milliseconds. Rows that had expired by then are not in the backup. */
  readonly createdMs: number;
  /** The MVCC version of the snapshot. */
  readonly timestamp: number;
  readonly clusterId: string;
  /** The identity in the cluster record. */
  readonly identity: number;
  /**
   * The random value by which a change log proves that the backup has its history (log/bases.ts). Earlier releases
   * record none.
   */
  readonly nonce?: string | undefined;
  /** The users and roles. Releases up to 0.10.0 record nothing, and ignore the field. */
  readonly users?: BackupUsers | undefined;
  /**
   * The ranges that were read, in key order. They cover all keys without gaps, and follow the borders of the regions.
   */
  readonly ranges: readonly UserRange[];
  /** Sorted by family and then by key. The tables of one family do not overlap. */
  readonly tables: readonly BackupTable[];
}

const TABLE_NAME = /^tables\/[0-9a-f]{1,64}\/\d{1,15}\.sst$/;

export const tableName = (run: string, number: number): string =>
  `${TABLES_FOLDER}${run}/${String(number).padStart(6, '0')}.sst`;

export const isTableName = (name: string): boolean => TABLE_NAME.test(name);

/** The order of the tables in a record. */
export const compareTables = (a: BackupTable, b: BackupTable): number =>
  a.family - b.family || compareArrays(a.first, b.first);

/** The total size of a backup's tables. */
export const tableBytesOf = ({ tables }: ClusterBackupRecord): number =>
  tables.reduce((sum, { bytes }) => sum + bytes, 0);

const textOf = (key: Uint8Array): string => Buffer.from(key).toString('base64');

export function encodeClusterRecord({ ranges, tables, users, ...fields }: ClusterBackupRecord): Uint8Array {
  const head = {
    version: CLUSTER_RECORD_VERSION,
    ...fields,
    users: users instanceof Uint8Array ? textOf(users) : users,
    ranges: ranges.map(({ start, end }) => [start && textOf(start), end && textOf(end)]),
  };
  const rest = tables.map((one) => ({ ...one, first: textOf(one.first), last: textOf(one.last) }));
  return withChecksum([head, ...rest].map(jsonLine).join(''));
}

/** True if the bytes begin like a record of version 2. This function checks nothing else. */
export function isClusterRecord(bytes: Uint8Array): boolean {
  const prefix = `{"version":${CLUSTER_RECORD_VERSION},`;
  return new TextDecoder().decode(bytes.subarray(0, prefix.length)) === prefix;
}

/** `file` names the record in errors. @throws CorruptionError, FormatError */
export function decodeClusterRecord(bytes: Uint8Array, file: string): ClusterBackupRecord {
  const text = new TextDecoder().decode(checkedLines(bytes, file));
  try {
    return recordOf(text.trimEnd().split('\n'), file);
  } catch (error) {
    if (!(error instanceof ShapeError)) throw error;
    throw new CorruptionError(`backup lacks the field ${error.field}`, { file, offset: 0 });
  }
}

/** Unknown fields are ignored. */
function recordOf([first = '', ...lines]: readonly string[], file: string): ClusterBackupRecord {
  const fieldsIn = (line: string): Fields => fieldsOf(objectOf(line, file), 'backup');
  const head = fieldsIn(first);
  const found = head.number('version');
  if (found !== CLUSTER_RECORD_VERSION) {
    const message = `Cannot read ${file}: a cluster backup cannot have backup format ${found}`;
    throw new FormatError(message, { file, found, supported: CLUSTER_RECORD_VERSION });
  }
  const record = {
    id: head.number('id'),
    createdMs: head.number('createdMs'),
    timestamp: head.number('timestamp'),
    clusterId: head.string('clusterId'),
    identity: head.number('identity'),
    ...(head.has('nonce') ? { nonce: head.identity('nonce') } : {}),
    ...(head.has('users') ? { users: usersOf(head.string('users')) } : {}),
    ranges: head.list('ranges', rangeOf),
    tables: lines.map((line) => tableOf(fieldsIn(line))),
    rows: head.number('rows'),
    digest: head.identity('digest'),
  };
  const flaw = flawOf(record);
  if (flaw !== undefined) throw new CorruptionError(flaw, { file, offset: 0 });
  return record;
}

function tableOf(fields: Fields): BackupTable {
  return {
    name: fields.matching('name', TABLE_NAME, 'the name of a table'),
    family: fields.number('family'),
    first: keyOf(fields.string('first')),
    last: keyOf(fields.string('last')),
    bytes: fields.number('bytes'),
    crc32: fields.number('crc32'),
    rows: fields.number('rows'),
    digest: fields.identity('digest'),
    earliestExpiry: fields.number('earliestExpiry'),
  };
}

function rangeOf(pair: unknown): UserRange {
  if (!Array.isArray(pair)) fail('a range is not a list', 'ranges');
  return { start: boundOf(pair[0]), end: boundOf(pair[1]) };
}

function boundOf(bound: unknown): Uint8Array | undefined {
  if (bound === null) return undefined;
  return typeof bound === 'string' ? keyOf(bound) : fail('a bound is not a key', 'ranges');
}

const keyOf = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, 'base64'));

const usersOf = (text: string): BackupUsers => WITHOUT_USERS.find((one) => one === text) ?? keyOf(text);

/** Returns the reason why a record cannot describe a whole backup, or undefined if it can. */
function flawOf({ ranges, tables, rows, digest }: ClusterBackupRecord): string | undefined {
  const isClosed = ranges[0]?.start !== undefined || ranges.at(-1)?.end !== undefined;
  const hasGap = ranges.slice(1).some(({ start }, i) => {
    const { end } = ranges[i] as UserRange;
    return start === undefined || end === undefined || compareArrays(start, end) !== 0;
  });
  if (ranges.length === 0 || isClosed || hasGap) return 'backup does not cover all keys';
  for (const [i, { family, first, last }] of tables.entries()) {
    if (!BACKUP_FAMILIES.includes(family)) return 'backup has a table of an unknown column family';
    const before = tables[i - 1];
    const order = before ? before.family - family || compareArrays(before.last, first) : -1;
    if (order >= 0 || compareArrays(first, last) > 0) return 'tables of the backup overlap';
  }
  const sum = sumOfTotals(tables);
  return sum.rows === rows && sum.digest === digest ? undefined : 'backup lacks a table';
}

/**
 * Returns the content of a table.
 * @throws (rejects) CorruptionError if it is missing or differs from the record; the errors of the store
 */
export async function readTable(store: ObjectStore, table: BackupTable, signal?: AbortSignal): Promise<Uint8Array> {
  const bytes = await store.get(table.name, signal);
  const stored = store.sealing?.storedName(table.name) ?? table.name;
  const place = { file: `${store.location}/${stored}`, offset: 0 };
  if (bytes === undefined) throw new CorruptionError('table of the backup is missing', place);
  if (bytes.length !== table.bytes) {
    const lengths = { expected: table.bytes, actual: bytes.length };
    throw new CorruptionError('length of the table differs', { ...place, ...lengths });
  }
  const sums = { expected: hex32(table.crc32), actual: hex32(crc32Of(bytes)) };
  if (sums.actual === sums.expected) return bytes;
  throw new CorruptionError('checksum of the table differs', { ...place, ...sums });
}
