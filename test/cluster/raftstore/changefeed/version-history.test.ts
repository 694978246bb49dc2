import { expect, it } from 'vitest';
import { VersionHistory } from '../../../../src/cluster/raftstore/changefeed/version-history.js';

it('does not move the start of a watch back to the commitTs of locks that are resolved later', () => {
  const history = new VersionHistory(0, 100, 40);
  history.noteChange(50);
  history.note(20, 101, 40);
  expect(history.at(10)).toEqual({ version: 100, limit: 39 });
});

it('starts before the later writes of a merged region whose version was lower', () => {
  const [target, source] = [new VersionHistory(0, 100), new VersionHistory(0, 60)];
  source.noteChange(70);
  source.note(20, 70, 0);
  target.absorb(source);
  expect(target.at(10)?.version).toBe(69);
});
