/** Checks that the sum of all accounts is the same at every version that the disks have of any account. */

import type { WrittenRow } from '../../../src/tools/sim/nodes/workdir.js';
import { Violation } from '../../../src/tools/sim/violation.js';

/**
 * Returns the number of versions that were checked. `written` has all versions from several replicas, with the newest
 * value of each version first. An account without a row is empty. @throws Violation
 */
export function checkMoney(written: Iterable<WrittenRow>, accounts: readonly string[], sum: number) {
  const moments = new Map<number, Map<string, number>>();
  const known = new Set(accounts);
  for (const { key, version, value } of written) {
    if (!known.has(key)) continue;
    let amounts = moments.get(version);
    if (amounts === undefined) moments.set(version, (amounts = new Map<string, number>()));
    if (!amounts.has(key)) amounts.set(key, Number(value ?? 0));
  }
  const now = new Map<string, number>();
  let total = 0;
  for (const version of [...moments.keys()].sort((a, b) => a - b)) {
    for (const [key, amount] of moments.get(version) ?? []) {
      total += amount - (now.get(key) ?? 0);
      now.set(key, amount);
    }
    if (total === sum) continue;
    const changed = [...(moments.get(version) ?? [])].map(([key, amount]) => `${key} = ${amount}`);
    const text = `accounts have ${total} in place of ${sum} @${version}, with ${changed.join(', ')}`;
    throw new Violation('transactions', text);
  }
  return moments.size;
}
