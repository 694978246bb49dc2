/** The defined collections that the call groups of members have named recently. Each caches its decoded definition. */

import { CollectionLayout } from '../../indexes/collection-keys.js';

const COLLECTIONS_MAX = 1024;

export class Collections {
  /** By description, oldest first. */
  readonly #known = new Map<string, CollectionLayout>();

  /** Returns undefined if the description is malformed. */
  readonly of = (description: string): CollectionLayout | undefined => {
    const known = this.#known.get(description);
    if (known !== undefined) return known;
    const keys = CollectionLayout.describedBy(description);
    if (keys === undefined) return undefined;
    if (this.#known.size >= COLLECTIONS_MAX) this.#known.delete(this.#known.keys().next().value as string);
    this.#known.set(description, keys);
    return keys;
  };
}
