/** What a follower concludes from the messages of its leader about entries that it has acknowledged. */

import { describe, expect, it } from 'vitest';
import { LostLogDetector } from '../../../../src/cluster/raftstore/repair/lost-log.js';
import { HardState, Message, MSG_APP, MSG_HEARTBEAT } from '../../../../src/raft/core/index.js';
import type { RegionLog } from '../../../../src/raft/log/region-log.js';

/** A follower in `term` whose entries have the given terms. Entry 1 is committed. */
function follower(term: number, terms: readonly number[]) {
  const log = {
    offset: 0,
    hardState: new HardState(term, 0, 1),
    lastIndex: () => terms.length,
    term: (index: number) => terms[index - 1],
    matches: (index: number, wanted: number) => terms[index - 1] === wanted,
  };
  return { term, log: log as unknown as RegionLog };
}

const message = (type: number, fields: Partial<Message>): Message => Object.assign(new Message(type, 1), fields);

describe('LostLogDetector', () => {
  it.each([
    ['a log that has the acknowledged entries', 2, 3, ''],
    ['a new leader, which has no acknowledgement yet', 3, 0, ''],
    ['a deposed leader', 1, 9, ''],
    ['a short log', 2, 4, 'it has acknowledged entry 4, but its log ends at 3'],
    ['a forgotten term', 3, 2, 'it has answered in term 3, but is in term 2'],
  ])('judges a heartbeat: %s', (_name, term, commit, loss) => {
    const heartbeat = message(MSG_HEARTBEAT, { term, commit });
    expect(new LostLogDetector().inspect(follower(2, [1, 1, 2]), heartbeat)).toBe(loss);
    expect(heartbeat.commit).toBe(commit);
  });

  it('lets no heartbeat commit entries of an older term, and finds the loss at the next append', () => {
    const [detector, peer] = [new LostLogDetector(), follower(3, [1, 2, 2, 2])];
    const append = (index: number, logTerm: number): string =>
      detector.inspect(peer, message(MSG_APP, { term: 3, index, logTerm }));
    expect(append(3, 3)).toBe('');
    const heartbeat = message(MSG_HEARTBEAT, { term: 3, commit: 3 });
    expect(detector.inspect(peer, heartbeat)).toBe('');
    expect(heartbeat.commit).toBe(0);
    expect([append(3, 2), append(4, 3)]).toEqual(['', '']);
    expect(append(3, 3)).toBe('it has acknowledged entry 3, but has another entry there');
  });
});
