/** Shows that each safety rule of transactions over several regions is necessary. */
import { describe, expect, it } from 'vitest';
import { RULES, type Rule } from './transaction-rules.js';
import { TwoRegions } from '../two-regions.js';

async function endOf({ run }: Rule): Promise<readonly string[]> {
  const two = await new TwoRegions(1).start();
  try {
    return await run(two);
  } finally {
    await two.close();
  }
}

describe('over two regions', () => {
  it.each(RULES)('$story', async (rule) => {
    expect(await endOf(rule)).toEqual(rule.expected);
  });
});

describe('without its rule it is otherwise:', () => {
  it.each(RULES)('$story', async (rule) => {
    const switchOn = rule.switchOff();
    try {
      expect(await endOf(rule)).not.toEqual(rule.expected);
    } finally {
      switchOn();
    }
  });
});
