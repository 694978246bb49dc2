/**
 * Named places at which a test can kill, freeze or delay a real process, like the failpoints of etcd and TiKV. The
 * simulator aims its faults at the same places. An ordinary Env has no failpoints, so every call site reads
 * `env.failpoints?.hit(…)`.
 */

export const FAILPOINTS = [
  // The coordinator of a two-phase commit, which is a client or a Redis gateway.
  'before-prewrite',
  'after-prewrite',
  'before-commit',
  'after-commit',
  // Every replica, before and after it writes the engine batch that applies the entry.
  'before-split',
  'after-split',
  'before-merge-prepare',
  'after-merge-prepare',
  'before-merge-commit',
  'after-merge-commit',
  'before-merge-rollback',
  'after-merge-rollback',
  // The receiver of a Raft snapshot, before and after the manifest edit that replaces its rows.
  'before-snapshot-install',
  'after-snapshot-install',
  // A migration, after it has recorded the stage in MIGRATION_PROGRESS.json.
  'migrate-mode-preparing-written',
  'migrate-local-catalog-persisted',
  'migrate-raft-seed-initialized',
  'migrate-seeded-finalized',
  'migrate-expand-rollout-started',
  'migrate-expand-target-pending',
  'migrate-expand-target-hosted',
  'migrate-transfer-leader-started',
  'migrate-transfer-leader-finished',
  'migrate-remove-peer-started',
  'migrate-remove-peer-finished',
  'migrate-rollback-started',
  'migrate-rolled-back',
] as const;

export type Failpoint = (typeof FAILPOINTS)[number];

export interface Failpoints {
  /**
   * Announces that the process has reached a failpoint. `key` is the primary key, at the points of a two-phase commit.
   */
  hit(point: Failpoint, key?: Uint8Array): void;
}
