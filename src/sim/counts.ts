/** What happened in a run. */
export class Counts {
  /** Calls of clients that were answered. */
  operations = 0;
  /** Of unknown outcome. */
  unknown = 0;
  /** Nothing was done. */
  failed = 0;
  /** Transactions that moved money. */
  transfers = 0;
  /** Recorded ones that were answered. */
  transactions = 0;
  /** Acknowledged increments of counters, by transactions and by Redis commands. */
  increments = 0;
  /** Redis transactions with FLUSHDB whose effect was checked. */
  flushes = 0;
  /** Changes that watchers received. */
  changes = 0;
  /** Seeds that ran the API workloads. */
  apiSeeds = 0;
  /** Seeds that drew their own constants and timeouts. */
  knobSeeds = 0;
  elections = 0;
  /** Whole copies that members took over which were too far behind. */
  copies = 0;
  /** By an operator: members taken out, put in, and asked to lead. */
  removals = 0;
  additions = 0;
  /** Additions in the place of another member. */
  replacements = 0;
  moves = 0;
  /** What the control plane has done with regions. */
  operators = 0;
  /** Clusters with a control plane, which orders what is in several regions. */
  ordered = 0;
  /** Regions that became two. */
  splits = 0;
  /** Regions that became part of others. */
  merges = 0;
  /** Databases that became the first replica in place, and those that went back. */
  migrations = 0;
  rollbacks = 0;
  kills = 0;
  powerCuts = 0;
  freezes = 0;
  /** Ways that were cut, in one direction each. */
  cuts = 0;
  /** Connections that were broken. */
  resets = 0;
  slowLinks = 0;
  slowDisks = 0;
  clockJumps = 0;
  failedSyncs = 0;
  fullDisks = 0;
  lostDisks = 0;
  /** Of the control plane and the way to it. */
  pdFaults = 0;
  /** In the middle of a commit. */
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
  /** Disks that were read and compared. */
  replicas = 0;
  /** Keys whose history was too hard to decide. */
  undecided = 0;
  /** Events of the world. */
  events = 0;
  simulatedSeconds = 0;

  add(other: Counts): void {
    for (const [name, value] of Object.entries(other) as [keyof this, number][]) {
      (this[name] as number) += value;
    }
  }

  /** Everything that was done to the machines and the network. */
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
      this.pdFaults +
      this.clientKills +
      this.blackouts +
      this.replyLosses +
      this.clockLeaps +
      this.pdRebuilds +
      this.pdOutages
    );
  }
}
