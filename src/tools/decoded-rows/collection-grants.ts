/** Converts between the name of a collection and the two key prefixes that a role's grant of it consists of. */

import type { Grant } from '../../base/auth/catalog.js';
import { compareArrays } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { splitCollectionKey } from '../../base/rows/collection-key.js';
import { innerPrefix } from '../../library/encoding/collection-prefix.js';
import { type CollectionPath, formatPath, prefixOfPath } from './collections.js';

/**
 * The keys as `role grant` or `role revoke` names them: a collection, or a prefix with the text that the user has
 * typed.
 */
export type NamedKeys =
  | { readonly collection: CollectionPath }
  | { readonly prefix: Uint8Array; readonly text: string };

export interface GrantedKeys {
  readonly prefix: Uint8Array;
  /**
   * For a collection, the prefix of its nested collections. No single prefix covers both without also covering longer
   * names.
   */
  readonly more: readonly Uint8Array[];
  /** Describes the keys in a message. */
  readonly text: string;
}

export interface NamedGrant extends Grant {
  /** Describes the keys, if the prefix is that of a collection. */
  readonly name?: string;
}

/** @throws NokvError NOKV_INVALID for a bad collection name */
export function grantedKeysOf(named: NamedKeys): GrantedKeys {
  if ('prefix' in named) return { ...named, more: [] };
  const path = named.collection;
  try {
    const prefix = prefixOfPath(path);
    return { prefix, more: [innerPrefix(prefix)], text: `the collection ${formatPath(path)}` };
  } catch (cause) {
    throw new NokvError('NOKV_INVALID', (cause as Error).message, {
      hint: 'Check --collection',
      cause,
    });
  }
}

/**
 * Names the grants of collections. The grant of the nested collections is merged into that of the rows if both give the
 * same access.
 */
export function namedGrants(grants: readonly Grant[]): NamedGrant[] {
  const merged = new Set<Grant>();
  const named = grants.map((grant): NamedGrant => {
    const split = splitCollectionKey(grant.prefix);
    if (split?.key.length !== 0) return grant;
    const inner = innerPrefix(grant.prefix);
    const nested = grants.find(
      ({ prefix, isWritable }) => isWritable === grant.isWritable && compareArrays(prefix, inner) === 0,
    );
    if (nested !== undefined) merged.add(nested);
    const limit = nested === undefined ? ', without nested collections' : '';
    return { ...grant, name: `(collection ${formatPath(split.names)}${limit})` };
  });
  return named.filter((grant) => !merged.has(grant));
}
