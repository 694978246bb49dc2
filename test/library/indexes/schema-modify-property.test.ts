/**
 * Tests with random deterministic schemas that a `modify` which resolves leaves no computed field that contradicts its
 * changed input.
 */

import { expect, it } from 'vitest';
import { z } from 'zod';
import { Prng } from '../../../src/base/prng.js';
import { startEmbedded } from '../../conformance/forms.js';
import { IS_FULL, seeds } from '../../support/depth.js';

type Fields = Record<string, number | undefined>;

/** `stored`: the output has the input. `scaled`: it has 100 times the input. `dropped`: it lacks the input. */
const FATES = ['stored', 'scaled', 'dropped'] as const;
const PRESENCES = ['required', 'optional', 'default'] as const;
const FORMULAS = {
  sum: (a: number, b: number) => a + b,
  product: (a: number, b: number) => a * b,
  maximum: Math.max,
  comparison: (a: number, b: number) => Number(a > b),
};

interface Input {
  readonly name: string;
  readonly fate: (typeof FATES)[number];
  readonly presence: (typeof PRESENCES)[number];
}

interface Computed {
  readonly name: string;
  readonly formula: keyof typeof FORMULAS;
  readonly from: readonly [Input, Input];
  /** How the schema declares the field that it overwrites. */
  readonly declared: 'not' | 'optional' | 'required';
}

interface Plan {
  readonly inputs: readonly Input[];
  readonly computed: readonly Computed[];
  /** Says where the fields lie in the row. */
  readonly place: 'top' | 'object' | 'list';
}

const pick = <T>(random: Prng, choices: readonly T[]): T => choices[random.below(choices.length)]!;
const scaled = ({ fate }: Input, value: number): number => (fate === 'scaled' ? 100 * value : value);

function planOf(random: Prng): Plan {
  const inputs = Array.from('abc', (name) => ({
    name,
    fate: pick(random, ['stored', ...FATES] as const),
    presence: pick(random, PRESENCES),
  }));
  const computed = Array.from(pick(random, ['x', 'xy']), (name): Computed => ({
    name,
    formula: pick(random, Object.keys(FORMULAS) as Computed['formula'][]),
    from: [pick(random, inputs), pick(random, inputs)],
    declared: pick(random, ['not', 'optional', 'required'] as const),
  }));
  return { inputs, computed, place: pick(random, ['top', 'object', 'list'] as const) };
}

/** The model: returns the fields that a `put` of these inputs stores. */
function outputOf({ inputs, computed }: Plan, given: Fields): Fields {
  const row: Fields = {};
  for (const input of inputs) {
    const value = given[input.name] ?? (input.presence === 'default' ? 0 : undefined);
    if (value !== undefined && input.fate !== 'dropped') row[input.name] = scaled(input, value);
  }
  for (const { name, formula, from } of computed) {
    const [a, b] = from.map((input) => scaled(input, given[input.name] ?? 0));
    row[name] = FORMULAS[formula](a!, b!);
  }
  return row;
}

function schemaOf(plan: Plan): z.ZodType {
  const shape: Record<string, z.ZodType<number | undefined>> = {};
  for (const { name, presence } of plan.inputs) {
    shape[name] = presence === 'required' ? z.number() : z.number().optional();
  }
  for (const { name, declared } of plan.computed) {
    if (declared !== 'not') shape[name] = declared === 'required' ? z.number() : z.number().optional();
  }
  const fields = z.object(shape).transform((given) => outputOf(plan, given));
  if (plan.place === 'top') return fields;
  return z.object({ part: plan.place === 'object' ? fields : z.array(fields) });
}

const rowOf = ({ place }: Plan, fields: Fields): unknown =>
  place === 'top' ? fields : { part: place === 'object' ? fields : [fields] };
const fieldsOf = ({ place }: Plan, row: unknown): Fields =>
  (place === 'top' ? row : [(row as { part: unknown }).part].flat()[0]) as Fields;

/** A stored row may lack even a required input, as the rows of an earlier version of a program do. */
function randomInputs(random: Prng, { inputs }: Plan, inFour: number): Fields {
  const chosen = inputs.filter(() => random.chance(inFour, 4));
  return Object.fromEntries(chosen.map(({ name }) => [name, pick(random, [0, 1, 2, 7, 300])]));
}

it.each(seeds(1, 20))('leaves no computed field that contradicts its changed input, seed %i', async (seed) => {
  const { db, settled } = await startEmbedded('one process');
  const random = new Prng(seed);
  const counts = { followed: 0, refused: 0 };
  const play = async (plan: Plan): Promise<void> => {
    const [original, drawn] = [randomInputs(random, plan, 3), randomInputs(random, plan, 2)];
    const stored = outputOf(plan, original);
    // A value that equals the stored one counts as unchanged, and not as new input.
    const change = Object.fromEntries(Object.entries(drawn).filter(([name, value]) => value !== stored[name]));
    await (await db.define('rows')).put('k', rowOf(plan, stored));
    const rows = await db.define('rows', { schema: schemaOf(plan) });
    const context = JSON.stringify({ plan, original, stored, change });
    try {
      await rows.modify('k', (row) => rowOf(plan, { ...fieldsOf(plan, row), ...change }));
    } catch (error) {
      expect(error, context).toMatchObject({ code: 'NOKV_INVALID' });
      expect(await rows.get('k'), context).toEqual(rowOf(plan, stored));
      counts.refused++;
      return;
    }
    const [actual, expected] = [fieldsOf(plan, await rows.get('k')), outputOf(plan, { ...original, ...change })];
    for (const { name, from } of plan.computed) {
      // No write can compute a field from an earlier input that the row has not stored.
      const isLost = from.some(
        (input) => input.fate === 'dropped' && input.name in original && !(input.name in change),
      );
      if (isLost || !from.some((input) => input.name in change)) continue;
      expect(actual[name], `${name} in ${context}`).toBe(expected[name]);
      if (actual[name] !== stored[name]) counts.followed++;
    }
  };
  const rounds = IS_FULL ? 1000 : 300;
  for (let round = 0; round < rounds; round++) await settled(play(planOf(random)));
  expect(Math.min(counts.followed, counts.refused)).toBeGreaterThan(rounds / 30);
});
