/**
 * What a cluster's log records beside its timestamp: the counters of the events after which the log cannot be continued. The text is
 * the three numbers, separated by spaces. Pure.
 */
import { NokvError } from '../../base/errors.js';
import type { Survey } from './survey-answers.js';

export type Era = Pick<Survey, 'bans' | 'restoreRevision' | 'offsetMs'>;

export function encodeEra({ bans, restoreRevision, offsetMs }: Era): string {
  return `${bans} ${restoreRevision} ${offsetMs}`;
}

/** @throws NokvError NOKV_HISTORY_GONE for the text of another release, so that a new chain begins */
export function decodeEra(text: string): Era {
  const [, ...numbers] = /^(\d{1,16}) (\d{1,16}) (\d{1,16})$/.exec(text) ?? [];
  if (numbers.length === 0) throw gap('This release cannot continue from the position of the log');
  const [bans = 0, restoreRevision = 0, offsetMs = 0] = numbers.map(Number);
  return { bans, restoreRevision, offsetMs };
}

/** All counters only grow, so a lower one comes from a store that is behind. @throws NokvError NOKV_HISTORY_GONE */
export function checkSameEra(era: Era, now: Era): void {
  if (now.bans > era.bans) {
    throw gap('The cluster was recovered from lost stores, which can take back writes');
  }
  if (now.restoreRevision > era.restoreRevision)
    throw gap('A backup was restored into the cluster');
  if (now.offsetMs > era.offsetMs) throw gap('The time of the cluster was realigned');
}

export function restoreRunning(): NokvError {
  const message = 'Cannot follow the cluster: a backup is being restored into it';
  const hint = 'Wait until "nokv backup restore" has finished. If it no longer runs, run it again';
  return new NokvError('NOKV_REFUSED', message, { hint });
}

const gap = (message: string): NokvError => new NokvError('NOKV_HISTORY_GONE', message);
