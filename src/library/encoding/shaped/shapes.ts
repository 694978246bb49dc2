/**
 * Remembers the property names of rows, so that JSON and MessagePack decode faster than with their general decoders.
 * Those spend most of their time on making a string of each name and looking it up. A shaped decoder compares the
 * stored bytes with the names that it expects next, and creates each object with a compiled object literal. The most
 * frequent shapes are compiled as a whole (trace.ts).
 *
 * A shaped decoder never reports an error. It returns undefined for everything that is malformed, unusual or not
 * compiled yet, and the general decoder then gives the result. See docs/internals/decoding.md.
 */

import { ShapeCompiler, TRACE_USES } from './compiler.js';
import { CURSOR, loadRow, ROW_BYTES_MAX } from './row.js';
import { Shape, type Trace } from './shape.js';
import { compileTrace, type Syntax } from './trace.js';

export const DEPTH_MAX = 32;
export const FIELDS_MAX = 64;
/** The limit on a stored name, including its punctuation or its type. */
const NAME_BYTES_MAX = 80;
/** The literal of a shape is compiled at this use. */
const LITERAL_USES = 8;

/** A program that reads fewer rows would lose more to the JIT compiler than it gains. */
export const FIRST_PAUSE_ROWS = 2000;
/**
 * When `#balance` falls below the negative of this, the decoder pauses. Each further pause is twice as long as the
 * last.
 */
const BALANCE_MAX = 1024;
const PAUSE_ROWS_MIN = 256;
export const PAUSE_ROWS_MAX = 16_384;
/**
 * The costs of a call of native code, of scanning a byte, and of a failed attempt, in units of what one recognized name
 * saves.
 */
const CALL_COST = 3;
const BYTES_COST = 1 / 128;
const FAILURE_COST = 2;
/** A recognized name saves this many units if the general decoder is written in JavaScript. */
const SLOW_NAME_GAIN = 4;

/** The shapes of one encoding. All databases and clients of a thread share them. */
export class Shapes {
  readonly #syntax: Syntax;
  readonly #isGeneralFast: boolean;
  readonly #compiler = new ShapeCompiler(LITERAL_USES, () => (this.#top = new Shape()));
  #top = new Shape();
  /** The time that recent rows have saved or lost, in units of what one recognized name saves. */
  #balance = BALANCE_MAX;
  #pauseRows = FIRST_PAUSE_ROWS;
  #nextPauseRows = PAUSE_ROWS_MIN;
  #isForbidden = false;

  /**
   * `isGeneralFast` is true if the general decoder is native code, which reads long strings faster than the shaped one
   * does.
   */
  constructor(syntax: Syntax, isGeneralFast: boolean) {
    this.#isGeneralFast = isGeneralFast;
    this.#syntax = syntax;
  }

  /** The estimated memory of the shapes. */
  get size(): number {
    return this.#compiler.size;
  }

  /** Decodes source[start, start + length), or returns undefined. The result does not refer to `source`. */
  decode(source: Uint8Array, start: number, length: number): unknown {
    if (length > ROW_BYTES_MAX || this.#isForbidden) return undefined;
    this.#compiler.countRow();
    if (this.#pauseRows > 0) {
      this.#pauseRows--;
      return undefined;
    }
    loadRow(source, start, length);
    const value = this.#read();
    const isWhole = value !== undefined && CURSOR.at === length;
    const scanned = Math.min(CURSOR.at, length);
    const cost = CALL_COST * CURSOR.calls + ((scanned * BYTES_COST) | 0);
    const gain = this.#isGeneralFast ? CURSOR.names - cost : SLOW_NAME_GAIN * CURSOR.names;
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
      return this.#syntax.readValue(0, this.#top, 0);
    } catch (error) {
      // A caller that is close to the end of its stack gets a RangeError, which says nothing about later rows.
      this.#isForbidden = !(error instanceof RangeError);
      return undefined;
    }
  }

  /** Ends a pause, and allows a burst of learning. */
  resume(): void {
    this.#pauseRows = 0;
    this.#compiler.refill();
  }

  /** True if `learn` may accept a name now. */
  get mayLearn(): boolean {
    return this.#compiler.mayLearn;
  }

  /**
   * Adds a successor whose name is stored at [at, end) of the row. Returns undefined if the general decoder must read
   * the row.
   */
  learn(shape: Shape, name: string, at: number, end: number): Shape | undefined {
    if (end - at > NAME_BYTES_MAX || shape.fields === FIELDS_MAX) return undefined;
    // A literal takes "__proto__" for the prototype, even where Object.prototype lacks that property. msgpackr assigns
    // properties, which inherited ones can intercept.
    if (name === '__proto__' || name in Object.prototype) return undefined;
    const successor = new Shape(shape, [name], at, end - at);
    const isBranch = shape.first !== undefined;
    this.#compiler.learn(shape, successor);
    const empty = successor.path()[0] as Shape;
    empty.expected = Math.max(empty.expected, successor.fields);
    // A name where another has stood may be data, such as an id. The rest of the row is worth learning only if that
    // name returns.
    return isBranch ? undefined : successor;
  }

  /**
   * Returns the object with these values, or undefined if its shape is too rare to be compiled now. The caller has read
   * the fields after the shape `from` without a trace.
   */
  objectOf(shape: Shape, values: unknown[], from: Shape): object | undefined {
    shape.uses++;
    if (shape.make === undefined) return this.#compiler.compileLiteral(shape)?.(values);
    if (shape.uses >= TRACE_USES) this.#compileTrace(shape, values, from);
    return shape.make(values);
  }

  #compileTrace(last: Shape, values: unknown[], from: Shape): void {
    last.uses = 0;
    // If another trace has given up at `from`, the new one can take over only after the next name has been looked up.
    const isFirst = from.fields === 0 && from.trace === undefined;
    const start = isFirst ? 0 : from.fields + 1;
    if (start >= last.fields) return;
    const generate = (): Trace => compileTrace(this.#syntax, last, start, values);
    this.#compiler.compileTrace(last.path()[start] as Shape, last.fields, generate);
  }
}
