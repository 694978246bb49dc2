/**
 * Compiles a frequent shape of `object` into straight-line code. Each field has a fast path for the type that it had in
 * a sample, and leaves any other tag to the general reader. This is the trace of { user: 'ann' }:
 *
 *   (at, v, depth) => {
 *     const view = ROW.view;
 *     let tag, textAt = ROW.textAt;
 *     let v0; tag = view.getUint8(at);
 *     if (tag < 128) { v0 = ROW.text.substring(textAt, textAt += tag); at += 1; }
 *     else { ROW.at = at; ROW.textAt = textAt; v0 = readValue(depth); at = ROW.at; textAt = ROW.textAt; }
 *     ROW.at = at; ROW.textAt = textAt;
 *     return {"user": v0};
 *   }
 *
 * The only stored data in the code are the quoted names of the literal.
 */

import { literalOf } from '../shaped/compiler.js';
import { compile } from '../shaped/row.js';
import type { Trace } from '../shaped/shape.js';
import { ROW } from './cursor.js';
import { FALSE, FLOAT_64, INT_16, INT_32, SHAPED, SMALL_INTEGER, TRUE } from './format.js';

/** The code of a condition on `tag`, the code of the value, and the bytes that the value takes in the body. */
type FastPath = readonly [condition: string, value: string, bytes: number];

const STRING_PATHS: readonly FastPath[] = [[`tag < ${SMALL_INTEGER}`, 'ROW.text.substring(textAt, textAt += tag)', 1]];
const BOOLEAN_PATHS: readonly FastPath[] = [[`tag === ${FALSE} || tag === ${TRUE}`, `tag === ${TRUE}`, 1]];
const FLOAT_PATHS: readonly FastPath[] = [[`tag === ${FLOAT_64}`, 'view.getFloat64(at + 1, true)', 9]];
const INTEGER_PATHS: readonly FastPath[] = [
  [`tag >= ${SMALL_INTEGER} && tag < ${SHAPED}`, `tag - ${SMALL_INTEGER}`, 1],
  [`tag === ${INT_16}`, 'view.getInt16(at + 1, true)', 3],
  [`tag === ${INT_32}`, 'view.getInt32(at + 1, true)', 5],
];

function fastPathsOf(sample: unknown): readonly FastPath[] {
  if (typeof sample === 'number') return (sample | 0) === sample ? INTEGER_PATHS : FLOAT_PATHS;
  return typeof sample === 'string' ? STRING_PATHS : typeof sample === 'boolean' ? BOOLEAN_PATHS : [];
}

/** `sample` has a value for each name. @throws EvalError if the process forbids code generation */
export function compileObjectTrace(
  names: readonly string[],
  sample: readonly unknown[],
  readValue: (depth: number) => unknown,
): Trace {
  const steps = sample.map((value, i) => {
    const paths = fastPathsOf(value).map(
      ([test, code, bytes]) => `if (${test}) { v${i} = ${code}; at += ${bytes}; } else`,
    );
    return `
      let v${i}; tag = view.getUint8(at);
      ${paths.join(' ')}
      { ROW.at = at; ROW.textAt = textAt; v${i} = readValue(depth); at = ROW.at; textAt = ROW.textAt; }`;
  });
  const code = `
    const [ROW, readValue] = constants;
    return (at, v, depth) => {
      const view = ROW.view;
      let tag, textAt = ROW.textAt;
      ${steps.join('')}
      ROW.at = at; ROW.textAt = textAt;
      return ${literalOf(names, (field) => `v${field}`)};
    }`;
  return (compile('constants', code) as (constants: unknown[]) => Trace)([ROW, readValue]);
}
