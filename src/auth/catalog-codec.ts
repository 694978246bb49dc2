/**
 * The encoding of the access catalog, which is the same in rows and on the wire (docs/internals/formats/cluster-rows.md).
 *
 *   catalog = u8 format, int revision, text change, bytes decoy key, role*, user*
 *   role    = text name, (bytes prefix, u8 is writable)*
 *   user    = text name, (text role)*, bytes salt, int iterations, (32 bytes StoredKey, 32 bytes ServerKey)*, text Redis rules
 */
import { ByteReader } from '../base/bytes/byte-reader.js';
import { ByteWriter } from '../base/bytes/byte-writer.js';
import { compareArrays, EMPTY_BYTES } from '../base/bytes/bytes.js';
import { NokvError } from '../base/errors.js';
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

const FORMAT = 1;
const utf8 = new TextEncoder();

/** The key of the catalog's row in the notes family. Only administrators and nodes may access it. */
export const CATALOG_KEY: Uint8Array = utf8.encode('access/catalog');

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
export function peekCatalog(bytes: Uint8Array): EncodedCatalog {
  const reader = new ByteReader(bytes, 0, bytes.length);
  reader.u8();
  const revision = reader.read();
  return reader.ok ? { revision, bytes } : NO_CATALOG;
}

/**
 * True if `other` replaces `own`. Two catalogs can share a revision only after a recovery has lost committed writes. Their bytes then
 * decide, so that all nodes still agree. By the same rule, NO_USERS replaces NO_CATALOG.
 */
export function isNewerCatalog(other: EncodedCatalog, own: EncodedCatalog): boolean {
  if (other === own) return false;
  return (other.revision - own.revision || compareArrays(other.bytes, own.bytes)) > 0;
}

/** @throws NokvError NOKV_INVALID if the result exceeds CATALOG_BYTES_MAX */
export function encodeCatalog(catalog: Catalog): Uint8Array {
  const writer = new ByteWriter();
  const text = (value: string): void => writer.sized(utf8.encode(value));
  const list = <T>(items: readonly T[], write: (item: T) => void): void => {
    writer.varint(items.length);
    for (const item of items) write(item);
  };
  writer.u8(FORMAT);
  writer.varint(catalog.revision);
  text(catalog.change);
  writer.sized(catalog.decoyKey);
  list(catalog.roles, ({ name, grants }) => {
    text(name);
    list(grants, ({ prefix, isWritable }) => {
      writer.sized(prefix);
      writer.u8(Number(isWritable));
    });
  });
  list(catalog.users, (user) => {
    text(user.name);
    list(user.roles, text);
    writer.sized(user.salt);
    writer.varint(user.iterations);
    list(user.passwords, ({ storedKey, serverKey }) => {
      writer.raw(storedKey);
      writer.raw(serverKey);
    });
    text(user.redisRules);
  });
  if (writer.length <= CATALOG_BYTES_MAX) return writer.copy();
  throw new NokvError('NOKV_INVALID', 'Cannot store the users and roles: they exceed 1 MiB', {
    hint: 'Remove users or grants that are no longer needed',
  });
}

/** The result shares `bytes`. @throws NokvError NOKV_FORMAT for a newer format; NOKV_INVALID for malformed bytes */
export function decodeCatalog(bytes: Uint8Array): Catalog {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const format = reader.u8();
  if (format > FORMAT) {
    throw new NokvError(
      'NOKV_FORMAT',
      `Cannot read the users and roles: they have format ${format}`,
    );
  }
  const catalog = {
    revision: reader.read(),
    change: readText(reader),
    decoyKey: reader.sized(),
    roles: readList(reader, readRole),
    users: readList(reader, readUser),
  };
  if (reader.isDone && format === FORMAT && bytes.length <= CATALOG_BYTES_MAX) return catalog;
  throw new NokvError('NOKV_INVALID', 'Cannot read the users and roles: they are malformed');
}

function readRole(reader: ByteReader): Role {
  const name = readName(reader);
  const grants = readList(reader, () => ({
    prefix: reader.sized(),
    isWritable: reader.u8() === 1,
  }));
  return { name, grants };
}

function readUser(reader: ByteReader): User {
  const user = {
    name: readName(reader),
    roles: readList(reader, readName),
    salt: reader.sized(),
    iterations: reader.read(),
    passwords: readList(reader, () => ({
      storedKey: reader.raw(KEY_BYTES),
      serverKey: reader.raw(KEY_BYTES),
    })),
    redisRules: readText(reader),
  };
  if (!isSalting(user) || user.passwords.length > PASSWORDS_MAX) reader.ok = false;
  return user;
}

const readText = (reader: ByteReader): string => Buffer.from(reader.sized()).toString();

function readName(reader: ByteReader): string {
  const name = readText(reader);
  if (!isName(name)) reader.ok = false;
  return name;
}

function readList<T>(reader: ByteReader, read: (reader: ByteReader) => T): T[] {
  const items: T[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) items.push(read(reader));
  return items;
}
