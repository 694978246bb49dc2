/** The file of `nokv user export` and `nokv user import`: JSON that holds an encoded catalog and its checksum. */

import { decodeCatalog, encodeCatalog } from '../../base/auth/catalog-codec.js';
import type { Catalog } from '../../base/auth/catalog.js';
import { NokvError } from '../../base/errors.js';
import { jsonLine, parseObject } from '../../base/files/json-file.js';
import { readInputFile } from '../../env/input-file.js';
import { decodeText } from '../../env/input-text.js';
import { createNodeEnv } from '../../env/node-env.js';
import { NODE_HASHES } from '../../env/node-hashes.js';
import { replaceFiles } from '../../env/private-files.js';

const checksumOf = (bytes: Uint8Array): string => Buffer.from(NODE_HASHES.sha256(bytes)).toString('hex');

/** Replaces the file in one step, and lets only its owner read it. @throws IoError */
export function writeUsersFile(path: string, catalog: Catalog): void {
  const bytes = Buffer.from(encodeCatalog(catalog));
  const document = { nokv_users: bytes.toString('base64'), sha256: checksumOf(bytes) };
  replaceFiles([{ path, text: jsonLine(document), isPrivate: true }]);
}

/**
 * @throws NokvError NOKV_INVALID for any other file or a corrupt one; NOKV_FORMAT for the file of a newer release;
 * IoError
 */
export function readUsersFile(path: string): Catalog {
  const text = decodeText(readInputFile(createNodeEnv().fs, path), path);
  // A parse error is dropped, because it quotes the input, which may be a secret that was named by mistake.
  const { nokv_users: encoded, sha256 } = parseObject(text);
  const bytes = Buffer.from(typeof encoded === 'string' ? encoded : '', 'base64');
  if (sha256 === checksumOf(bytes)) return decodeCatalog(bytes);
  throw new NokvError('NOKV_INVALID', `Cannot read the users: ${path} is not an intact export`, {
    hint: 'Give a file that "nokv user export" has written',
    details: { path },
  });
}
