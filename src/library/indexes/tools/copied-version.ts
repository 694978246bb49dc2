/**
 * Records the version of the rows that an import has copied ahead of their definition. An import may be cut off, and
 * the next import or ingest could otherwise add rows or a definition of another version. The record lies beside the
 * definition, so backups, undos and drops cover it. It has no meaning once the definition exists.
 */

import { collectionPrefix } from '../../encoding/collection-prefix.js';
import type { Upgrading } from '../format/definition.js';
import { META_NAME } from '../format/layout.js';
import { versionOf } from '../format/row-version.js';

/** The version of a set of rows. A definition has this shape too. */
export interface RowsVersion {
  /** Absent for 1. */
  readonly version?: number | undefined;
  /** Present while only some of the rows have `version`. */
  readonly upgrading?: Pick<Upgrading, 'from' | 'rows'> | undefined;
}

const OWN_KEY = Buffer.from('copy');

/** Returns the key of the record. `prefix` is that of the plain collection with the same name. */
export const copiedVersionKeyOf = (prefix: Uint8Array): Uint8Array =>
  Buffer.concat([collectionPrefix(prefix, META_NAME), OWN_KEY]);

/** True if a result of `classifyKey` names the record. */
export const isCopiedVersion = ({ kind, key }: { readonly kind: string; readonly key: Uint8Array }): boolean =>
  kind === 'position' && OWN_KEY.equals(key);

export function encodeCopiedVersion({ version = 1, upgrading }: RowsVersion): Uint8Array {
  return Buffer.from(
    JSON.stringify({ version, upgrading: upgrading && { from: upgrading.from, rows: upgrading.rows } }),
  );
}

/** Returns undefined if the record is absent or malformed. */
export function decodeCopiedVersion(bytes: Uint8Array | undefined): RowsVersion | undefined {
  try {
    const found = bytes && (JSON.parse(Buffer.from(bytes).toString()) as RowsVersion);
    return Number.isSafeInteger(found?.version) ? found : undefined;
  } catch {
    return undefined;
  }
}

/** True if both sets of rows have the same version, or come from the same step of an upgrade. */
export const isSameState = (a: RowsVersion, b: RowsVersion): boolean =>
  versionOf(a) === versionOf(b) && a.upgrading?.from === b.upgrading?.from && a.upgrading?.rows === b.upgrading?.rows;

/** Formats a version for a message, as in "version 2". */
export function shownVersion({ version = 1, upgrading }: RowsVersion): string {
  return upgrading === undefined
    ? `version ${version}`
    : `versions ${upgrading.from} and ${version} (${upgrading.rows} rows upgraded)`;
}
