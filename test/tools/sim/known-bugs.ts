/**
 * Bugs that releases have had, each as the edits that put it back. `npm run test:sim-bugs` requires that the simulator
 * finds them.
 */

import type { Guarantee } from '../../../src/tools/sim/violation.js';
import { INDEX_BUGS } from './index-bugs.js';
import { LEADER_RULES } from './leader-rules.js';
import { MEMBER_BUGS } from './member-bugs.js';
import { ROUND_RULES } from './round-rules.js';
import { STARVATION_BUGS } from './starvation-bugs.js';

export interface Edit {
  /** Relative to the root of the repository. */
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly search: string;
  readonly replace: string;
}

export interface KnownBug {
  readonly name: string;
  /** The scenario that must find the bug. Default: the usual run. */
  readonly scenario?: string;
  /** The simulator must report one of these promises as broken. */
  readonly breaks: readonly Guarantee[];
  readonly edits: readonly Edit[];
  /** The failure must have this message, because one of the edits is a bug of its own that other seeds find. */
  readonly message?: RegExp;
  /** The duration of the faults in each seed, if it need not be the default. */
  readonly stormMs?: number;
  /** The seed that must find the bug. Default: any of the driver's seeds. */
  readonly seed?: number | undefined;
}

const edit = (file: string, search: string, replace: string): Edit => ({
  file: `src/${file}`,
  search,
  replace,
});

/**
 * A store that has not reached PD since its start refuses the timestamps of a primary commit as being in the future.
 */
const REFUSE_VALID_TIMESTAMPS = edit(
  'cluster/raftstore/write/request-evaluator.ts',
  'timestamps?.isIssued(timestamp, order.nowMs()) === false',
  "call.step === 'commit' && Buffer.compare(call.key, call.transaction.primary.key) === 0 && " +
    'timestamps?.isPlausible(timestamp, 0) === false',
);

/** Backups notice no store that has gone back. The other proofs cover only a rollback of all stores. */
const IGNORE_STORE_RUNS = edit('tools/cluster-backup/store-witness.ts', '!continues(report, known)', 'false');

/** The client gets every commitTs itself, as it does for a write that needs validation. */
const NO_COMMIT_ABOVE = edit(
  'library/client/write/two-phase-commit.ts',
  'commitsAbove = !needsValidation(write)',
  'commitsAbove = false',
);

/** A conflict reaches the caller although an earlier attempt may have committed. */
const REPORT_CONFLICTS_IN_DOUBT = edit(
  'library/client/routing/call-context.ts',
  "if (error.outcome === 'unknown' && error.code === 'NOKV_TIMEOUT') return error;",
  "if (error.code === 'NOKV_TIMEOUT' || error.code === 'NOKV_CONFLICT') return Object.assign(error, { outcome: 'unknown' });",
);

const NO_RETRY_IN_DOUBT = "assert(error.outcome === 'none', 'attempts: a commit in doubt is not repeated');";

/** The leader executes every operator of PD, as long as a majority is left. */
const TRUST_PD = edit(
  'cluster/raftstore/admin/change-safety.ts',
  'if (answering.has(leaves) && !facts.isRequested) {',
  'if (false) {',
);

export const KNOWN_BUGS: readonly KnownBug[] = [
  ...INDEX_BUGS,
  ...LEADER_RULES,
  ...MEMBER_BUGS,
  ...ROUND_RULES,
  ...STARVATION_BUGS,
  {
    name: 'outage: a member of PD takes the routes of the data for the successor of its region',
    stormMs: 0,
    breaks: ['progress'],
    edits: [
      edit('server/store/replica-repair.ts', 'isPdStore(store.options.storeId)', 'false'),
      edit('server/store/store-calls.ts', 'isPdStore(wantedStoreId)', 'false'),
    ],
  },
  {
    name: 'outage: a hibernating leader that is cut off keeps its watchers',
    stormMs: 0,
    breaks: ['watch'],
    edits: [edit('cluster/raftstore/lifecycle/hibernate.ts', 'peer.changes.count > 0', 'false')],
  },
  {
    name: 'shared confirmation: a read at any timestamp uses an earlier ReadIndex',
    stormMs: 0,
    seed: 3,
    breaks: ['fresh-reads'],
    edits: [edit('cluster/raftstore/read/read-queue.ts', '<= (this.#latest?.issuedUpTo ?? 0)', '< Infinity')],
  },
  {
    name: 'shared confirmation: a timestamp that arrives after the ReadIndex counts as covered',
    stormMs: 0,
    seed: 3,
    breaks: ['fresh-reads'],
    edits: [edit('cluster/raftstore/read/read-queue.ts', '(this.#latest?.issuedUpTo ?? 0)', 'this.#host.issuedUpTo()')],
  },
  {
    name: 'witness: a store does not compare the term of the witness with that of the PD leader',
    stormMs: 0,
    seed: 3,
    breaks: ['fresh-reads'],
    edits: [edit('cluster/pd/link/witness.ts', 'report.term === claim.term && ', '')],
  },
  {
    name: 'client: the writes of a key do not wait for each other',
    scenario: 'order',
    breaks: ['client-order'],
    edits: [edit('library/client/write/write-order.ts', 'this.#latest.get(row) ?? ', '')],
  },
  {
    name: 'client: a view moves to a new snapshot although its rows have changed',
    breaks: ['transactions', 'fresh-reads'],
    edits: [edit('library/client/txn/validate-reads.ts', '.unmet < 0', '.unmet < Infinity')],
  },
  {
    name: 'client: a view that moves does not validate its scans',
    breaks: ['transactions', 'fresh-reads'],
    edits: [edit('library/client/txn/transaction-snapshot.ts', 'recordPage(reads, call, page)', '{}')],
  },
  {
    name: 'gateway: a restart takes silence for the exit of all gateways',
    scenario: 'redis',
    stormMs: 0,
    breaks: ['fresh-reads'],
    edits: [edit('redis/group/shared-settings.ts', 'Object.keys(row.gateways).length === 0', 'true')],
  },
  {
    name: 'gateway: a repeated call keeps the pop of a client that has left',
    scenario: 'redis',
    stormMs: 0,
    breaks: ['outcomes'],
    edits: [edit('redis/backend/leader/leader-call.ts', 'first < 0 ? steps.length : first', 'steps.length')],
  },
  {
    name: 'gateway: a leader runs a pop that the network has delayed',
    scenario: 'redis',
    stormMs: 0,
    breaks: ['outcomes'],
    edits: [edit('redis/backend/leader/redis-evaluator.ts', 'this.#rows.nowMs > deadlineMs', 'false')],
  },
  {
    name: 'backup: the log joins two histories of a cluster that was rolled back',
    scenario: 'rollback',
    breaks: ['restored-whole'],
    edits: [
      edit(
        'tools/cluster-backup/follow/history-marker.ts',
        'if (counter < this.#proof.counter) throw',
        'if (false) throw',
      ),
      IGNORE_STORE_RUNS,
    ],
  },
  {
    name: 'backup: the log keeps the writes that some of the stores have lost',
    scenario: 'rollback',
    breaks: ['restored-whole'],
    edits: [IGNORE_STORE_RUNS],
  },
  {
    name: 'backup: a full backup mixes two histories of a cluster that was rolled back',
    scenario: 'rollback',
    breaks: ['restored-whole'],
    message: /\{"id":\d+\}/,
    edits: [
      edit(
        'tools/cluster-backup/snapshot-witness.ts',
        'await this.#restarts.check()',
        '(await this.#restarts.check()) || true',
      ),
      IGNORE_STORE_RUNS,
    ],
  },
  {
    name: 'backup: the backup of a clone becomes the base of the log',
    scenario: 'rollback',
    breaks: ['restored-whole'],
    edits: [edit('backup/log/bases.ts', '(await chain.hasNonce(nonce))', 'true')],
  },
  {
    name: 'locks: the commit of a guarded transaction does not check the holder',
    scenario: 'locks',
    breaks: ['mutual-exclusion'],
    edits: [edit('library/locks/held-lock.ts', "isolation: 'serializable'", "isolation: 'snapshot'")],
  },
  {
    name: 'repair: a store gives up an unreadable table as soon as another voter is listed',
    scenario: 'storage',
    breaks: ['progress'],
    edits: [edit('cluster/raftstore/repair/repair.ts', 'this.proofs.cover(file, ranges)', 'true')],
  },
  {
    name: 'engine: a wrong bit in the read-back of a new table counts as corruption',
    scenario: 'storage',
    breaks: ['store-runs'],
    edits: [
      edit(
        'engine/tree/tree.ts',
        'readBack(this.tablePath(meta.fileNumber), () => this.#openTable(meta));',
        'this.#openTable(meta);',
      ),
    ],
  },
  {
    name: 'locks: the holder relies on its lease for too long',
    scenario: 'locks',
    breaks: ['mutual-exclusion'],
    edits: [edit('library/locks/held-lock.ts', 'const TRUSTED_SHARE = 0.9;', 'const TRUSTED_SHARE = 3;')],
  },
  {
    name: 'locks: the token comes from the clock alone',
    scenario: 'locks',
    breaks: ['mutual-exclusion'],
    edits: [edit('library/locks/contender.ts', 'Math.max(token + 1,', 'Math.max(1,')],
  },
  {
    name: 'an atomic operation runs again when its request is repeated',
    scenario: 'atomic',
    breaks: ['outcomes'],
    edits: [
      edit(
        'cluster/raftstore/write/request-evaluator.ts',
        'const first = deduplication.find(client, number);',
        "const first = write.request.call.kind === 'write' && hasAtomicOperation(write.request.call) " +
          '? undefined : deduplication.find(client, number);',
      ),
    ],
  },
  {
    name: 'an atomic operation does not see the entries in flight',
    scenario: 'atomic',
    breaks: ['outcomes', 'transactions'],
    edits: [
      edit(
        'cluster/raftstore/mvcc/write-evaluator.ts',
        'const pending = this.#proposals.row(family, key);',
        'const pending = undefined;',
      ),
    ],
  },
  {
    name: 'an atomic operation or keepExpiry brings back an expired row on a cluster',
    scenario: 'atomic',
    breaks: ['outcomes'],
    edits: [edit('library/client/txn/transaction.ts', 'await this.#keepExpiries(operations);', ';')],
  },
  {
    name: 'an atomic operation or keepExpiry brings back an expired row that a scan has read',
    scenario: 'atomic',
    breaks: ['outcomes'],
    edits: [edit('library/client/txn/transaction-scan.ts', 'this.#parts.onRow(stored);', '')],
  },
  {
    name: 'an atomic operation or keepExpiry brings back an expired row in an embedded database',
    scenario: 'atomic',
    breaks: ['outcomes'],
    edits: [
      edit(
        'engine/txn/oracle.ts',
        'writeBatch(transaction.operations(version)',
        'writeBatch(transaction.writes.operations(version)',
      ),
    ],
  },
  {
    name: 'the TTL of a stalled write counts from its call in an embedded database',
    scenario: 'atomic',
    breaks: ['outcomes'],
    edits: [edit('engine/batch.ts', 'return ttlMs === undefined ?', 'return true ?')],
  },
  {
    name: 'a conditional write, unlike an atomic operation, is overtaken in an embedded database',
    scenario: 'atomic',
    breaks: ['client-order'],
    edits: [
      edit(
        'engine/atomic-writes.ts',
        'let stored = operations;',
        'let stored = operations; if (operations.some((one) => one.condition)) await parts.writeQueueOrThrow(call).untilVisible();',
      ),
    ],
  },
  {
    name: 'a commit forgets its doubt after a split, and rolls back its secondaries',
    breaks: ['transactions', 'outcomes', 'fresh-reads'],
    edits: [
      edit(
        'library/client/routing/region-calls.ts',
        '}\n        await this.refresh(context, error);',
        '} context.isInDoubt = false; await this.refresh(context, error);',
      ),
      // The client's own assertion would stop it before the simulator's checkers see the effect.
      edit('library/client/routing/call-context.ts', 'isInDoubt || !before.isInDoubt', 'true'),
      edit(
        'library/client/write/two-phase-commit.ts',
        'if (decision !== undefined) await this.resolveLocks(decision);',
        "await this.resolveLocks({ state: 'rolled-back', commitTs: 0 });",
      ),
    ],
  },
  {
    name: 'a transaction runs twice when the stores restart before PD',
    breaks: ['outcomes', 'transactions'],
    edits: [
      NO_COMMIT_ABOVE,
      REFUSE_VALID_TIMESTAMPS,
      REPORT_CONFLICTS_IN_DOUBT,
      edit('engine/concurrency/attempts.ts', NO_RETRY_IN_DOUBT, ''),
    ],
  },
  {
    name: 'a MULTI runs twice when the stores restart before PD',
    breaks: ['outcomes'],
    edits: [
      NO_COMMIT_ABOVE,
      REFUSE_VALID_TIMESTAMPS,
      REPORT_CONFLICTS_IN_DOUBT,
      // `db.transaction()` stays correct, so that only the Redis workload can find this bug.
      edit('engine/concurrency/attempts.ts', NO_RETRY_IN_DOUBT, "if (error.outcome !== 'none') throw error;"),
      edit(
        'redis/backend/cluster/shared-snapshots.ts',
        "return isRefused && (error as NokvError).outcome === 'none';",
        'return isRefused;',
      ),
    ],
  },
  {
    name: 'a watcher ends when the stores restart before PD',
    breaks: ['typed-errors'],
    edits: [
      edit(
        'cluster/raftstore/time/store-timestamps.ts',
        'if (this.isPlausible(timestamp, regionMs)) return true;',
        'return this.isPlausible(timestamp, 0);',
      ),
    ],
  },
  {
    name: 'a later page of a scan misses an acknowledged batch',
    breaks: ['fresh-reads'],
    edits: [
      edit(
        'cluster/raftstore/read/read-queue.ts',
        'return lockAhead === undefined ? page : { lockAhead };',
        'return page;',
      ),
      edit(
        'cluster/raftstore/read/read-queue.ts',
        'if (!this.#host.reader.hasCommitAfterLock(family, keys, at.version)) return;',
        'return;',
      ),
    ],
  },
  {
    name: 'a client that was connected during a split reads old rows',
    breaks: ['fresh-reads', 'outcomes'],
    edits: [
      edit('library/client/routing/region-calls.ts', 'const takesSnapshot = ', 'const takesSnapshot = false && '),
      edit('cluster/raftstore/admin/split.ts', '{ split, closed: adminProposer.lastVersion + 1 }', '{ split }'),
    ],
  },
  {
    name: 'transactions and later pages of scans read expired rows',
    breaks: ['fresh-reads'],
    edits: [
      edit('cluster/raftstore/mvcc/region-reader.ts', 'Math.max(1, regionMs, leaderMs)', 'Math.max(1, regionMs)'),
    ],
  },
  {
    name: 'the scan of an expired transaction ends as if it were complete',
    breaks: ['fresh-reads'],
    edits: [edit('library/client/txn/transaction-scan.ts', 'this.#mustNotBeAborted = fail;', '')],
  },
  {
    name: 'a commit during an outage of PD blocks the reads of its rows',
    breaks: ['progress'],
    edits: [
      NO_COMMIT_ABOVE,
      edit('library/client/write/two-phase-commit.ts', 'Math.min(this.#endMs, patienceMs)', 'this.#endMs'),
    ],
  },
  {
    name: 'expiry: a Redis command across regions keeps the time that it took before an election',
    scenario: 'redis',
    breaks: ['fresh-reads'],
    edits: [edit('redis/backend/cluster/batch.ts', 'changes.ttlMs;', 'Infinity;')],
  },
  {
    name: 'expiry: a batch across regions counts its TTLs from before an election',
    scenario: 'redis',
    breaks: ['fresh-reads'],
    edits: [edit('library/client/write/cluster-writes.ts', '.ttlMs = ttlMs;', '.ttlMs = Infinity;')],
  },
  {
    name: 'a large FLUSHDB runs before the rest of its MULTI',
    breaks: ['outcomes', 'transactions'],
    edits: [
      edit(
        'redis/backend/cluster/batch.ts',
        "return { kind: 'write', unmet: await flushInSteps(calls, call, cleared) };",
        'await flushInSteps(calls, { clears: call.clears, operations: [] }, cleared); throw RUN_AGAIN;',
      ),
    ],
  },
  {
    name: 'membership: PD takes stores that are cut off during a split for lost disks',
    breaks: ['safe-changes'],
    edits: [
      TRUST_PD,
      edit(
        'cluster/pd/cluster-view.ts',
        'const facts = recentFacts(registry, storeId, nowMs);',
        'const facts = registry.known.get(storeId)?.facts;',
      ),
    ],
  },
  {
    name: 'membership: a removal counts a running store with an empty disk as a voter',
    breaks: ['safe-changes'],
    edits: [
      edit('cluster/raftstore/admin/change-guard.ts', '(progress.get(id)?.match ?? 0) >= probe', 'true'),
      edit('cluster/raftstore/admin/change-guard.ts', '!this.#host.activity.isSilent(peer, id)', 'true'),
    ],
  },
  {
    name: 'embedded backup: the log and a watch skip an ingest that the history has not retained',
    scenario: 'embedded-backup',
    breaks: ['restored-whole', 'watch'],
    edits: [
      edit('engine/external/ingest.ts', 'history.mayHaveTokens', 'history.isOn'),
      edit('engine/changes/sequence-ledger.ts', 'span.startSeq === ingestSeq', 'true'),
    ],
  },
  {
    name: 'embedded backup: a write is acknowledged and announced before its sync',
    scenario: 'embedded-backup',
    breaks: ['outcomes', 'watch', 'restored-whole'],
    edits: [edit('engine/write/write-queue.ts', 'group.needsSync || this.#unsynced.length > 0', 'false')],
  },
  {
    name: 'embedded backup: the follower logs an ingest before it is visible',
    scenario: 'embedded-backup',
    breaks: ['restored-whole'],
    edits: [
      edit(
        'backup/log/wal-changes.ts',
        'this.place = this.#reader.enter(next);',
        'if (history.startsWithIngest(next)) return; this.place = this.#reader.start(next);',
      ),
      edit(
        'backup/log/wal-changes.ts',
        'if (bytes > 0) {',
        'if (bytes > 0 && bytes < (endOf(this.#parts, log) ?? 0)) {',
      ),
      edit(
        'backup/log/wal-changes.ts',
        'ingestAt(log)',
        'ingestAt(bytes === 0 ? log : (logAfter(this.#parts, log) ?? 0))',
      ),
      edit('backup/log/wal-changes.ts', 'open.sequence > this.#parts.syncedSeq()', 'false'),
    ],
  },
  {
    name: 'embedded backup: "latest" ignores the backups of the cluster after a migration',
    scenario: 'embedded-backup',
    breaks: ['restored-whole'],
    edits: [edit('backup/history/rivals.ts', 'isSameKind && backup.bytes === 0', 'true')],
  },
  {
    name: 'embedded backup: a prune by age removes the base from which its period begins',
    scenario: 'embedded-backup',
    breaks: ['restored-whole'],
    edits: [
      edit('backup/retention-period.ts', 'id === first || ', ''),
      edit('backup/prune-backups.ts', ', ...bases, ...firstBases]', ']'),
    ],
  },
  {
    name: 'embedded backup: a crash during recovery loses an empty segment, and the history with it',
    scenario: 'embedded-backup',
    breaks: ['history-kept'],
    edits: [edit('engine/recovery/recovery.ts', 'hasChangeHistory(env.fs, workdir)', 'false')],
  },
  {
    name: 'migration: the cluster serves the times before it, whose history it never had',
    breaks: ['migrated-whole'],
    edits: [edit('tools/migrate/init.ts', 'migratedAt(region.nowMs)', 'migratedAt(0)')],
  },
  {
    name: 'membership: a move for a merge puts two replicas on one host',
    breaks: ['safe-changes'],
    edits: [TRUST_PD, edit('cluster/pd/schedule/small-neighbours.ts', 'keepsHosts(plan, region, id, store)', 'true')],
  },
];

/** Applies edits to the text of their file. @throws Error unless each search text occurs exactly once */
export function withEdits(source: string, edits: readonly Edit[]): string {
  return edits.reduce((text, { file, search, replace }) => {
    const parts = text.split(search);
    if (parts.length === 2) return parts.join(replace);
    throw new Error(`${file} has this text ${parts.length - 1} times instead of once: ${search}`);
  }, source);
}
