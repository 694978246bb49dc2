/**
 * Decides when the decoders of `json`, `msgpack` and `object` learn a shape (shape.ts) and generate code for it, and
 * bounds the memory and the time that this takes. A shape first gets a compiled object literal. If it stays frequent,
 * it gets a trace, which reads its values too. See docs/internals/decoding.md.
 */

import { MIB } from '../../../base/limits.js';
import { compile } from './row.js';
import type { ObjectMaker, Shape, Trace } from './shape.js';

/** A shape gets its trace after this many uses of its literal. */
export const TRACE_USES = 2000;

/** All shapes are dropped when their estimated memory reaches this size. */
export const SIZE_MAX = 4 * MIB;
/** The estimates for a shape, for each of its stored bytes, for a compiled literal, and for each field of that. */
const SHAPE_SIZE = 384;
const SHAPE_BYTE_SIZE = 6;
const LITERAL_SIZE = 2048;
const FIELD_SIZE = 128;
/** The same for a trace, including its machine code. */
const TRACE_SIZE = 4096;
const TRACE_FIELD_SIZE = 1024;

/**
 * A decoder learns one shape, compiles one literal and compiles one trace in this many rows. Each has a token bucket of
 * BURST_ROWS.
 */
const ROWS_PER_SHAPE = 16;
const ROWS_PER_LITERAL = 512;
const ROWS_PER_TRACE = 4096;
const BURST_ROWS = 32_768;

/** Returns the code of an object literal. No name may be `__proto__`, which a literal takes for the prototype. */
export function literalOf(names: readonly string[], valueOf: (field: number) => string): string {
  return `{${names.map((name, i) => `${JSON.stringify(name)}:${valueOf(i)}`).join()}}`;
}

/** Each decoder has one compiler, which all databases and clients of a thread share. */
export class ShapeCompiler {
  /** The estimated memory of the shapes, including those that have been replaced. */
  size = 0;
  readonly #literalUses: number;
  readonly #dropShapes: () => void;
  /** The token buckets. Each decoded row adds one token. */
  #learnRows = BURST_ROWS;
  #literalRows = BURST_ROWS;
  #traceRows = BURST_ROWS;

  /** A shape gets its literal at the use `literalUses`. `dropShapes` must make the decoder forget all its shapes. */
  constructor(literalUses: number, dropShapes: () => void) {
    this.#literalUses = literalUses;
    this.#dropShapes = dropShapes;
  }

  countRow(): void {
    if (this.#learnRows < BURST_ROWS) this.#learnRows++;
    if (this.#literalRows < BURST_ROWS) this.#literalRows++;
    if (this.#traceRows < BURST_ROWS) this.#traceRows++;
  }

  /** Allows a burst of learning and compiling. */
  refill(): void {
    this.#learnRows = this.#literalRows = this.#traceRows = BURST_ROWS;
  }

  /** True if the decoder may call `learn` now. */
  get mayLearn(): boolean {
    return this.#learnRows >= ROWS_PER_SHAPE;
  }

  /** Adds a successor to a shape. */
  learn(shape: Shape, successor: Shape): void {
    this.#learnRows -= ROWS_PER_SHAPE;
    shape.add(successor);
    this.#grow(SHAPE_SIZE + SHAPE_BYTE_SIZE * successor.length);
  }

  /** Sets `shape.make`, unless the shape is too rare for that now. @throws EvalError if the process forbids that */
  compileLiteral(shape: Shape): ObjectMaker | undefined {
    if (shape.uses < this.#literalUses || this.#literalRows < ROWS_PER_LITERAL) return undefined;
    this.#literalRows -= ROWS_PER_LITERAL;
    shape.uses = 0;
    shape.make = compile('v', `return ${literalOf(shape.allNames(), (field) => `v[${field}]`)}`) as ObjectMaker;
    this.#grow(LITERAL_SIZE + FIELD_SIZE * shape.fields);
    return shape.make;
  }

  /**
   * Sets `start.trace` to the result of `generate`, unless too many traces have been compiled recently. `fields` is the
   * size of the objects that the trace creates.
   */
  compileTrace(start: Shape, fields: number, generate: () => Trace): void {
    if (this.#traceRows < ROWS_PER_TRACE) return;
    this.#traceRows -= ROWS_PER_TRACE;
    start.trace = generate();
    this.#grow(TRACE_SIZE + TRACE_FIELD_SIZE * fields);
  }

  /** After all shapes have been dropped, the decoder learns again those that are still in use. */
  #grow(size: number): void {
    this.size += size;
    if (this.size < SIZE_MAX) return;
    this.#dropShapes();
    this.size = 0;
    this.refill();
  }
}
