/** The final steps that sorted set commands share: replying with members, saving a change, and storing a new set. */

import { EVENT_GENERIC, EVENT_ZSET } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { expectWrites } from '../../keyspace/write-limit.js';
import { Double, type Reply } from '../../protocol/reply.js';
import { ROWS_PER_MEMBER } from '../../types/table/member-rows.js';
import type { ScoredMember } from '../../types/zset/score-key.js';
import { SortedSet } from '../../types/zset/sorted-set.js';

export function scoreReply(score: number | undefined): Reply {
  return score === undefined ? null : new Double(score);
}

export function pairReply({ member, score }: ScoredMember): Reply[] {
  return [member, new Double(score)];
}

/** With scores, RESP3 has a pair for each member, and RESP2 one flat array. */
export function membersReply(
  keyspace: Keyspace,
  entries: Iterable<ScoredMember>,
  withScores: boolean,
  isReverse = false,
): Reply[] {
  const reply: Reply[] = [];
  for (const entry of entries) {
    if (!withScores) reply.push(entry.member);
    else if (keyspace.protocol === 3) reply.push(pairReply(entry));
    else if (isReverse) reply.push(new Double(entry.score), entry.member);
    else reply.push(entry.member, new Double(entry.score));
  }
  return isReverse ? reply.reverse() : reply;
}

/** Saves a set that has changed, and sends the keyspace events. */
export function saveSet(keyspace: Keyspace, key: Buffer, set: SortedSet, event: string): void {
  set.save();
  keyspace.notify(EVENT_ZSET, event, key);
  if (set.size === 0) keyspace.notify(EVENT_GENERIC, 'del', key);
}

/** Checks the write limit before the members for `storeSet` are read. @throws as expectWrites */
export function expectStore(keyspace: Keyspace, count: number): void {
  expectWrites(keyspace.view, ROWS_PER_MEMBER * count);
}

/** Replaces a key of any type by `count` members, given in their order. Returns the count. */
export function storeSet(
  keyspace: Keyspace,
  key: Buffer,
  entries: Iterable<ScoredMember>,
  count: number,
  event: string,
): number {
  if (count > 0) {
    const set = new SortedSet(keyspace.replace(key, 'zset'));
    set.fill(entries, count);
    saveSet(keyspace, key, set, event);
  } else if (keyspace.delete(key)) {
    keyspace.notify(EVENT_GENERIC, 'del', key);
  }
  return count;
}
