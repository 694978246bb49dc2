/** Runs shell commands from `--exec` or standard input. The first error stops the script and reports its position. */

import { NokvError } from '../../base/errors.js';
import { failureOf } from '../command/failure.js';
import type { Output } from '../io/output.js';
import type { Shell } from './shell.js';

/** `where` labels positions in errors, as in "line 3" or "--exec 2". @throws NokvError; the signal's reason on abort */
export async function runScript(
  shell: Shell,
  lines: Iterable<string> | AsyncIterable<string>,
  where: 'line' | '--exec',
  signal: AbortSignal,
  output: Pick<Output, 'onPause'> = { onPause: undefined },
): Promise<void> {
  let number = 0;
  for await (const line of lines) {
    number++;
    try {
      const goesOn = await shell.store.keepingWriter((letGo) => {
        // A pager may wait for any time, and must not keep the application from starting.
        output.onPause = letGo;
        return shell.execute(line, signal);
      });
      if (!goesOn) break;
    } catch (error) {
      signal.throwIfAborted();
      throw withPosition(error, where, number);
    }
  }
  if (!shell.end()) return;
  throw new NokvError('NOKV_INVALID', 'The transaction was rolled back: there is no commit', {
    hint: 'End the transaction with commit or rollback',
  });
}

function withPosition(error: unknown, where: string, number: number): unknown {
  const { code, message, hint, details, isBug } = failureOf(error);
  if (isBug || code === 'NOKV_INTERNAL' || code === 'NOKV_INTERRUPTED') return error;
  return new NokvError(code, `${where} ${number}: ${message}`, {
    hint,
    details: { ...details, line: number },
  });
}
