/**
 * Remembers the property names of rows, so that JSON and MessagePack decode faster than with their general decoders.
 * Those spend most of their time on making a string of each name and looking it up. A shaped decoder compares the
 * stored bytes with the names that it expects next, and creates each object with a compiled object literal. The most
 * frequent shapes are compiled as a whole (trace.ts).
 *
 * A shaped decoder never reports an error. It returns undefined for everything that is malformed, unusual or not
 * compiled yet, and the general decoder then gives the result. See docs/internals/decoding.md.
 */

import { MIB } from '../../../base/limits.js';
import { compile, CURSOR, loadRow, ROW_BYTES_MAX } from './row.js';
import { type ObjectMaker, Shape } from './shape.js';
import { compileTrace, literalOf, type Syntax } from './trace.js';

export const DEPTH_MAX = 32;
export const FIELDS_MAX = 64;
/** The limit on a stored name, including its punctuation or its type. */
const NAME_BYTES_MAX = 80;
/** The literal of a shape is compiled at this use, and its trace after this many further uses. */
const USES_MIN = 8;
export const TRACE_USES = 2000;

/** All shapes are dropped when their estimated memory reaches this size. */
export const SIZE_MAX = 4 * MIB;
/**
 * The estimates for a name with its inner shape, for each of its bytes, for a compiled literal, and for each field of
 * that.
 */
const NAME_SIZE = 320;
const NAME_BYTE_SIZE = 4;
const LITERAL_SIZE = 2048;
const FIELD_SIZE = 128;
/** The same for a trace, including its machine code. */
const TRACE_SIZE = 4096;
const TRACE_FIELD_SIZE = 1024;

/**
 * The decoder learns one name, compiles one literal and compiles one trace in this many rows. Each has a token bucket
 * of BURST_ROWS.
 */
const ROWS_PER_NAME = 16;
const ROWS_PER_COMPILE = 512;
const ROWS_PER_TRACE = 4096;
const BURST_ROWS = 32_768;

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
  /** The estimated memory of the shapes, including those that have been replaced. */
  size = 0;
  readonly #syntax: Syntax;
  readonly #isGeneralFast: boolean;
  #top = new Shape();
  /** The token buckets for learning and compiling. Each decoded row adds one token. */
  #learnRows = BURST_ROWS;
  #compileRows = BURST_ROWS;
  #traceRows = BURST_ROWS;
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

  /** Decodes source[start, start + length), or returns undefined. The result does not refer to `source`. */
  decode(source: Uint8Array, start: number, length: number): unknown {
    if (length > ROW_BYTES_MAX || this.#isForbidden) return undefined;
    if (this.#learnRows < BURST_ROWS) this.#learnRows++;
    if (this.#compileRows < BURST_ROWS) this.#compileRows++;
    if (this.#traceRows < BURST_ROWS) this.#traceRows++;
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
    this.#learnRows = this.#compileRows = this.#traceRows = BURST_ROWS;
  }

  /** True if `learn` may accept a name now. */
  get mayLearn(): boolean {
    return this.#learnRows >= ROWS_PER_NAME;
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
    this.#learnRows -= ROWS_PER_NAME;
    const successor = new Shape(shape, name, at, end - at);
    const isBranch = shape.first !== undefined;
    shape.add(successor);
    const empty = successor.path()[0] as Shape;
    empty.expected = Math.max(empty.expected, successor.fields);
    this.#grow(NAME_SIZE + NAME_BYTE_SIZE * (end - at));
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
    if (shape.make === undefined) return this.#compileLiteral(shape)?.(values);
    if (shape.uses >= TRACE_USES) this.#compileTrace(shape, values, from);
    return shape.make(values);
  }

  #compileLiteral(shape: Shape): ObjectMaker | undefined {
    if (shape.uses < USES_MIN || this.#compileRows < ROWS_PER_COMPILE) return undefined;
    this.#compileRows -= ROWS_PER_COMPILE;
    shape.uses = 0;
    shape.make = compile('v', `return ${literalOf(shape, shape.fields)}`) as ObjectMaker;
    this.#grow(LITERAL_SIZE + FIELD_SIZE * shape.fields);
    return shape.make;
  }

  #compileTrace(last: Shape, values: unknown[], from: Shape): void {
    last.uses = 0;
    // If another trace has given up at `from`, the new one can take over only after the next name has been looked up.
    const isFirst = from.fields === 0 && from.trace === undefined;
    const start = isFirst ? 0 : from.fields + 1;
    if (start >= last.fields || this.#traceRows < ROWS_PER_TRACE) return;
    this.#traceRows -= ROWS_PER_TRACE;
    (last.path()[start] as Shape).trace = compileTrace(this.#syntax, last, start, values);
    this.#grow(TRACE_SIZE + TRACE_FIELD_SIZE * last.fields);
  }

  /**
   * Adds to the estimated memory, and drops all shapes at the limit. The decoder then learns again those that are still
   * in use.
   */
  #grow(size: number): void {
    this.size += size;
    if (this.size < SIZE_MAX) return;
    this.#top = new Shape();
    this.size = 0;
    this.resume();
  }
}
