/**
 * The cursors of SCAN. Clients take them for 64-bit numbers (some for doubles), while a place in an ordered keyspace is
 * a key; so a cursor is the number of a key that is kept here. Scans that stop at the same key share a number.
 *
 * There is room for so many. Those leave first that probably nobody comes back with, the oldest of each kind first:
 *
 *   done     whoever got it has gone on from the next one
 *   begun    the end of a first step: many clients want no more, and for the others little is to be told again
 *   going    all others
 *
 * A number that is not known (any more) stands for the beginning: a scan then tells keys again rather than leave some
 * out. Numbers begin at a random place, so that one of an earlier process is not taken for one of this.
 */
import { MIB } from '../base/limits.js';
import { type CursorStore, watchName } from './backend.js';

const CURSORS_MAX = 64 * 1024;
/** Of keys and their names. */
const BYTES_MAX = 32 * MIB;
/** Doubles are exact far beyond what is counted up from here. */
const FIRST_MAX = 2 ** 52;

interface Cursor {
  readonly number: number;
  readonly key: Uint8Array;
  readonly name: string;
  /** The cursor that its scan was at before; 0: none. */
  readonly before: number;
  /** Scans that were given it and have not gone on from the next one. */
  users: number;
  /** The kind that it is in. */
  kind: Map<number, Cursor>;
}

export class ScanCursors implements CursorStore {
  readonly #done: Map<number, Cursor>;
  readonly #begun: Map<number, Cursor>;
  readonly #going: Map<number, Cursor>;
  readonly #byName: Map<string, Cursor>;
  #bytes: number;
  #last: number;

  /** `random`: in [0, 1). */
  constructor(random: number) {
    this.#done = new Map();
    this.#begun = new Map();
    this.#going = new Map();
    this.#byName = new Map();
    this.#bytes = 0;
    this.#last = 1 + Math.floor(random * FIRST_MAX);
  }

  /** A cursor that goes on after `key`, which is kept as it is. `before`: where this step went on from; 0: it began. */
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

  /** The key after which to go on; undefined: from the beginning. */
  find(number: number): Uint8Array | undefined {
    const cursor = this.#cursor(number);
    if (cursor === undefined) return undefined;
    const before = this.#cursor(cursor.before);
    if (before !== undefined && before.users > 0 && --before.users === 0) {
      this.#moveTo(this.#done, before);
    }
    return cursor.key;
  }

  #cursor(number: number): Cursor | undefined {
    return this.#going.get(number) ?? this.#begun.get(number) ?? this.#done.get(number);
  }

  /** To the end of its line. */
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
