/**
 * The search for assignments in the source of a function of `modify`. Each assignment here stores the value that its
 * field has already.
 */

import { expect, it } from 'vitest';
import { type Modifier, resultOf } from '../../../src/engine/txn/modify-function.js';

const decode = (): unknown => ({
  größe: true,
  ids: [0],
  seen: { 0: true, ']': true },
  items: [{ id: ')', done: true }],
});

/** The test runner would reformat a function that is written as code. */
const run = (source: string): unknown => resultOf((0, eval)(source) as Modifier, decode);

it.each([
  `(r) => r.items.find((x) => x.id === ')').done = true`,
  `(r) => r.items\n  .find((x) => /\\)/.test(x.id))\n  .done = true`,
  `(r) => r.items.at(Number('0')).done = true`,
  `(r) => r.seen[r.ids[0]] = true`,
  `(r) => r.seen[']'] ||= true`,
  `(r) => r.größe = true`,
  `(/* row */ r) => (r.größe = true)`,
  `(ü) => ü.größe = true`,
  `$ => delete $.missing`,
])('refuses %j', (source) => {
  expect(() => run(source)).toThrow('changed its argument in place');
});

it.each([
  `(r) => { let n = 0; for (const id of r.ids) n += id; return n === 0; }`,
  `(r) => { let n; if (r.items.some((x) => x.done)) [n] = [true]; return n; }`,
  `(r) => { let n = 0; // Count r.\n n += 1; /* delete */ r.größe; return n > 0; }`,
  `(r) => { const für = {}; für.done = r.größe; return für.done; }`,
  `(r) => r.ids[0] <= 0 && r.ids[0] >= 0 && r.ids[0] == 0 && r.ids[0] != 1`,
])('accepts %j', (source) => {
  expect(run(source)).toBe(true);
});
