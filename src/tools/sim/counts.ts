/** Counters of what happened in a run. */

/** The outcome of a call: it succeeded, it failed without effect, or it may have taken effect. */
export type Outcome = 'done' | 'none' | 'unknown';

export class Counts {
  /** Client calls that succeeded. */
  operations = 0;
  /** Calls with an unknown outcome. */
  unknown = 0;
  /** Calls that failed without effect. */
  failed = 0;
  /** Transactions that moved money. */
  transfers = 0;
  /** Recorded transactions that were acknowledged. */
  transactions = 0;
  /** Acknowledged increments of counters, by transactions and by Redis commands. */
  increments = 0;
  /** Redis transactions with FLUSHDB whose effect was checked. */
  flushes = 0;
  /** Changes that watchers received. */
  changes = 0;
  /** Watches of an embedded database that ended with NOKV_HISTORY_GONE. */
  lostWatches = 0;
  /** Ingests into an embedded database. */
  ingests = 0;
  /** Acquisitions of locks, and those of them whose holder lost the lock before it could release it. */
  locks = 0;
  lostLocks = 0;
  /** Writes that a unique index refused. */
  duplicates = 0;
  /** Calls of `index`, `rebuild` and `dropIndex` that succeeded. */
  indexChanges = 0;
  /** Comparisons of an index with a full scan. */
  indexAudits = 0;
  /** The committed steps of upgrades and of their backfills, and the calls that were refused for their version. */
  upgradeSteps = 0;
  refusedVersions = 0;
  /** Seeds that ran the API workloads. */
  apiSeeds = 0;
  /** Seeds that drew their own constants and timeouts. */
  knobSeeds = 0;
  elections = 0;
  /** Threads that became the owner of a database with `multiProcess`. */
  owners = 0;
  /** Raft snapshots that lagging replicas installed. */
  copies = 0;
  /** The operator's commands: replica removals, additions and leader transfers. */
  removals = 0;
  additions = 0;
  /** Additions that replaced another replica. */
  replacements = 0;
  moves = 0;
  /** Scheduling operators that PD completed. */
  operators = 0;
  /** Clusters with a PD, which issues the timestamps of transactions across regions. */
  ordered = 0;
  /** Region splits. */
  splits = 0;
  /** Region merges. */
  merges = 0;
  /** In-place migrations of an embedded database to a cluster, and their rollbacks. */
  migrations = 0;
  rollbacks = 0;
  /** Full backups, and restores of a backup or a point in time. */
  backups = 0;
  restores = 0;
  /** Restores of the latest state that refused or warned. */
  reportedRestores = 0;
  /** Stretches of a change log that were replayed, and compared with the next full backup. */
  replays = 0;
  /** Prunes by age that removed a backup. */
  prunesByAge = 0;
  /** Copies of a cluster that ran beside their original, and wrote a full backup to its target. */
  clones = 0;
  /** Users that lost their access. */
  revocations = 0;
  kills = 0;
  powerCuts = 0;
  freezes = 0;
  /** Network links that were cut. Each direction counts separately. */
  cuts = 0;
  /** Connections that were broken. */
  resets = 0;
  slowLinks = 0;
  slowDisks = 0;
  clockJumps = 0;
  failedSyncs = 0;
  fullDisks = 0;
  lostDisks = 0;
  /** Disks that were set back to an older image. */
  oldImages = 0;
  /** Stored bytes that were corrupted. */
  flippedBytes = 0;
  /** Stores that `nokv compact --cluster` has compacted to the end. */
  compactedStores = 0;
  /** Commands that steered a cluster during its storm, and steering drills. */
  steerings = 0;
  /** The reads of all stores failed for a while. */
  readOutages = 0;
  /** Faults of PD or of the links to it. */
  pdFaults = 0;
  /** Clients that were killed during a commit. */
  clientKills = 0;
  /** All nodes died at once. */
  blackouts = 0;
  /** The replies to all clients were lost for a while. */
  replyLosses = 0;
  /** PD died before a commit in a cluster without other faults. */
  pdOutages = 0;
  /** One clock was days ahead for a while. */
  clockLeaps = 0;
  /** PD lost all its disks. */
  pdRebuilds = 0;
  /** Faults of one node that never ended, each in a cluster of its own. */
  lastingFaults = 0;
  /** Regions that a recovery from a lost majority rebuilt, and those of them that no survivor had. */
  recoveredRegions = 0;
  emptyRegions = 0;
  /** Transactions that such a recovery decided. */
  rolledForward = 0;
  rolledBack = 0;
  /** Disks that were read and compared. */
  replicas = 0;
  /** Keys whose history was too hard to decide. */
  undecided = 0;
  /** Events of the world. */
  events = 0;
  simulatedSeconds = 0;

  /** Counts the outcome of a call, and returns it. */
  tally(outcome: Outcome): Outcome {
    if (outcome === 'done') this.operations++;
    else if (outcome === 'none') this.failed++;
    else this.unknown++;
    return outcome;
  }

  add(other: Counts): void {
    for (const [name, value] of Object.entries(other) as [keyof this, number][]) {
      (this[name] as number) += value;
    }
  }

  /** The total number of faults injected into the machines and the network. */
  get faults(): number {
    return (
      this.kills +
      this.powerCuts +
      this.freezes +
      this.cuts +
      this.resets +
      this.slowLinks +
      this.slowDisks +
      this.clockJumps +
      this.failedSyncs +
      this.fullDisks +
      this.lostDisks +
      this.oldImages +
      this.flippedBytes +
      this.readOutages +
      this.pdFaults +
      this.clientKills +
      this.blackouts +
      this.replyLosses +
      this.clockLeaps +
      this.pdRebuilds +
      this.lastingFaults +
      this.pdOutages
    );
  }
}
