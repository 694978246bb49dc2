/**
 * The encoding of the access catalog, which is the same in rows and on the wire
 * (docs/internals/formats/cluster-rows.md).
 */

import { ByteReader } from '../bytes/byte-reader.js';
import { ByteWriter } from '../bytes/byte-writer.js';
import { compareArrays, EMPTY_BYTES } from '../bytes/bytes.js';
import { bool, bytes, checked, type Codec, int, list, struct } from '../bytes/schema.js';
import { NokvError } from '../errors.js';
import {
  type Catalog,
  CATALOG_BYTES_MAX,
  EMPTY_CATALOG,
  isName,
  PASSWORDS_MAX,
  type Role,
  type User,
} from './catalog.js';
import { isSalting, KEY_BYTES } from './scram.js';

/** The first byte. CATALOG describes the rest. */
const FORMAT = 1;
const utf8 = new TextEncoder();

/**
 * Unlike the types of the wire protocol, these two reject nothing: invalid UTF-8 is replaced, and any byte other than 1
 * is false.
 */
const TEXT: Codec<string> = {
  write: (writer, value) => writer.sized(utf8.encode(value)),
  read: (reader) => Buffer.from(reader.sized()).toString(),
};
const FLAG: Codec<boolean> = { ...bool, read: (reader) => reader.u8() === 1 };

const NAME = checked(TEXT, isName);
const KEY: Codec<Uint8Array> = {
  write: (writer, key) => writer.raw(key),
  read: (reader) => reader.raw(KEY_BYTES),
};

const ROLE = struct<Role>({
  name: NAME,
  grants: list(struct({ prefix: bytes, isWritable: FLAG })),
});

const USER = struct<User>({
  name: NAME,
  roles: list(NAME),
  salt: bytes,
  iterations: int,
  passwords: list(struct({ storedKey: KEY, serverKey: KEY }), PASSWORDS_MAX),
  redisRules: TEXT,
});

const CATALOG = struct<Catalog>({
  revision: int,
  change: TEXT,
  decoyKey: bytes,
  roles: list(ROLE),
  users: list(checked<User>(USER, isSalting)),
});

export { CATALOG_KEY } from '../rows/catalog-key.js';

/** A catalog in the form in which nodes store it and pass it on. */
export interface EncodedCatalog {
  readonly revision: number;
  readonly bytes: Uint8Array;
}

/** Stands for a catalog that is not known. It must never be taken for proof that there are no users. */
export const NO_CATALOG: EncodedCatalog = { revision: 0, bytes: EMPTY_BYTES };

/** The catalog of a cluster that is known never to have had users. */
export const NO_USERS: EncodedCatalog = { revision: 0, bytes: encodeCatalog(EMPTY_CATALOG) };

/** Reads only the revision, which is 0 for empty or malformed bytes. The result shares the bytes. */
export function peekCatalog(encoded: Uint8Array): EncodedCatalog {
  const reader = new ByteReader(encoded, 0, encoded.length);
  reader.u8();
  const revision = reader.read();
  return reader.ok ? { revision, bytes: encoded } : NO_CATALOG;
}

/**
 * True if `other` replaces `own`. Two catalogs can share a revision only after a recovery has lost committed writes.
 * Their bytes then decide, so that all nodes still agree. By the same rule, NO_USERS replaces NO_CATALOG.
 */
export function isNewerCatalog(other: EncodedCatalog, own: EncodedCatalog): boolean {
  if (other === own) return false;
  return (other.revision - own.revision || compareArrays(other.bytes, own.bytes)) > 0;
}

/** @throws NokvError NOKV_INVALID if the result exceeds CATALOG_BYTES_MAX */
export function encodeCatalog(catalog: Catalog): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(FORMAT);
  CATALOG.write(writer, catalog);
  if (writer.length <= CATALOG_BYTES_MAX) return writer.copy();
  throw new NokvError('NOKV_INVALID', 'Cannot store the users and roles: they exceed 1 MiB', {
    hint: 'Remove users or grants that are no longer needed',
  });
}

/** The result shares `encoded`. @throws NokvError NOKV_FORMAT for a newer format; NOKV_INVALID for malformed bytes */
export function decodeCatalog(encoded: Uint8Array): Catalog {
  const reader = new ByteReader(encoded, 0, encoded.length);
  const format = reader.u8();
  if (format > FORMAT) {
    throw new NokvError('NOKV_FORMAT', `Cannot read the users and roles: they have format ${format}`);
  }
  const catalog = CATALOG.read(reader);
  if (reader.isDone && format === FORMAT && encoded.length <= CATALOG_BYTES_MAX) return catalog;
  throw new NokvError('NOKV_INVALID', 'Cannot read the users and roles: they are malformed');
}
