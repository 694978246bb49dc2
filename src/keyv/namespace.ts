/**
 * The stored keys of an adapter. keyv puts `NAMESPACE:` before each key, unless it is keyv 6 or has `useKeyPrefix: false`.
 * Such a bare key is stored as `NAMESPACE:`, byte 255, key. So a namespace is always one range. UTF-8 has no byte 255.
 */
import { isUtf8Text } from '../base/text/utf8.js';
import type { Key } from '../engine/requests.js';

const BARE = 0xff;

export class Namespace {
  readonly name: string | undefined;
  /** The prefixes of all namespaces set so far. Several `Keyv` instances may share one adapter, and each sets its own. */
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

  storedKey(given: string | number): Key {
    const key = String(given);
    const prefix = prefixOf(this.name);
    // The database refuses a key that has no UTF-8.
    if (key.startsWith(prefix) || !isUtf8Text(key)) return key;
    for (const former of this.#prefixes) if (key.startsWith(former)) return key;
    return Buffer.concat([Buffer.from(prefix), Uint8Array.of(BARE), Buffer.from(key)]);
  }
}

/** What the stored keys of a namespace begin with. */
export function prefixOf(name: string | undefined): string {
  return name === undefined || name === '' ? '' : `${name}:`;
}

/** The key as keyv gave it, or undefined for a bare key of another namespace, which `get` would not find in this one. */
export function givenKey(stored: Uint8Array, name: string | undefined): string | undefined {
  const mark = stored.indexOf(BARE);
  if (mark !== -1 && mark !== Buffer.byteLength(prefixOf(name))) return undefined;
  return Buffer.from(stored.subarray(mark + 1)).toString();
}
