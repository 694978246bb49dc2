/**
 * The stored keys of a keyv adapter. keyv puts `NAMESPACE:` before each key, unless it is keyv 6 or has
 * `useKeyPrefix: false`. UTF-8 has neither the byte fe nor ff.
 *
 *   NAME ":" key      a key to which keyv has added the namespace
 *   NAME ":" ff key   a bare key
 *
 * NAME is the namespace with each colon replaced by fe. The rows of a namespace thus form one range, which has no rows
 * of a longer one. Release 0.10.0 kept those colons, so such a namespace also reads and deletes each key in that
 * *former* place.
 */

import type { Key } from '../../base/arguments/types.js';
import { isUtf8Text } from '../../base/text/utf8.js';

const BARE = 0xff;
const COLON = 0x3a;
const INNER_COLON = 0xfe;

/** A stored key or prefix, followed by its former place if it has one. */
export type Places = readonly [Key] | readonly [Key, Key];

export class Namespace {
  readonly name: string | undefined;
  /**
   * The prefixes of all namespaces set so far. Several `Keyv` instances may share one adapter, and each sets its own.
   */
  readonly #prefixes: Set<string>;

  constructor(name?: string, formerPrefixes: Iterable<string> = []) {
    this.name = name;
    this.#prefixes = new Set(formerPrefixes);
    if (prefixOf(name) !== '') this.#prefixes.add(prefixOf(name));
  }

  /** Returns the namespace that follows this one on the same adapter. */
  renamed(name: string | undefined): Namespace {
    return new Namespace(name, this.#prefixes);
  }

  placesOf(given: string | number): Places {
    const key = String(given);
    const prefix = prefixOf(this.name);
    // The database refuses a key that has no UTF-8.
    if (!isUtf8Text(key)) return [key];
    if (this.#prefixes.size > 1 || prefix === '') {
      // The longest prefix decides, so that the place of a key does not depend on which namespace is the newest.
      const [longest] = [...this.#prefixes].filter((one) => key.startsWith(one)).sort((a, b) => b.length - a.length);
      if (longest !== undefined) return placesIn(longest, key);
    }
    if (key.startsWith(prefix)) return placesIn(prefix, key);
    return placesIn(prefix, Buffer.concat([Buffer.from(prefix), Uint8Array.of(BARE), Buffer.from(key)]));
  }
}

/** What keyv puts before the keys of a namespace. */
export function prefixOf(name: string | undefined): string {
  return name === undefined || name === '' ? '' : `${name}:`;
}

/** Returns the prefixes of the stored keys of a namespace. */
export function rangesOf(name: string | undefined): Places {
  return placesIn(prefixOf(name), prefixOf(name));
}

/** `key` begins with `prefix`. */
function placesIn(prefix: string, key: Key): Places {
  if (prefix.indexOf(':') === prefix.length - 1) return [key];
  const stored = Buffer.from(key);
  const nameBytes = Buffer.byteLength(prefix) - 1;
  for (let i = 0; i < nameBytes; i++) if (stored[i] === COLON) stored[i] = INNER_COLON;
  return [stored, key];
}

/** Returns the key as keyv gave it, or undefined for a row of another namespace, which `get` would not find. */
export function givenKey(stored: Uint8Array, name: string | undefined): string | undefined {
  const prefix = prefixOf(name);
  const rest = Buffer.from(stored.subarray(Buffer.byteLength(prefix)));
  if (rest.includes(INNER_COLON) || rest.lastIndexOf(BARE) > 0) return undefined;
  return rest[0] === BARE ? rest.subarray(1).toString() : prefix + rest.toString();
}
