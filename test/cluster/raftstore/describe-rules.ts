/** Tests that each safety rule holds, and that its scenario ends differently when the rule is switched off. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { TwoRegions } from './two-regions.js';
import type { Rule } from './txn/transaction-rules.js';

type Options = ConstructorParameters<typeof TwoRegions>[1];

export function describeRules(title: string, rules: readonly Rule[], options?: Options): void {
  async function observe({ run }: Rule): Promise<readonly string[]> {
    const two = await new TwoRegions(1, options).start();
    return run(two).finally(() => two.close());
  }

  describe(title, () => {
    it.each(rules)('$story', async (rule) => {
      expect(await observe(rule)).toEqual(rule.expected);
    });
  });

  describe('the outcome differs without the rule:', () => {
    it.each(rules)('$story', async (rule) => {
      onTestFinished(rule.switchOff());
      expect(await observe(rule)).not.toEqual(rule.expected);
    });
  });
}
