/**
 * Decides whether a value is stored inline in the tree or in the value log: by the first matching ValuePolicy, else by
 * the threshold.
 */

import { compareBytes } from '../../base/bytes/bytes.js';
import { FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_SYSTEM, FAMILY_WRITE, KeyBuffer } from '../key.js';
import type { FamilyName, Options, ValuePolicy } from '../options.js';
import { isReceiptKey } from '../receipt-keys.js';

interface Rule {
  /** 0: every family. */
  readonly family: number;
  /** The encoded prefix without the family byte. An empty prefix matches every key. */
  readonly prefix: Uint8Array;
  /** Values of at least this many bytes are separated. */
  readonly threshold: number;
}

const FAMILY_BYTES: Readonly<Record<FamilyName, number>> = {
  default: FAMILY_DEFAULT,
  lock: FAMILY_LOCK,
  write: FAMILY_WRITE,
};

export class ValuePlacement {
  readonly #threshold: number;
  readonly #rules: readonly Rule[];

  constructor(options: Options) {
    this.#threshold = options.valueThreshold;
    this.#rules = options.valuePolicies.map(ruleOf);
  }

  /** True if the value goes to the value log. This is a hot path, called for every write. */
  isSeparated(family: number, key: KeyBuffer, valueLength: number): boolean {
    if (family === FAMILY_SYSTEM && isReceiptKey(key.bytes, 0, key.length)) return false;
    const rules = this.#rules;
    for (let i = 0; i < rules.length; i++) {
      const rule = rules[i] as Rule;
      if (matches(rule, family, key)) return valueLength >= rule.threshold;
    }
    return valueLength >= this.#threshold;
  }
}

function ruleOf(policy: ValuePolicy): Rule {
  const family = policy.columnFamily === undefined ? 0 : FAMILY_BYTES[policy.columnFamily];
  const buffer = new KeyBuffer();
  buffer.encodePrefix(FAMILY_DEFAULT, policy.prefix ?? '');
  return {
    family,
    prefix: buffer.copy().subarray(1),
    threshold: thresholdOf(policy),
  };
}

function thresholdOf(policy: ValuePolicy): number {
  switch (policy.strategy) {
    case 'inline':
      return Number.POSITIVE_INFINITY;
    case 'offload':
      return 0;
    case 'threshold':
      return policy.threshold as number;
  }
}

function matches(rule: Rule, family: number, key: KeyBuffer): boolean {
  if (rule.family !== 0 && rule.family !== family) return false;
  const { prefix } = rule;
  if (key.length <= prefix.length) return false;
  return compareBytes(prefix, 0, prefix.length, key.bytes, 1, prefix.length) === 0;
}
