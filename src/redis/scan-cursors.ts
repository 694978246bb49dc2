/**
 * The cursors of SCAN. Clients parse a cursor as a 64-bit integer (some as a double), but a position in an ordered
 * keyspace is a key. The server therefore stores the key and hands out a number for it. Scans that stop at the same key
 * share a number.
 *
 * The table is bounded. It first evicts the cursors that are least likely to be used again: by class in this order, and
 * the oldest first within a class.
 *
 *   done     every scan that received the cursor has already continued from its successor
 *   begun    the result of a first step: many clients stop there, and the others would see few keys repeated
 *   going    all other cursors
 *
 * An unknown or evicted number restarts the scan from the beginning, so a scan may repeat keys but never misses one.
 * Numbering starts at a random value, so that a cursor of an earlier process is not mistaken for one of this process.
 */

import { MIB } from '../base/limits.js';
import { type CursorStore, watchName } from './backend.js';

const CURSORS_MAX = 64 * 1024;
/** The memory limit for the stored keys and their string forms. */
const BYTES_MAX = 32 * MIB;
/** The upper bound of the first number. It leaves ample room below 2^53, up to which doubles are exact. */
const FIRST_MAX = 2 ** 52;

interface Cursor {
  readonly number: number;
  readonly key: Uint8Array;
  readonly name: string;
  /** The previous cursor of the scan, or 0. */
  readonly before: number;
  /** The number of scans that received this cursor and have not yet continued from its successor. */
  users: number;
  /** The eviction class that holds this cursor. */
  kind: Map<number, Cursor>;
}

export class ScanCursors implements CursorStore {
  readonly #done = new Map<number, Cursor>();
  readonly #begun = new Map<number, Cursor>();
  readonly #going = new Map<number, Cursor>();
  readonly #byName = new Map<string, Cursor>();
  #bytes = 0;
  #last: number;

  /** `random`: in [0, 1). */
  constructor(random: number) {
    this.#last = 1 + Math.floor(random * FIRST_MAX);
  }

  /**
   * Returns a cursor that resumes after `key`, which is not copied. `before` is the cursor from which this step
   * started, or 0.
   */
  keep(key: Uint8Array, before: number): string {
    const name = watchName(key);
    const known = this.#byName.get(name);
    if (known !== undefined) {
      known.users++;
      this.#moveTo(before === 0 && known.kind !== this.#going ? this.#begun : this.#going, known);
      return String(known.number);
    }
    this.#makeRoom(2 * key.length);
    const kind = before === 0 ? this.#begun : this.#going;
    const cursor = { number: ++this.#last, key, name, before, users: 1, kind };
    kind.set(cursor.number, cursor);
    this.#byName.set(name, cursor);
    this.#bytes += 2 * key.length;
    return String(cursor.number);
  }

  /** Returns the key after which the scan resumes, or undefined to start from the beginning. */
  find(number: number): Uint8Array | undefined {
    const cursor = this.#cursor(number);
    if (cursor === undefined) return undefined;
    const before = this.#cursor(cursor.before);
    if (before !== undefined && before.users > 0 && --before.users === 0) {
      this.#moveTo(this.#done, before);
    }
    return cursor.key;
  }

  /** Like `find`, but does not count as a use of the cursor. */
  keyOf(number: number): Uint8Array | undefined {
    return this.#cursor(number)?.key;
  }

  /** Adds a cursor that another gateway has handed out. `key` is not copied. */
  adopt(number: number, key: Uint8Array): void {
    if (this.#cursor(number) !== undefined) return;
    this.#makeRoom(2 * key.length);
    // The key may already have a number here, so the entry gets a name that no key has.
    const cursor = { number, key, name: `\u0100${number}`, before: 0, users: 1, kind: this.#going };
    this.#going.set(number, cursor);
    this.#byName.set(cursor.name, cursor);
    this.#bytes += 2 * key.length;
  }

  #cursor(number: number): Cursor | undefined {
    return this.#going.get(number) ?? this.#begun.get(number) ?? this.#done.get(number);
  }

  /** Makes the cursor the newest entry of the given eviction class. */
  #moveTo(kind: Map<number, Cursor>, cursor: Cursor): void {
    cursor.kind.delete(cursor.number);
    cursor.kind = kind;
    kind.set(cursor.number, cursor);
  }

  #makeRoom(bytes: number): void {
    for (const kind of [this.#done, this.#begun, this.#going]) {
      for (const cursor of kind.values()) {
        if (this.#byName.size < CURSORS_MAX && this.#bytes + bytes <= BYTES_MAX) return;
        kind.delete(cursor.number);
        this.#byName.delete(cursor.name);
        this.#bytes -= 2 * cursor.key.length;
      }
    }
  }
}
