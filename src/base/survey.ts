/** The facts that `nokv doctor` and `nokv top` work from, as plain data. The server layer gathers them; the command line judges them. */

/** A file that is not as it should be. The kinds are those of engine/inspect/findings.ts. */
export interface FileProblem {
  readonly kind: string;
  readonly file: string;
  readonly offset: number;
  readonly what: string;
}

export interface DiskSurvey {
  /** null: the system does not say. */
  readonly freeBytes: number | null;
  /** Writes are refused when less is free. */
  readonly reserveBytes: number;
}

export interface WorkdirSurvey extends DiskSurvey {
  readonly path: string;
  /** A path beside it that does not exist. */
  readonly sparePath: string;
  /** `copied`: its LOCK file is a copy. `locked`: by a process that cannot be seen from here. `unreadable`: its manifest is. */
  readonly state:
    'stopped' | 'running' | 'crashed' | 'copied' | 'locked' | 'restoring' | 'unreadable';
  /** The process that the LOCK file names; '' for none. */
  readonly holder: string;
  readonly role: 'standalone' | 'migrating' | 'node';
  readonly problems: readonly FileProblem[];
  readonly totalBytes: number;
  readonly walBytes: number;
  readonly orphanBytes: number;
  /** What `nokv compact` and `nokv vlog gc` would give back; 0 when the tables were not read. */
  readonly compactBytes: number;
  readonly collectBytes: number;
}

/** Rows a second, as leaders count them. */
interface Load {
  readonly reads: number;
  readonly writes: number;
}

export interface StoreSurvey extends DiskSurvey, Load {
  readonly id: number;
  readonly address: string;
  /** `down`: it does not answer. Otherwise as the control plane sees it, or `up`. */
  readonly state: string;
  readonly regions: number;
  readonly leaders: number;
  readonly bytes: number;
}

export type RegionTrouble = 'no-leader' | 'down-peer' | 'lagging' | 'few-replicas' | 'old-lock';

export interface RegionSurvey extends Load {
  readonly id: number;
  /** Its first key, printable; '' for the first region. */
  readonly start: string;
  /** Id of the store; null: none. */
  readonly leader: number | null;
  readonly bytes: number;
  readonly troubles: readonly RegionTrouble[];
}

export interface ClusterSurvey {
  readonly stores: readonly StoreSurvey[];
  readonly regions: readonly RegionSurvey[];
  /** Ranges of keys that no answering store has, printable. */
  readonly gaps: readonly string[];
  readonly controlPlane: 'up' | 'down' | 'none';
  /** Why it is down. */
  readonly controlPlaneError: string;
  /** Empty when it is down, or a node is too old to tell. */
  readonly controlPlaneMembers: readonly ControlPlaneMember[];
  /** What the control plane should do and cannot, in words. */
  readonly blockedMoves: readonly string[];
  readonly clocks: ClockSurvey;
  /** What `nokv regions explain` says. Each call looks at all regions. */
  explain(regionId: number): readonly string[];
}

/** Only differences of more than a few seconds count. Stores of older releases do not report their clocks. */
export interface ClockSurvey {
  /** How far the cluster time is ahead of the clocks of the stores; 0: it is not. */
  readonly leadMs: number;
  /** Stores whose clocks differ from those of the others. `aheadMs` is negative for a clock that is behind. */
  readonly wrongClocks: readonly { readonly id: number; readonly aheadMs: number }[];
}

/** As the leader of the control plane sees it. */
export interface ControlPlaneMember {
  readonly id: number;
  readonly address: string;
  readonly isUp: boolean;
}
