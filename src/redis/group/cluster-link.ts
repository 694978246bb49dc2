/**
 * The services of a cluster that its gateways use to act as one server. backend/relay/gateway-link.ts implements them.
 */

export interface ListedRow {
  /** The rest of the name after the prefix. */
  readonly name: string;
  readonly value: Uint8Array;
  /** The remaining time to live. */
  readonly leftMs: number;
}

/**
 * Named rows that all gateways of a cluster can read and write. Redis clients cannot see them, and backups do not
 * contain them. Every method is linearizable, and rejects with a NokvError as a read or write of the cluster does.
 */
export interface SharedRows {
  get(names: readonly string[]): Promise<(Uint8Array | undefined)[]>;
  put(name: string, value: Uint8Array, ttlMs: number): Promise<void>;
  /**
   * Writes a row without a TTL, if its value is `before`. An undefined `before` requires an absent row. Returns false
   * otherwise.
   */
  replace(name: string, before: Uint8Array | undefined, after: Uint8Array): Promise<boolean>;
  /** Returns the first 1,000 rows whose names begin with the prefix. */
  list(prefix: string): Promise<ListedRow[]>;
  /** Deletes the rows whose names begin with the prefix, in several steps if there are many. */
  clear(prefix: string): Promise<void>;
}

export interface Replication {
  /** The replicas that hold the tracked writes, beside the leader. */
  readonly replicas: number;
  /** The number that `replicas` has when all replicas have caught up. */
  readonly replicasMax: number;
}

/** Counts for WAIT. No method rejects. */
export interface ReplicaCounts {
  /** The number of replicas that hold every write by the time it is acknowledged, beside the leader. */
  guaranteed(): number | Promise<number>;
  /** Returns a function that measures the replication of the writes that were acknowledged before its first call. */
  track(): () => Promise<Replication>;
}

export interface ClusterLink {
  /** The name of the machine on which this gateway runs. */
  readonly hostName: string;
  readonly replicas: ReplicaCounts;
  /** The calls of these rows queue with the commands of clients, and have the same timeout. */
  readonly rows: SharedRows;
  /** The same rows for background work. These calls do not queue behind commands, and time out after two seconds. */
  readonly urgentRows: SharedRows;
  /** Resolves to true if any region answers a read. It never rejects. */
  canServe(): Promise<boolean>;
  /**
   * Returns the address at which the clients of other gateways can reach a listener. Returns undefined if it is on
   * loopback although the cluster has other machines, or if the machine's address is not known yet.
   */
  publicAddressOf(listener: string): string | undefined;
}
