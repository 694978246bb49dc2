/** An answer as text that is equal for nokv and Redis: what has no order in Redis is sorted. */

import { createHash } from 'node:crypto';
import { type Answer, answerLines } from './command-runner.js';
import { withoutStreamTimes } from './random-stream-command.js';
import { UNORDERED_OF_TABLES } from './random-table-command.js';

const UNORDERED = new Set(['keys', 'scan', 'zscan', ...UNORDERED_OF_TABLES]);

/** `answerLines` shows only the start of a long string, so its digest is put in front. */
function withDigests(answer: Answer): Answer {
  if (Array.isArray(answer)) return (answer as Answer[]).map(withDigests);
  if (!Buffer.isBuffer(answer) || answer.length <= 100) return answer;
  const digest = createHash('sha1').update(answer).digest('hex');
  return Buffer.concat([Buffer.from(`${digest} ${answer.length} `), answer.subarray(0, 100)]);
}

export function comparable(args: readonly Buffer[], answer: Answer): string {
  const hasTimes = /^x(info|pending)$/i.test(String(args[0]));
  const lines = answerLines(withDigests(hasTimes ? withoutStreamTimes(answer) : answer));
  return (UNORDERED.has(String(args[0]).toLowerCase()) ? lines.sort() : lines).join('\n');
}
