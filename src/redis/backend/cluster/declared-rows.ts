/**
 * The rows of the keys that a batch of read groups declares. The batch fetches them before its closures first run, and
 * most reads need nothing else.
 *
 * The other tables of a batch are maps by key name. A string and an insertion into a map cost more than the rest of a
 * GET, so this table hashes the bytes of the keys instead. It is only a shortcut: a row that it leaves out is missed
 * and fetched like any other.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { FAMILY_DEFAULT, hashEncodedKey } from '../../../engine/key.js';
import type { StoredValue } from '../../backend.js';
import { familyOfRow } from '../local-rows.js';

/** These two limits keep the keys within one request. A longer key is also hashed faster as a string. */
const KEYS_MAX = 4_000;
const KEY_BYTES_MAX = 250;
/** A key is left out after this many collisions, so that chosen keys cannot make the table slow. */
const PROBES_MAX = 8;
const NO_SLOT = -1;

export class DeclaredRows {
  /** The distinct keys. All belong to the default column family. */
  readonly keys: Uint8Array[] = [];
  /** The values of the leading keys, as far as they have been fetched. Null stands for an absent row. */
  readonly values: (StoredValue | null)[] = [];
  /** An open-addressing table of indexes into `keys`, each plus one. 0 marks an empty slot. */
  readonly #slots: Uint16Array;

  constructor(jobs: readonly { readonly keys: readonly Uint8Array[] }[]) {
    let count = 1;
    for (const { keys } of jobs) count += keys.length;
    // The size is a power of two, and at most a quarter of the slots is used.
    this.#slots = new Uint16Array(1 << (34 - Math.clz32(Math.min(count, KEYS_MAX))));
    for (const { keys } of jobs) for (const key of keys) this.#add(key);
  }

  #add(key: Uint8Array): void {
    if (this.keys.length === KEYS_MAX || key.length === 0 || familyOfRow(key) !== FAMILY_DEFAULT) return;
    const slot = this.#slotOf(key);
    if (slot !== NO_SLOT && this.#slots[slot] === 0) this.#slots[slot] = this.keys.push(key);
  }

  /** Returns the value of a row, null if the row is absent, and undefined if this table does not know the row. */
  find(key: Uint8Array): StoredValue | null | undefined {
    const slot = this.#slotOf(key);
    const number = slot === NO_SLOT ? 0 : (this.#slots[slot] as number);
    return number === 0 ? undefined : this.values[number - 1];
  }

  /** Returns the slot that holds a key, or else the empty slot that it would take, or else NO_SLOT. */
  #slotOf(key: Uint8Array): number {
    if (key.length > KEY_BYTES_MAX) return NO_SLOT;
    const slots = this.#slots;
    const hash = hashEncodedKey(key, 0, key.length);
    for (let probe = 0; probe < PROBES_MAX; probe++) {
      const slot = (hash + probe) & (slots.length - 1);
      const number = slots[slot] as number;
      if (number === 0) return slot;
      const other = this.keys[number - 1] as Uint8Array;
      if (other === key || compareArrays(other, key) === 0) return slot;
    }
    return NO_SLOT;
  }
}
