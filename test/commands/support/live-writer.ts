/**
 * A child process that writes batches to a database as fast as it can. Each batch sets all keys to the number of its
 * round.
 */

import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { NokvProcess } from './nokv-process.js';
import { ROOT } from './spawn.js';

export const KEYS = Array.from({ length: 40 }, (_, i) => `key${i}`);

/**
 * Resolves when the writer has written its first rounds. It stops at the end of its input, and prints its last round.
 */
export function startWriter(workdir: string): Promise<NokvProcess> {
  const program = [join(ROOT, 'test/commands/support/live-writer.mjs')];
  const writer = new NokvProcess([workdir], {}, { program, stdio: 'pipe', onEnd: () => undefined });
  onTestFinished(async () => {
    writer.child.stdin?.end();
    await writer.ended;
  });
  return writer.printed('ready');
}
