/**
 * Remembers the property names of rows, so that JSON and MessagePack decode faster than with their general decoders. Those spend most of
 * their time on making a string of each name and looking it up. A shaped decoder compares the stored bytes with the names that it expects
 * next, and creates each object with a compiled object literal.
 *
 * A shaped decoder never reports an error. It returns undefined for everything that is malformed, unusual or not compiled yet, and the
 * general decoder then gives the result. See docs/internals/decoding.md.
 */
import { MIB } from '../../base/limits.js';
import { compile, CURSOR, loadRow, ROW_BYTES_MAX, VIEW } from './row.js';

export const DEPTH_MAX = 32;
export const FIELDS_MAX = 64;
/** The limit on a stored name, including its quotes or its type. */
const NAME_BYTES_MAX = 80;
/** A shape has at most this many successors. A further one replaces the last of them. */
const SUCCESSORS_MAX = 24;
/** A shape is compiled at this use. */
const USES_MIN = 8;

/** All shapes are dropped when their estimated memory reaches this size. */
export const SIZE_MAX = 4 * MIB;
/** The estimates for a name with its inner shape, for each of its bytes, for a compiled literal, and for each field of that. */
const NAME_SIZE = 320;
const NAME_BYTE_SIZE = 4;
const LITERAL_SIZE = 2048;
const FIELD_SIZE = 128;

/** The decoder learns one name and compiles one shape in this many rows. It can save up for a burst of BURST_ROWS. */
const ROWS_PER_NAME = 16;
const ROWS_PER_COMPILE = 512;
const BURST_ROWS = 32_768;

/** A program that reads fewer rows would lose more to the JIT compiler than it gains. */
export const FIRST_PAUSE_ROWS = 2000;
/** When `#balance` falls below the negative of this, the decoder pauses. Each pause in a row is twice as long as the one before. */
const BALANCE_MAX = 1024;
const PAUSE_ROWS_MIN = 256;
export const PAUSE_ROWS_MAX = 16_384;
/** The costs of a call of native code, of scanning a byte, and of a failed attempt, in units of what one recognized name saves. */
const CALL_COST = 3;
const BYTES_COST = 1 / 128;
const FAILURE_COST = 2;

type ObjectMaker = (values: unknown[]) => object;

/** The names with which an object begins. */
export class Shape {
  readonly parent: Shape | undefined;
  /** The last name. */
  readonly name: string;
  readonly fields: number;
  /** The stored form of that name: its length, its first bytes under a mask, and its other words, of which the last may overlap. */
  readonly length: number;
  readonly mask: number;
  readonly head: number;
  readonly words: number[] = [];
  /** The first successor, and the next successor of the same parent. Frequent ones move to the front. */
  first: Shape | undefined = undefined;
  next: Shape | undefined = undefined;
  /** The empty shape of the objects within the value of the last name. */
  inner: Shape | undefined = undefined;
  /** In an empty shape, the most fields that one of its objects has had. */
  expected = 0;
  make: ObjectMaker | undefined = undefined;
  uses = 0;

  constructor(parent?: Shape, name = '', at = 0, length = 0) {
    this.parent = parent;
    this.name = name;
    this.fields = parent === undefined ? 0 : parent.fields + 1;
    this.length = length;
    this.mask = length >= 4 ? -1 : (1 << (8 * length)) - 1;
    this.head = VIEW.getInt32(at, true) & this.mask;
    for (let i = 4; i < length; i += 4)
      this.words.push(VIEW.getInt32(at + Math.min(i, length - 4), true));
  }

  /** Returns the successor whose name is stored at this offset of the row. */
  successorAt(at: number): Shape | undefined {
    const head = VIEW.getInt32(at, true);
    let before: Shape | undefined;
    for (let shape = this.first; shape !== undefined; before = shape, shape = shape.next) {
      if ((head & shape.mask) !== shape.head || !shape.#hasWordsAt(at)) continue;
      if (before !== undefined && before !== this.first) {
        before.next = shape.next;
        shape.next = this.first;
        this.first = shape;
      }
      return shape;
    }
    return undefined;
  }

  #hasWordsAt(at: number): boolean {
    const { words, length } = this;
    const last = words.length - 1;
    for (let i = 0; i < last; i++)
      if (VIEW.getInt32(at + 4 + 4 * i, true) !== words[i]) return false;
    return last < 0 || VIEW.getInt32(at + length - 4, true) === words[last];
  }

  /** Adds a successor at the end, where a name that never returns is the next to be replaced. */
  add(successor: Shape): void {
    let last = this.first;
    for (let count = 2; last?.next !== undefined && count < SUCCESSORS_MAX; count++)
      last = last.next;
    if (last === undefined) this.first = successor;
    else last.next = successor;
  }
}

/** Reads the value at an offset of the row, and leaves the cursor after it. `place` is the shape whose last name it belongs to. */
export type ValueReader = (at: number, place: Shape, depth: number) => unknown;

/** The shapes of one encoding. All databases and clients of a thread share them. */
export class Shapes {
  /** The estimated memory of the shapes, including those that have been replaced. */
  size = 0;
  readonly #readValue: ValueReader;
  readonly #hasFastText: boolean;
  #top = new Shape();
  /** The rows that the decoder has saved up for learning and for compiling. */
  #learnRows = BURST_ROWS;
  #compileRows = BURST_ROWS;
  /** The time that recent rows have saved or lost, in units of what one recognized name saves. */
  #balance = BALANCE_MAX;
  #pauseRows = FIRST_PAUSE_ROWS;
  #nextPauseRows = PAUSE_ROWS_MIN;
  #isForbidden = false;

  /** `hasFastText` is true if the general decoder reads long strings faster than the shaped one does. */
  constructor(readValue: ValueReader, hasFastText: boolean) {
    this.#hasFastText = hasFastText;
    this.#readValue = readValue;
  }

  /** Decodes source[start, start + length), or returns undefined. The result does not refer to `source`. */
  decode(source: Uint8Array, start: number, length: number): unknown {
    if (length > ROW_BYTES_MAX || this.#isForbidden) return undefined;
    if (this.#learnRows < BURST_ROWS) this.#learnRows++;
    if (this.#compileRows < BURST_ROWS) this.#compileRows++;
    if (this.#pauseRows > 0) {
      this.#pauseRows--;
      return undefined;
    }
    loadRow(source, start, length);
    const value = this.#read();
    const isWhole = value !== undefined && CURSOR.at === length;
    const cost = CALL_COST * CURSOR.calls + ((length * BYTES_COST) | 0);
    const gain = CURSOR.names - (this.#hasFastText ? cost : 0);
    this.#account(isWhole ? gain : -FAILURE_COST - CURSOR.names - cost);
    return isWhole ? value : undefined;
  }

  #account(gain: number): void {
    this.#balance += gain;
    if (this.#balance >= BALANCE_MAX) {
      this.#balance = BALANCE_MAX;
      this.#nextPauseRows = PAUSE_ROWS_MIN;
    } else if (this.#balance < -BALANCE_MAX) {
      this.#balance = 0;
      this.#pauseRows = this.#nextPauseRows;
      this.#nextPauseRows = Math.min(2 * this.#pauseRows, PAUSE_ROWS_MAX);
    }
  }

  #read(): unknown {
    try {
      return this.#readValue(0, this.#top, 0);
    } catch (error) {
      // A caller that is close to the end of its stack gets a RangeError, which says nothing about later rows.
      this.#isForbidden = !(error instanceof RangeError);
      return undefined;
    }
  }

  /** Ends a pause, and allows a burst of learning. */
  resume(): void {
    this.#pauseRows = 0;
    this.#learnRows = this.#compileRows = BURST_ROWS;
  }

  /** True if `learn` may accept a name now. */
  get mayLearn(): boolean {
    return this.#learnRows >= ROWS_PER_NAME;
  }

  /** Adds a successor whose name is stored at [at, end) of the row. Returns undefined if the general decoder must read that name. */
  learn(shape: Shape, name: string, at: number, end: number): Shape | undefined {
    if (end - at > NAME_BYTES_MAX || shape.fields === FIELDS_MAX) return undefined;
    // A literal takes "__proto__" for the prototype, even where Object.prototype lacks that property. msgpackr assigns properties, which
    // inherited ones can intercept.
    if (name === '__proto__' || name in Object.prototype) return undefined;
    this.#learnRows -= ROWS_PER_NAME;
    const successor = new Shape(shape, name, at, end - at);
    shape.add(successor);
    this.#grow(NAME_SIZE + NAME_BYTE_SIZE * (end - at));
    return successor;
  }

  /** Returns the object of a shape that has no `make` yet, or undefined if the shape is too rare to be compiled now. */
  makeFirst(shape: Shape, values: unknown[]): object | undefined {
    if (shape.uses < USES_MIN) shape.uses++;
    if (shape.uses < USES_MIN || this.#compileRows < ROWS_PER_COMPILE) return undefined;
    this.#compileRows -= ROWS_PER_COMPILE;
    const fields: string[] = [];
    for (let field = shape; field.parent !== undefined; field = field.parent)
      fields.unshift(`${JSON.stringify(field.name)}:v[${field.fields - 1}]`);
    shape.make = compile('v', `{${fields.join()}}`) as ObjectMaker;
    this.#grow(LITERAL_SIZE + FIELD_SIZE * fields.length);
    return shape.make(values);
  }

  /** Adds to the estimated memory, and drops all shapes at the limit. The decoder then learns again those that are still in use. */
  #grow(size: number): void {
    this.size += size;
    if (this.size < SIZE_MAX) return;
    this.#top = new Shape();
    this.size = 0;
    this.resume();
  }
}
