/** Converts the stored keys of collections to the keys that a user types, with the encoding of each collection. */

import { NokvError } from '../../base/errors.js';
import type { RowStore } from '../row-store/row-store.js';
import type { RowCodec } from './app-view.js';
import type { CollectionPath } from './collections.js';
import { openRowCodec } from './open-view.js';
import { withEncodings } from './recorded-encodings.js';

export interface TypedKey {
  readonly key: Uint8Array;
  readonly isJson: boolean;
}

/**
 * Decodes the keys of rows in collections. The result is undefined for a key without a collection, and for one whose
 * encoding cannot be read or does not fit.
 */
export async function typedKeysOf(
  store: RowStore,
  rows: readonly { readonly key: Uint8Array; readonly collection?: CollectionPath | undefined }[],
): Promise<(TypedKey | undefined)[]> {
  const codecs = new Map<string, Promise<RowCodec>>();
  const keys: (TypedKey | undefined)[] = [];
  for (const { key, collection } of rows) {
    try {
      const open = async (): Promise<RowCodec> => openRowCodec(await withEncodings(store, { collection }));
      const codec = collection && (await codecs.getOrInsertComputed(JSON.stringify(collection), open));
      const shown = codec?.shownRow({ key, value: key, expiresAt: 0 }, true).key;
      keys.push(shown && { key: shown, isJson: codec?.isKeyJson === true });
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      keys.push(undefined);
    }
  }
  return keys;
}
