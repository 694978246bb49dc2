import { expect, it, onTestFinished } from 'vitest';
import { Requests } from '../../src/members/member/requests.js';
import type { Violation } from '../../src/sim/violation.js';
import { patch } from '../patch.js';
import { type Death, dieAtStep } from './every-step.js';

/** Lets the owner die at its first step, then at its second, and so on until the first violation. */
async function dieAtEveryStep(death: Death): Promise<{ steps: string[]; violation?: Violation }> {
  const steps: string[] = [];
  for (;;) {
    const { before, violation } = await dieAtStep(steps.length + 1, death);
    if (violation !== undefined) return { steps, violation };
    if (before === undefined) return { steps };
    steps.push(before);
  }
}

it.each(['kill', 'power'] as const)(
  'keeps every guarantee, at whichever step the owner dies: %s',
  async (death) => {
    const { steps, violation } = await dieAtEveryStep(death);
    expect(violation, `at step ${steps.length + 1}`).toBeUndefined();
    for (const kind of [/^write .*\.wal$/, /^sync .*\.wal$/, /^write .*head$/, /^a message$/])
      expect(steps).toContainEqual(expect.stringMatching(kind));
    // The second owner has recovered the database.
    expect(steps.filter((step) => step.startsWith('listen'))).toHaveLength(2);
  },
);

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
  const { violation } = await dieAtEveryStep('kill');
  expect(violation?.promise).toMatch(/^(outcomes|client-order|linearizable|transactions)$/);
});
