/**
 * The rules of docs/internals/leader-execution.md, each as the edits that remove it.
 * `npm run test:sim-bugs -- --only rule` requires that the scenario `redis` fails without any one of them.
 */

import type { Guarantee } from '../../../src/tools/sim/violation.js';
import type { Edit, KnownBug } from './known-bugs.js';

const REQUEST_EVALUATOR = 'cluster/raftstore/write/request-evaluator.ts';
const WRITE_QUEUE = 'cluster/raftstore/write/region-write-queue.ts';
const WRITE_ROWS = 'cluster/raftstore/execute/write-rows.ts';
const READ_ROWS = 'cluster/raftstore/execute/read-rows.ts';
const EVALUATOR = 'redis/backend/leader/redis-evaluator.ts';
/** A write that is lost, repeated or misplaced shows in one of these ways. */
const WRONG_WRITES: readonly Guarantee[] = ['outcomes', 'fresh-reads', 'client-order'];

function without(
  name: string,
  breaks: readonly Guarantee[],
  ...edits: readonly (readonly [file: string, search: string, replace: string])[]
): KnownBug {
  const own = edits.map(([file, search, replace]): Edit => ({
    file: `src/${file}`,
    search,
    replace,
  }));
  return { name: `rule ${name}`, scenario: 'redis', breaks, edits: own };
}

/** Like `without`, for a rule that a drill checks. Its seeds need no faults, which take most of the time. */
const inDrill = (...rule: Parameters<typeof without>): KnownBug => ({
  ...without(...rule),
  stormMs: 0,
});

export const LEADER_RULES: readonly KnownBug[] = [
  inDrill(
    '1: a leader evaluates before it has applied an entry of its term',
    WRONG_WRITES,
    [
      'cluster/raftstore/peer-requests.ts',
      'if (this.#peer.region.appliedTerm === this.#peer.term) {\n      this.#writes.propose(',
      'if (this.timestamps === undefined || this.#peer.region.appliedTerm === this.#peer.term) {\n      this.#writes.propose(',
    ],
    // The store's own assertion would stop it before the simulator's checkers see the effect.
    [WRITE_QUEUE, 'region.appliedTerm === this.#host.term,', 'true,'],
  ),
  // The entry then gets a version from the past. Older snapshots show the write, and TTLs and the deadlines of pops use
  // that time.
  inDrill(
    '1: a leader evaluates without a timestamp from PD',
    ['transactions', 'fresh-reads', 'outcomes'],
    [
      WRITE_QUEUE,
      'const isTxnStep = ({ request: { call } }: PendingWrite): boolean =>',
      "const isTxnStep = ({ request: { call } }: PendingWrite): boolean => call.kind === 'execute' ||",
    ],
  ),
  without('1: commands do not see the entries in flight', WRONG_WRITES, [
    WRITE_ROWS,
    'return proposals.rowNamed(name);',
    'return undefined;',
  ]),
  without('1: WATCH does not see the entries in flight', WRONG_WRITES, [
    WRITE_ROWS,
    'if (this.#unapplied(family, rows.key) !== undefined) return false;',
    '',
  ]),
  without('2: a reply does not wait for its entry', WRONG_WRITES, [
    REQUEST_EVALUATOR,
    'rows.finish();',
    'rows.finish(); write.resolve(reply);',
  ]),
  inDrill('2: a read needs no ReadIndex', WRONG_WRITES, [
    'cluster/raftstore/read/read-queue.ts',
    'this.#waiting.push(pending);',
    "if (pending.request.call.kind === 'execute') this.#answer(pending); else this.#waiting.push(pending);",
  ]),
  without('3: a write ignores locks', WRONG_WRITES, [
    WRITE_ROWS,
    'if (lock !== undefined) throw keyLocked(lock, draft.timeMs);',
    '',
  ]),
  without('3: a read ignores locks', WRONG_WRITES, [
    READ_ROWS,
    'this.waitsFor ??= rules.blockerOfNewest({ family, key }, times.leaderMs);',
    '',
  ]),
  // A large write that runs twice appends twice but adds its members once, which its reader reports as a partial
  // transaction.
  without(
    '4: a repeated call is evaluated again',
    [...WRONG_WRITES, 'transactions'],
    [
      REQUEST_EVALUATOR,
      'if (first !== undefined) {',
      "if (first !== undefined && write.request.call.kind !== 'execute') {",
    ],
  ),
  without(
    '4: a client has commands in several calls at once',
    ['client-order'],
    ['redis/backend/leader/lanes.ts', 'lane.isAtLeader = true;', ''],
  ),
  inDrill(
    '5: a read treats a key as expired without an entry',
    ['fresh-reads'],
    [READ_ROWS, 'this.waitsFor = found;', 'return undefined;'],
  ),
  without('6: an abandoned command leaves its writes', WRONG_WRITES, [
    'redis/backend/leader/leader-view.ts',
    'this.#changes.set(watchName(key), { key, value });',
    'this.#changes.set(watchName(key), { key, value }); this.commit();',
  ]),
  without(
    '6: a script that fails midway loses its writes',
    ['outcomes'],
    [
      EVALUATOR,
      '!isDiscarded && view.commit()',
      "!isDiscarded && !outcome[0]?.text?.startsWith('ERR') && view.commit()",
    ],
  ),
  inDrill(
    '7: a command uses rows of another region',
    [...WRONG_WRITES, 'replicas-equal', 'store-runs'],
    ['cluster/raftstore/execute/call-rows.ts', 'if (!containsKey(this.#region, key)) throw UNAVAILABLE;', ''],
  ),
  inDrill(
    '7: the general path never reserves a busy key',
    ['progress'],
    ['library/client/write/contention.ts', 'return this.#hasLost;', 'return false;'],
  ),
  inDrill(
    '8: a script may hold the thread of the store',
    ['store-runs'],
    [EVALUATOR, 'this.#run(item, SLICE_MS)', 'this.#run(item, Infinity)'],
  ),
  without(
    '9: the messages of an abandoned run are released',
    ['messages'],
    ['redis/remote/recorded-effects.ts', 'list: EffectValue[] = [];', 'list = globalThis.effects ??= [];'],
    ['redis/backend/leader/program-runner.ts', '> 0, effects.list,', '> 0, effects.list.splice(0),'],
  ),
  without(
    '9: a blocked client is not registered at the leader',
    ['progress'],
    ['redis/waiters/wait-queues.ts', 'line.stopWatch = this.#relay?.watch(row, () => this.#onChange(line));', ''],
  ),
];
