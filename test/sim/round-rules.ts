/** The rules under "Rounds" in docs/internals/replication-safety.md, each as the edits that remove it. */
import type { Guarantee } from '../../src/sim/violation.js';
import type { KnownBug } from './known-bugs.js';

const PROPOSALS = 'write/proposals.ts';
const WRONG_RESULTS: readonly Guarantee[] = [
  'linearizable',
  'transactions',
  'outcomes',
  'fresh-reads',
  'client-order',
];

function without(
  name: string,
  scenario: string,
  [file, search, replace]: readonly [string, string, string],
  breaks = WRONG_RESULTS,
): KnownBug {
  const edits = [{ file: `src/raftstore/${file}`, search, replace }];
  return { name: `rounds: ${name}`, scenario, breaks, edits };
}

export const ROUND_RULES: readonly KnownBug[] = [
  without("the commit of another leader's entry answers a write", 'atomic', [
    PROPOSALS,
    'if (proposal?.index !== index || proposal.term !== term) return false;',
    'if (proposal?.index !== index) return false;',
  ]),
  without('writes do not see the answered entries', 'atomic', [
    PROPOSALS,
    'return this.#rows.get(name);',
    'const row = this.#rows.get(name); return this.#list.indexOf(row?.proposal) < this.#answered ? undefined : row;',
  ]),
  without('request ids are forgotten at the answer', 'atomic', [
    PROPOSALS,
    'return own.waiters.findLast((waiter) => waiter.number === number);',
    'return own.waiters.findLast((waiter) => waiter.number === number && !this.#list.slice(0, this.#answered).some((one) => one.waiters.includes(waiter)));',
  ]),
  without('reads do not wait for the answered entries', 'order', [
    'read/read-queue.ts',
    'if (index > this.#host.row.applied) return;',
    'if (index > this.#host.row.applied + proposals.answered) return;',
  ]),
  without(
    'a restart does not raise the commit index',
    'atomic',
    ['regions.ts', 'Math.max(commit, region.applied, log.offset)', 'Math.max(commit, log.offset)'],
    ['store-runs'],
  ),
  without('a store takes the commitTs from the prewrites instead of from PD', 'cluster', [
    'txn/commit.ts',
    'call.step, commitTs };',
    'call.step, commitTs: commitTs && call.commitTs + 1 };',
  ]),
];
