/** The entries of known-bugs.ts that starve a call or change the order of writes. */

import type { KnownBug } from './known-bugs.js';
import { seedOfPair } from './pair-seeds.js';

function starves(name: string, edit: [string, string, string], seed?: number): KnownBug {
  const [file, search, replace] = edit;
  return {
    ...{ name: `progress: ${name}`, scenario: 'progress', seed },
    ...{ breaks: ['progress'], edits: [{ file: `src/${file}`, search, replace }] },
  };
}

const NEVER_RESERVE: [string, string, string] = [
  'library/client/write/contended-writes.ts',
  '!(await contend(context, contention.reserve(waiting.deadlineMs)))',
  'false',
];

export const STARVATION_BUGS: readonly KnownBug[] = [
  starves(
    'a read waits for an instant without any lock',
    ['library/client/routing/region-calls.ts', 'readTs = this.#requestSnapshot(context);', ';'],
    seedOfPair('transaction', 'two regions', 'count'),
  ),
  starves(
    'a batch waits for an instant without any lock',
    ['library/client/routing/region-calls.ts', 'call = { holder: newHolder(this.env.random), ...call };', ';'],
    seedOfPair('batch', 'two regions', 'batch'),
  ),
  starves(
    'a Redis command at the leader waits for an instant without any lock',
    ['redis/backend/leader/lanes.ts', ' && !isContended', ''],
    seedOfPair('transaction', 'two regions', 'MSET'),
  ),
  starves('clear waits for an instant without any lock', NEVER_RESERVE, seedOfPair('batch', 'two regions', 'clear')),
  starves(
    'a queue consumer reserves rows, but not the range in which the head moves',
    ['library/client/write/contention.ts', '[...touched, ...moving]', "touched.filter(({ rows }) => 'key' in rows)"],
    seedOfPair('queue consumer', 'one region', 'get', 1),
  ),
  starves('a transaction reserves a derived key, but not the range in which it moves', [
    'library/client/write/contention.ts',
    'if (lengths.length === 0) return;',
    'if (lengths.length >= 0) return;',
  ]),
  starves('a burst on one key times out although its line moves', [
    'library/client/write/write-order.ts',
    '!isTimeoutStrict || write.hasTakenSteps',
    'false',
  ]),
  starves('the renewal of a lock waits behind reads', [
    'cluster/rpc/request-cost.ts',
    ' || isOnLease(call.conditions[0])',
    '',
  ]),
  starves('close leaves a lock that no client holds', [
    'library/locks/lock-line.ts',
    'void this.#contender.withdraw()',
    'undefined',
  ]),
  starves('an embedded transaction loses all retries to plain writes', [
    'engine/txn/run.ts',
    'oracle.reserve(reservation)',
    'oracle.untilVisible()',
  ]),
  starves('a Redis script with SCAN conflicts with updates, and then stalls their writers', [
    'redis/backend/cluster/key-sets.ts',
    'this.hasExpiries ? undefined : listedAtMs',
    'undefined',
  ]),
  starves('a Redis script with SCAN stalls all writers after the lock of an update', [
    'cluster/raftstore/mvcc/lock-table.ts',
    'this.putExpiresAt = record.value && record.expiresAt',
    'this.putExpiresAt = undefined',
  ]),
  starves('slow Redis scripts block all large writes', [
    'redis/backend/worker/worker-slots.ts',
    'THREADS_MAX - 1',
    'THREADS_MAX',
  ]),
  starves('a large Redis write delays the invalidations of other keys', [
    'redis/backend/relay/subscriber.ts',
    'listener.isUrgent !== true',
    'true',
  ]),
  {
    name: 'order: a write does not wait for an earlier write of one key',
    scenario: 'order',
    breaks: ['client-order'],
    edits: [
      {
        file: 'src/library/client/write/write-order.ts',
        search: 'this.#latest.set(row, write);',
        replace: 'if (write.rows.length > 1) this.#latest.set(row, write);',
      },
    ],
  },
  {
    name: 'order: a waiting put gets a new deadline when a write ahead of it times out',
    scenario: 'order',
    breaks: ['progress'],
    edits: [
      {
        file: 'src/library/client/write/write-order.ts',
        search: '!hasProgressed || line === undefined',
        replace: 'line === undefined',
      },
    ],
  },
  {
    name: 'order: the leader ignores the predecessors of a write',
    scenario: 'order',
    breaks: ['client-order'],
    edits: [
      {
        file: 'src/cluster/raftstore/write/request-evaluator.ts',
        search: 'if (requestId?.predecessors === undefined) return true;',
        replace: 'if (requestId?.predecessors?.length !== -1) return true;',
      },
    ],
  },
  {
    name: 'order: a batch across regions starts before its predecessors have finished',
    scenario: 'order',
    breaks: ['client-order'],
    edits: [
      {
        file: 'src/library/client/write/cluster-writes.ts',
        search: 'if (context.predecessors !== undefined) throw OVERTAKING;',
        replace: '',
      },
    ],
  },
];
