/** Shows that each safety rule of splits and merges is necessary. */
import { describe, expect, it } from 'vitest';
import { MERGE_RULES } from './admin/merge-rules.js';
import { SPLIT_RULES } from './admin/split-rules.js';
import type { Rule } from './txn/transaction-rules.js';
import { TwoRegions } from './two-regions.js';

const SHORT_LOGS = { limits: { keptBytes: 2000, keptBytesMax: 4000 } };

async function endOf({ run }: Rule): Promise<readonly string[]> {
  const two = await new TwoRegions(1, SHORT_LOGS).start();
  try {
    return await run(two);
  } finally {
    await two.close();
  }
}

const RULES = [...SPLIT_RULES, ...MERGE_RULES];

describe('when regions change', () => {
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
