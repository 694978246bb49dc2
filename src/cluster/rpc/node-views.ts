/** The views that a store or PD member answers itself. It passes the names of all other views on to the PD leader. */

import type { KeyHistory } from '../../base/crypto/key-file.js';
import type { DurationMetrics } from '../../base/time/duration-histogram.js';

/** The name of the view that returns a NodeSummary. Its size does not depend on the number of regions. */
export const NODE_VIEW = 'node';
/** The name of the view that returns the node's stats, without keys (base/text/redacted-copy.ts). */
export const NODE_STATS_VIEW = 'node-stats';

/** True for the views that describe one node. No other node may answer them in its place. */
export const isNodeView = (name: string): boolean => name === NODE_VIEW || name.startsWith(`${NODE_VIEW}-`);

/** Returns a view as JSON, or undefined if it is not one of the node's own, or if the node is shutting down. */
export type LocalViews = (name: string) => string | undefined;

/** The name of the view that returns a list of FolderKeys. It has the ids of keys, which are not secret. */
export const NODE_KEYS_VIEW = 'node-keys';

/** The keys of a node's workdir, or of a folder that `stores rejoin` has set aside in it. */
export interface FolderKeys {
  readonly path: string;
  readonly isSetAside: boolean;
  /** `unreadable` means that the node has found no intact key file, although the files may be encrypted. */
  readonly state: 'encrypted' | 'plain' | 'unreadable';
  /** Empty if it is not known. */
  readonly dataKeyId: string;
  /** The keys that open the present key files. */
  readonly keyIds: readonly string[];
  readonly history: KeyHistory;
}

export interface NodeSummary {
  /** The release of nokv, such as "0.5.0". */
  readonly version: string;
  /** The version of Node.js and the platform. */
  readonly runtime: string;
  /** When the process began to serve, in milliseconds since 1970. */
  readonly startedMs: number;
  /** The latencies since then, by kind of call. */
  readonly latency: Readonly<Record<string, DurationMetrics>>;
  /**
   * The number of seconds within RECENT_SLOW_MS in which a slow request has ended. Absent in 0.10.0, which records no
   * slow requests.
   */
  readonly slowSeconds?: number | undefined;
  /** The dates of the certificate or its CA, whichever is due for renewal first. Absent without TLS. */
  readonly certificate?: { readonly renewMs: number; readonly expiresMs: number } | undefined;
  /** The private files that all users of the machine may read. */
  readonly exposedFiles: readonly string[];
  /** The folders with the plain files that `stores rejoin` has set aside. Only an encrypted store reports them. */
  readonly plainFolders?: readonly string[] | undefined;
  /** The time of the snapshot of the cluster's last full backup, or 0 if none is known. */
  readonly lastBackupMs: number;
  /** The lag of the change log. Absent if no backup follower has reported it since the node started. */
  readonly logLagMs?: number | undefined;
  /** Present only for a PD member. */
  readonly isPdLeader?: boolean | undefined;
  /** The URL on which a PD member's cluster page listens. Its host may stand for all addresses of the machine. */
  readonly pageUrl?: string | undefined;
}
