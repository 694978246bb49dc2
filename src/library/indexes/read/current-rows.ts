/**
 * Keeps an old handle from decoding the rows of a later definition that has other encodings. A read of a row does not
 * read the definition, which would double its cost. Instead, each new handle tells the older handles of its database
 * object which encodings are stored now.
 */

import { type CollectionKeys, idOf } from '../collection-keys.js';
import { type Encodings, isSameEncodings } from '../format/definition.js';
import type { PlainView } from '../host.js';

interface Latest {
  encodings: Encodings;
}

// eslint-disable-next-line no-restricted-syntax -- Each map belongs to its key, the only object that all handles of a database share.
const LATEST = new WeakMap<object, Map<string, Latest>>();

function refuse(): never {
  throw new Error('the collection has been defined again with other encodings; use the new handle');
}
const REFUSING = { encode: refuse, decode: refuse };

/**
 * Records that the encodings of `keys` are the stored ones. Returns a function that gives the plain view of the rows.
 */
export function currentRows({ host, format, encodings, plainPrefix }: CollectionKeys): () => PlainView {
  const collections = LATEST.get(host.database) ?? new Map<string, Latest>();
  const latest = collections.get(idOf(plainPrefix)) ?? { encodings };
  LATEST.set(host.database, collections.set(idOf(plainPrefix), latest));
  latest.encodings = encodings;
  const view = host.viewOf(format);
  return () =>
    isSameEncodings(latest.encodings, encodings) ? view : host.viewOf(format.with({ keyEncoding: REFUSING }));
}
