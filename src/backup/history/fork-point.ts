/**
 * The fork point of a database is the point at which its history has left the change log. It is stored in the field
 * `departure` of a workdir's note, of a chain's origin and of a backup's record. The stored object has no `kind`, which
 * follows from its fields.
 */

import { isJsonObject, type JsonObject } from '../../base/files/json-file.js';

/** A follower is running, or was killed. */
interface FollowingFork {
  readonly kind: 'following';
  readonly chain: string;
  /**
   * The follower's run, and the sequence number at which it opened the chain. Releases up to 0.9.0 do not record them.
   */
  readonly opened?: { readonly run: string; readonly sequence: number } | undefined;
}

/** A follower has stopped after it stored this sequence number. */
interface StoppedFork {
  readonly kind: 'stopped';
  readonly chain: string;
  readonly sequence: number;
}

/** The database was restored to a time. */
interface TimeFork {
  readonly kind: 'time';
  readonly chain: string;
  readonly atMs: number;
}

/** The database was restored from a full backup alone. */
interface BackupFork {
  readonly kind: 'backup';
  /** The last chain of the backed-up database, if the record of the backup names one. */
  readonly chain: string | undefined;
  readonly sequence: number;
  readonly backup: { readonly createdMs: number; readonly run: string | undefined };
  /** Where the backed-up database had left the log, if it had no follower. Releases up to 0.9.0 do not record it. */
  readonly left?: FollowerFork | undefined;
}

export type FollowerFork = FollowingFork | StoppedFork;
export type RestoreFork = TimeFork | BackupFork;
export type ForkPoint = FollowerFork | RestoreFork;

export function isOfRestore(point: ForkPoint | undefined): point is RestoreFork {
  return point?.kind === 'time' || point?.kind === 'backup';
}

/** Returns the stored form of a fork point. */
export function encodeForkPoint(point: ForkPoint | undefined): object | undefined {
  if (point === undefined) return undefined;
  const { kind: _, ...fields } = point;
  return point.kind === 'backup' ? { ...fields, left: encodeForkPoint(point.left) } : fields;
}

/** Returns undefined if the stored form is absent or malformed. */
export function decodeForkPoint(json: unknown): ForkPoint | undefined {
  if (!isJsonObject(json)) return undefined;
  const { sequence, atMs } = json;
  const chain = typeof json['chain'] === 'string' ? json['chain'] : undefined;
  const { createdMs, run }: JsonObject = isJsonObject(json['backup']) ? json['backup'] : {};
  if (typeof createdMs === 'number' && typeof sequence === 'number') {
    const backup = { createdMs, run: typeof run === 'string' ? run : undefined };
    const left = decodeForkPoint(json['left']);
    return { kind: 'backup', chain, sequence, backup, left: isOfRestore(left) ? undefined : left };
  }
  if (chain === undefined) return undefined;
  if (typeof atMs === 'number') return { kind: 'time', chain, atMs };
  if (typeof sequence === 'number') return { kind: 'stopped', chain, sequence };
  return { kind: 'following', chain, opened: decodeOpened(json['opened']) };
}

function decodeOpened(json: unknown): FollowingFork['opened'] {
  const { run, sequence }: JsonObject = isJsonObject(json) ? json : {};
  return typeof run === 'string' && typeof sequence === 'number' ? { run, sequence } : undefined;
}
