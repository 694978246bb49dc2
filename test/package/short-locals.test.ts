import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';

const SCRIPT = `${import.meta.dirname}/../../scripts/build/short-locals.mjs`;
const CODE = `
var a = 100;
function run(input, { limit = 2, other: renamed, ...others }) {
  const helper = (value) => value + limit + a;
  const Local = class { #secret = input; read(input2) { return this.#secret + input2; } };
  let total = 0, found, assigned;
  assigned ??= () => total;
  outer: for (const [position, item] of [1, 2].entries()) { total += position + item; continue outer; }
  ({ found = 7 } = others);
  try { throw input; } catch (error) { total += error; }
  const names = [helper.name, Local.name, assigned.name, run.name];
  return { total, found, [renamed]: helper(input), input: new Local().read(1), others, names };
}
return run(1, { other: 'key', total: 3 });`;

it('renames parameters and local variables, and changes neither results nor the names of functions', async () => {
  const { withShortLocals } = (await import(SCRIPT)) as {
    withShortLocals: (code: string) => string;
  };
  const run = (code: string): unknown => runInNewContext(`(() => {${code}})()`);
  const short = withShortLocals(CODE);
  expect(run(short)).toEqual(run(CODE));
  expect(short).not.toMatch(/\b(renamed|position|item|error|value|input2)\b/);
});
