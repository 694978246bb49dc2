/**
 * A cache of keys that are known to exist without an expiry, including pending changes. A write over such a key does
 * not change the key count, so it can skip the existence check. That check searches memtables or table blocks and costs
 * as much as the rest of a SET, whereas this cache usually touches one CPU cache line.
 *
 * The cache is four-way set-associative. A key can be only in the set of slots that its hash selects:
 *
 *   slot:  length u8 | key | padding to 32 bytes     A length of 0 marks an empty slot.
 *   set:   four slots, which fill two cache lines and are used from the first one on
 *
 * Lookups compare the whole key, so there are no false positives. Adding to a full set evicts one of its keys, and long
 * keys are not cached. `hash` may be any number that depends only on the key. The caller must report every write, and
 * must clear the cache when changes are undone.
 */

const SLOT_LOG = 5;
const SLOT_BYTES = 1 << SLOT_LOG;
const KEY_BYTES_MAX = SLOT_BYTES - 1;
const SET_LOG = SLOT_LOG + 2;
const SET_BYTES = 1 << SET_LOG;
/** The table takes 8 MiB. */
const SETS = 1 << 16;
/**
 * An allocation of this size starts 16 bytes after a page boundary, so this offset aligns the sets with pairs of cache
 * lines.
 */
const ALIGNED = SET_BYTES - 16;
const NONE = -1;
/**
 * Up to this many keys are cleared one by one. On a full disk, every refused command adds a key and clears the table.
 */
const LISTED_MAX = 1024;

export class KnownKeys {
  readonly #slots: Uint8Array;
  /** The offsets of the first slots that were filled since the last `clear`. */
  readonly #listed: number[] = [];
  /** The offset within a full set of the slot that was evicted last. It rotates through the slots. */
  #hand = 0;

  constructor() {
    // The operating system commits the pages only when they are first touched.
    const memory = new ArrayBuffer(ALIGNED + SETS * SET_BYTES);
    this.#slots = new Uint8Array(memory, ALIGNED);
  }

  has(key: Uint8Array, hash: number): boolean {
    return this.#find(key, hash) !== NONE;
  }

  /** Records that the key has a value without an expiry. */
  add(key: Uint8Array, hash: number): void {
    const { length } = key;
    if (length === 0 || length > KEY_BYTES_MAX || this.has(key, hash)) return;
    const slots = this.#slots;
    const at = this.#slotToFill(setOf(hash));
    slots[at] = length;
    for (let i = 0; i < length; i++) slots[at + 1 + i] = key[i] as number;
    if (this.#listed.length < LISTED_MAX) this.#listed.push(at);
  }

  /** Returns the offset of the first empty slot of a set, or else of the slot to evict. */
  #slotToFill(set: number): number {
    for (let at = set; at < set + SET_BYTES; at += SLOT_BYTES) if (this.#slots[at] === 0) return at;
    this.#hand = (this.#hand + SLOT_BYTES) % SET_BYTES;
    return set + this.#hand;
  }

  /** Records that the key has been deleted or has got an expiry. */
  remove(key: Uint8Array, hash: number): void {
    const at = this.#find(key, hash);
    if (at !== NONE) this.#slots[at] = 0;
  }

  clear(): void {
    if (this.#listed.length === LISTED_MAX) this.#slots.fill(0);
    for (const at of this.#listed.splice(0)) this.#slots[at] = 0;
  }

  /** Returns the offset of the key's slot, or NONE. */
  #find(key: Uint8Array, hash: number): number {
    const { length } = key;
    // The empty key and long keys are never cached.
    if (length === 0 || length > KEY_BYTES_MAX) return NONE;
    const set = setOf(hash);
    for (let at = set; at < set + SET_BYTES; at += SLOT_BYTES) if (this.#isAt(at, key)) return at;
    return NONE;
  }

  #isAt(at: number, key: Uint8Array): boolean {
    const slots = this.#slots;
    const { length } = key;
    if (slots[at] !== length) return false;
    // The comparison runs backwards, because different keys share a prefix more often than a suffix.
    for (let i = length - 1; i >= 0; i--) if (slots[at + 1 + i] !== key[i]) return false;
    return true;
  }
}

/** Returns the offset of the set of slots for this hash. */
function setOf(hash: number): number {
  return (hash & (SETS - 1)) << SET_LOG;
}
