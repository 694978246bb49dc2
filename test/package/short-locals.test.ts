import { expect, it } from 'vitest';
import { withShortLocals } from '../../scripts/build/short-locals.mjs';

const CODE = `
var a = 100;
function run(input, { limit = 2, other: renamed, ...others }) {
  const helper = (value) => value + limit + a;
  const Local = class { #secret = input; read(input2) { return this.#secret + input2; } };
  let total = 0, found;
  outer: for (const [position, item] of [1, 2].entries()) { total += position + item; continue outer; }
  ({ found = 7 } = others);
  try { throw input; } catch (error) { total += error; }
  return { total, found, [renamed]: helper(input), input: new Local().read(1), others, names: [helper.name, Local.name, run.name] };
}
return run(1, { other: 'key', total: 3 });`;

it('renames parameters and local variables, and changes neither results nor the names of functions', () => {
  const short = withShortLocals(CODE);
  expect(new Function(short)()).toEqual(new Function(CODE)());
  expect(short).not.toMatch(/\b(renamed|position|item|error|value|input2)\b/);
});
