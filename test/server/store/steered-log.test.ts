import { expect, it } from 'vitest';
import type { Log } from '../../../src/base/env.js';
import { LOG_LEVELS } from '../../../src/base/text/log-line.js';
import { BLANK_RECORD } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { NO_STEERING } from '../../../src/cluster/rpc/messages/steering.js';
import { SteeredLogs } from '../../../src/server/store/steered-log.js';

it.each([
  [undefined, ['info', 'warn', 'info']],
  ['debug', ['debug', 'debug', 'debug']],
] as const)('overrides the flag %s with the level of the cluster, except in the audit log', (logLevel, usual) => {
  const written: string[] = [];
  const logs = new SteeredLogs({ logLevel }, { write: (level) => void written.push(level) });
  const all = [logs.logWithDefault('info'), logs.logWithDefault('warn'), logs.auditLog];
  const lowestOf = (log: Log): string | undefined => {
    for (const level of LOG_LEVELS) log.write(level, 'event');
    return written.splice(0)[0];
  };
  const node = { record: BLANK_RECORD };
  const set = (value: number): void => {
    node.record = { ...BLANK_RECORD, steering: { ...NO_STEERING, logLevel: { value, revision: 1 } } };
  };
  expect(all.map(lowestOf)).toEqual(usual);
  logs.follow(node);
  set(1 + LOG_LEVELS.indexOf('error'));
  expect(all.map(lowestOf)).toEqual(['error', 'error', usual[2]]);
  set(0);
  expect(all.map(lowestOf)).toEqual(usual);
});
