/**
 * What a cluster's log records beside its timestamp: the counters of the events after which the log cannot be continued
 * (the era), and the evidence that the cluster still has the log's history. docs/internals/formats/change-log.md has
 * the text. Pure.
 */

import { NokvError } from '../../../base/errors.js';
import type { ResolvedTs } from './resolved-ts.js';

export type Era = Pick<ResolvedTs, 'bans' | 'restoreRevision' | 'offsetMs'>;

/** The id and the counter of a marker (history-marker.ts). The counter 0, which old logs can have, proves nothing. */
export interface MarkerState {
  readonly id: string;
  readonly counter: number;
}

export interface Position {
  readonly era: Era;
  /** The cluster had no change between this version and the log's timestamp. */
  readonly quietFrom: number;
  readonly marker: MarkerState;
}

const POSITION = /^(\d{1,16}) (\d{1,16}) (\d{1,16}) (\d{1,16}) (\d{1,15}) ([0-9a-f]{16}\S*)$/;

export function encodePosition({ era, quietFrom, marker }: Position): string {
  return [era.bans, era.restoreRevision, era.offsetMs, quietFrom, marker.counter, marker.id].join(' ');
}

/** @throws NokvError NOKV_HISTORY_GONE for the text of another release, so that a new chain begins */
export function decodePosition(text: string): Position {
  const [, ...fields] = POSITION.exec(text) ?? [];
  const id = fields.pop();
  if (id === undefined) throw unproven();
  const [bans = 0, restoreRevision = 0, offsetMs = 0, quietFrom = 0, counter = 0] = fields.map(Number);
  return { era: { bans, restoreRevision, offsetMs }, quietFrom, marker: { id, counter } };
}

export function unproven(): NokvError {
  return gap(
    'The follower cannot continue a log without proof that the cluster still has its history, such as the log of another release',
  );
}

/** All counters only grow, so a lower one comes from a store that is behind. @throws NokvError NOKV_HISTORY_GONE */
export function checkSameEra(era: Era, now: Era): void {
  if (now.bans > era.bans) {
    throw gap('The cluster was recovered from lost stores, which can take back writes');
  }
  if (now.restoreRevision > era.restoreRevision) throw gap('A backup was restored into the cluster');
  if (now.offsetMs > era.offsetMs) throw gap('The time of the cluster was realigned');
}

export function restoreRunning(): NokvError {
  const message = 'Cannot follow the cluster: a backup is being restored into it';
  const hint = 'Wait until "nokv backup restore" has finished. If it no longer runs, run it again';
  return new NokvError('NOKV_REFUSED', message, { hint });
}

const gap = (message: string): NokvError => new NokvError('NOKV_HISTORY_GONE', message);
