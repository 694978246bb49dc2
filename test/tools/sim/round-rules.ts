/**
 * The rules of rounds, early replies and commits (docs/internals/replication-safety.md), each as the edits that remove
 * it.
 */

import type { Guarantee } from '../../../src/tools/sim/violation.js';
import type { KnownBug } from './known-bugs.js';

const PROPOSALS = 'mvcc/proposals.ts';
const QUEUE = 'write/region-write-queue.ts';
const WRONG_RESULTS: readonly Guarantee[] = ['linearizable', 'transactions', 'outcomes', 'fresh-reads', 'client-order'];

type Removal = readonly [file: string, search: string, replace: string];

function without(
  name: string,
  scenario: string,
  removal: Removal,
  breaks = WRONG_RESULTS,
  ...more: Removal[]
): KnownBug {
  const edits = [removal, ...more].map(([file, search, replace]) => ({
    file: `src/cluster/raftstore/${file}`,
    search,
    replace,
  }));
  return { name: `rounds: ${name}`, scenario, breaks, edits };
}

/** The store's own assertion would stop it before the simulator's checkers see the effect of a wrong answer. */
const TRUSTS_ANSWERS: Removal = [QUEUE, 'assert(isApplied && isKept,', 'assert(true,'];

/** Lets the reads for which the expression `condition` holds pass the answered entries. */
const readsSkipAnswered = (condition: string): Removal => [
  'read/read-queue.ts',
  'if (index > this.#host.region.applied) return;',
  `if (index > this.#host.region.applied + (reads.every(({ request }) => ${condition}) ? proposals.answered : 0)) return;`,
];

/** Lets a step of a transaction wait for the next round. */
const stepWaits = (step: string): Removal => [
  QUEUE,
  '    this.#proposeTxnSteps();\n',
  `if (!mayStartRound && this.#waiting.some(({ request }) => request.call.step?.startsWith('${step}'))) return; this.#proposeTxnSteps();`,
];

export const ROUND_RULES: readonly KnownBug[] = [
  without('a write that has waited reuses the timestamp of the last round', 'rounds', [
    QUEUE,
    '    this.#proposeTxnSteps();\n',
    'this.#proposeTxnSteps(); if (!mayStartRound) this.hasWaited = true; else if (this.hasWaited && order.isSyncedWithPd) { ' +
      'this.hasWaited = false; this.#proposeAll(this.#takeWaiting(), Infinity); }',
  ]),
  without(
    'the wait for a round has no bound',
    'rounds',
    ['rounds.ts', 'monotonicMs() + ROUND_MS_MAX', 'monotonicMs() + 1e6'],
    ['progress'],
  ),
  without('a commit waits for a round', 'rounds', stepWaits('commit'), ['progress']),
  without('a rollback waits for a round', 'rounds', stepWaits('roll-back'), ['progress']),
  without(
    'a split waits for a round',
    'rounds',
    [
      'raft-loop.ts',
      'this.#rounds.propose(peer);',
      'if (this.#rounds.isInFlight && peer.requests.isChangingRange) return void this.#host.env.clock.setTimer(1, () => peer.schedule());' +
        'this.#rounds.propose(peer);',
    ],
    ['progress'],
  ),
  without('an entry with more than rows is answered at its commit', 'rounds', [
    PROPOSALS,
    ' && isPlain(proposal);',
    ';',
  ]),
  without(
    'an entry of an earlier epoch is answered at its commit',
    'rounds',
    [PROPOSALS, ' && proposal.entry.epochVersion === epochVersion', ''],
    WRONG_RESULTS,
    // These two rules keep a leader from proposing such an entry at all.
    [QUEUE, 'if (this.isBlocked) return;', 'if (this.#isPaused) return;'],
    [QUEUE, 'if (this.isChangingRange || (region.dependsOn', 'if ((region.dependsOn'],
    // The next two edits make that safe by itself: the apply refuses the writes of such an entry.
    [QUEUE, 'proposals.add(proposal);', 'proposals.add(proposal); proposal.isLate = this.isChangingRange;'],
    [QUEUE, 'const isKept = ', 'const isKept = !proposal.isLate && '],
    TRUSTS_ANSWERS,
  ),
  without(
    'a watcher does not force the apply',
    'rounds',
    ['peer-requests.ts', 'waitsForApply || this.changes.count > 0', 'waitsForApply'],
    ['progress'],
  ),
  without(
    'a watch begins before the answered entries',
    'rounds',
    ['peer-requests.ts', 'this.changes.answered(entry);', ';'],
    ['watch'],
  ),
  without('a digest does not force the apply', 'rounds', [
    'request-router.ts',
    'if (applying === undefined) return handler',
    'if (true) return handler',
  ]),
  without('a snapshot does not force the apply', 'rounds', readsSkipAnswered('request.call.at'), WRONG_RESULTS, [
    PROPOSALS,
    'this.#list.findLast(({ entry }) => entry.operations',
    'this.#list.slice(this.#answered).findLast(({ entry }) => entry.operations',
  ]),
  without(
    "the commit of another leader's entry answers a write",
    'atomic',
    [
      PROPOSALS,
      'if (proposal?.index !== index || proposal.term !== term) return false;',
      'if (proposal?.index !== index) return false;',
    ],
    WRONG_RESULTS,
    TRUSTS_ANSWERS,
  ),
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
  without('reads do not wait for the answered entries', 'rounds', readsSkipAnswered('true')),
  without(
    'a read does not force the apply',
    'rounds',
    ['peer-requests.ts', 'this.#reads.waitsForApply || ', ''],
    ['progress'],
  ),
  without(
    'a restart does not raise the commit index',
    'atomic',
    ['regions.ts', 'Math.max(commit, region.applied, log.offset)', 'Math.max(commit, log.offset)'],
    ['store-runs'],
  ),
  without('a store takes the commitTs from the prewrites instead of from PD', 'rounds', [
    'txn/commit.ts',
    'call.step, commitTs };',
    'call.step, commitTs: commitTs && call.commitTs + 1 };',
  ]),
];
