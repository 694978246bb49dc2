/**
 * Compiles the most frequent shape of an object into straight-line code, which takes about a fifth less time than a
 * walk of the tree. A trace compares each stored name with the one that it expects, and keeps the values in variables.
 * At the first difference, it hands the values that it has read to the walk, so no value is decoded twice. This is the
 * trace of {"id":7,"user":"ann"}:
 *
 *   (at, v, depth, count) => {
 *     let v0, v1, fields = 0;
 *     miss: {
 *       if (count < 1 || VIEW.getInt32(at, true) !== c0 || VIEW.getInt32(at + 2, true) !== c1) break miss;
 *       v0 = readNumber(at += 6, c2, depth); if (v0 === undefined && !passUndefined(at)) return undefined;
 *       at = CURSOR.at; fields = 1;
 *       // The same for "user".
 *       if (passEnd(at, fields, count)) return {"id": v0, "user": v1};
 *     }
 *     return readFields(at, path[fields], [v0, v1], depth, count);
 *   }
 *
 * The only stored data in the code are the quoted names of the literal. The bytes of the names and the shapes are
 * constants of the closure.
 */

import { literalOf } from './compiler.js';
import { compile, CURSOR, VIEW } from './row.js';
import type { Shape, Trace } from './shape.js';

/**
 * Reads the value at an offset of the row, and leaves the cursor after it. `place` is the shape whose last name it
 * belongs to.
 */
export type ValueReader = (at: number, place: Shape, depth: number) => unknown;

/** The functions of one encoding. Each reader returns undefined if the general decoder must read the row. */
export interface Syntax {
  readonly readValue: ValueReader;
  /** These two accept any value too, but are faster for their own type. */
  readonly readString: ValueReader;
  readonly readNumber: ValueReader;
  /** If the value at this offset is a stored `undefined`, this moves the cursor past it and returns true. */
  readonly passUndefined: (at: number) => boolean;
  /**
   * If the object ends at this offset, after this many fields, this moves the cursor past that end and returns true.
   */
  readonly passEnd: (at: number, fields: number, count: number) => boolean;
  /** Like a Trace, but walks the tree from `shape` on. It reads at least one field before it enters a trace. */
  readonly readFields: (
    at: number,
    shape: Shape,
    values: unknown[],
    depth: number,
    count: number,
  ) => object | undefined;
}

/** The first `start` values are in the array `v`, and the others are in variables. */
const valueOf = (field: number, start: number): string => (field < start ? `v[${field}]` : `v${field}`);

/**
 * Compiles the trace that leads from the first `start` fields of `last` to its end. `sample` has the types that its
 * values will have.
 */
export function compileTrace(syntax: Syntax, last: Shape, start: number, sample: unknown[]): Trace {
  const path = last.path();
  const constants: unknown[] = [];
  const constant = (value: unknown): string => `c${constants.push(value) - 1}`;
  const steps = path.slice(start + 1).map((shape) => stepOf(shape, sample, constant));
  const values = Array.from({ length: last.fields }, (_, i) => valueOf(i, start));
  // The spare elements save the walk from growing the array.
  const spare = ',undefined'.repeat(Math.max(0, (path[0] as Shape).expected - last.fields));
  const code = `
    const [VIEW, CURSOR, path, ${constants.map((_, i) => `c${i}`).join()}] = constants;
    const { readValue, readString, readNumber, passUndefined, passEnd, readFields } = syntax;
    return (at, v, depth, count) => {
      let ${values.slice(start).join()}, fields = ${start};
      CURSOR.names += ${steps.length};
      miss: {
        ${steps.join('')}
        if (passEnd(at, fields, count)) return ${literalOf(last.allNames(), (field) => valueOf(field, start))};
      }
      CURSOR.names -= ${last.fields} - fields;
      return readFields(at, path[fields], [${values.join()}${spare}], depth, count);
    }`;
  const bind = compile('syntax,constants', code) as (syntax: Syntax, constants: unknown[]) => Trace;
  return bind(syntax, [VIEW, CURSOR, path, ...constants]);
}

/** Returns the code that reads the last field of a shape. */
function stepOf(shape: Shape, sample: unknown[], constant: (value: unknown) => string): string {
  const { fields, length, mask, head, words } = shape;
  const differences = [
    `count < ${fields}`,
    `(VIEW.getInt32(at, true) & ${mask}) !== ${constant(head)}`,
    ...words.map((word, i) => `VIEW.getInt32(at + ${Math.min(4 + 4 * i, length - 4)}, true) !== ${constant(word)}`),
  ];
  const type = typeof sample[fields - 1];
  const read = type === 'string' ? 'readString' : type === 'number' ? 'readNumber' : 'readValue';
  const value = `v${fields - 1}`;
  return `
    if (${differences.join(' || ')}) break miss;
    ${value} = ${read}(at += ${length}, ${constant(shape)}, depth);
    if (${value} === undefined && !passUndefined(at)) return undefined;
    at = CURSOR.at; fields = ${fields};`;
}
