/** An answer as text that is equal for nokv and Redis: what has no order in Redis is sorted. */
import { type Answer, answerLines } from './command-runner.js';
import { withoutStreamTimes } from './random-stream-command.js';
import { UNORDERED_OF_TABLES } from './random-table-command.js';

const UNORDERED = new Set(['keys', 'scan', 'zscan', ...UNORDERED_OF_TABLES]);

export function comparable(args: readonly Buffer[], answer: Answer): string {
  const hasTimes = /^x(info|pending)$/i.test(String(args[0]));
  const lines = answerLines(hasTimes ? withoutStreamTimes(answer) : answer);
  return (UNORDERED.has(String(args[0]).toLowerCase()) ? lines.sort() : lines).join('\n');
}
