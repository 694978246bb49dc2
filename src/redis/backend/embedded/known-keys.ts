/**
 * Keys of which it is known that they are there and do not expire, pending changes included: a write over one of them
 * need not look whether it changes the count of keys. What it would look at, the index of a memtable or blocks of tables,
 * costs as much as the rest of a SET; here it is one line of memory.
 *
 *   slot:   length u8 | key | unused, to 32 bytes;   length 0: none
 *   pair:   two slots, one line of memory, for the keys of some hashes; nowhere else is a key looked for
 *
 * The key itself is compared, so the answer is never wrong. In a full pair one of two makes room. Long keys are not kept.
 * `hash` is any number that depends on the key alone.
 * Its owner tells of every write, and forgets everything when changes are taken back.
 */

const SLOT_LOG = 5;
const SLOT_BYTES = 1 << SLOT_LOG;
const KEY_BYTES_MAX = SLOT_BYTES - 1;
/** 8 MiB. */
const PAIRS = 1 << 17;
/** Memory of this size begins 16 bytes behind a page: from here on a pair is one line. */
const ALIGNED = 48;
const NONE = -1;

export class KnownKeys {
  readonly #slots: Uint8Array;
  #isEmpty: boolean;
  /** The slot that makes room next in a full pair. */
  #hand: number;

  constructor() {
    // Memory that is never touched is never there.
    const memory = new ArrayBuffer(ALIGNED + 2 * PAIRS * SLOT_BYTES);
    this.#slots = new Uint8Array(memory, ALIGNED);
    this.#isEmpty = true;
    this.#hand = 0;
  }

  has(key: Uint8Array, hash: number): boolean {
    return this.#find(key, hash) !== NONE;
  }

  /** It has got a value that does not expire. */
  add(key: Uint8Array, hash: number): void {
    const { length } = key;
    if (length === 0 || length > KEY_BYTES_MAX || this.has(key, hash)) return;
    const slots = this.#slots;
    let at = pairOf(hash);
    if (slots[at] !== 0) {
      if (slots[at + SLOT_BYTES] === 0) at += SLOT_BYTES;
      else at += this.#hand ^= SLOT_BYTES;
    }
    slots[at] = length;
    for (let i = 0; i < length; i++) slots[at + 1 + i] = key[i] as number;
    this.#isEmpty = false;
  }

  /** It is gone, or will be. */
  remove(key: Uint8Array, hash: number): void {
    const at = this.#find(key, hash);
    if (at !== NONE) this.#slots[at] = 0;
  }

  clear(): void {
    if (!this.#isEmpty) this.#slots.fill(0);
    this.#isEmpty = true;
  }

  /** The slot of the key, or NONE. */
  #find(key: Uint8Array, hash: number): number {
    const { length } = key;
    // No key, or one that is not kept.
    if (length === 0 || length > KEY_BYTES_MAX) return NONE;
    const at = pairOf(hash);
    if (this.#isAt(at, key)) return at;
    return this.#isAt(at + SLOT_BYTES, key) ? at + SLOT_BYTES : NONE;
  }

  #isAt(at: number, key: Uint8Array): boolean {
    const slots = this.#slots;
    const { length } = key;
    if (slots[at] !== length) return false;
    // Backwards: keys that meet here share their beginning more often than their end.
    for (let i = length - 1; i >= 0; i--) if (slots[at + 1 + i] !== key[i]) return false;
    return true;
  }
}

/** Offset of the two slots of the keys with this hash. */
function pairOf(hash: number): number {
  return (hash & (PAIRS - 1)) << (SLOT_LOG + 1);
}
