import { expect, it, onTestFinished } from 'vitest';
import { Requests } from '../../../src/library/multi-process/member/requests.js';
import type { Violation } from '../../../src/tools/sim/violation.js';
import { sampler } from '../../crash/sampler.js';
import { stride } from '../../support/depth.js';
import { patch } from '../../support/patch.js';
import { type Death, dieAtStep } from './every-step.js';

/**
 * Lets the owner die at a sample of its steps. Returns the steps of the first run with a violation, or else the sample.
 */
async function dieAtEveryStep(
  death: Death,
  every = stride(10, 1),
): Promise<{ steps: string[]; violation?: Violation | undefined }> {
  const whole = await dieAtStep(Infinity, death);
  if (whole.violation !== undefined) return whole;
  const isChosen = sampler(every);
  const steps: string[] = [];
  for (const [i, step] of whole.steps.entries()) {
    if (!isChosen(step) && !step.startsWith('listen')) continue;
    const outcome = await dieAtStep(i + 1, death);
    if (outcome.violation !== undefined) return outcome;
    expect(outcome.steps[i]).toBe(step);
    steps.push(step);
  }
  return { steps };
}

it.each(['kill', 'power'] as const)('keeps every guarantee, at whichever step the owner dies: %s', async (death) => {
  const { steps, violation } = await dieAtEveryStep(death);
  expect(violation, `at step ${steps.length}`).toBeUndefined();
  for (const kind of [/^write .*\.wal$/, /^sync .*\.wal$/, /^write .*head$/, /^a message$/]) {
    expect(steps).toContainEqual(expect.stringMatching(kind));
  }
  // The second owner has recovered the database.
  expect(steps.filter((step) => step.startsWith('listen'))).toHaveLength(2);
});

it('finds a write that applies twice when receipts are disabled', async () => {
  const undo = patch(
    Requests.prototype,
    'connect',
    (connect) =>
      function (this: Requests, channel) {
        connect.call(this, channel, []);
      },
  );
  onTestFinished(undo);
  // Few steps lie between a write and its response, and the search ends at the first of them.
  const { violation } = await dieAtEveryStep('kill', stride(3, 1));
  expect(violation?.promise).toMatch(/^(outcomes|client-order|linearizable|transactions)$/);
});
