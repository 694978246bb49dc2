/** Runs shell commands from `--exec` or standard input. The first error stops the script and reports its position. */
import { NokvError } from '../../base/errors.js';
import { failureOf } from '../command/failure.js';
import type { Shell } from './shell.js';

/** `where` labels positions in errors, as in "line 3" or "--exec 2". @throws NokvError; the signal's reason on abort */
export async function runScript(
  shell: Shell,
  lines: Iterable<string> | AsyncIterable<string>,
  where: 'line' | '--exec',
  signal: AbortSignal,
): Promise<void> {
  let number = 0;
  for await (const line of lines) {
    number++;
    try {
      if (!(await shell.store.keepingWriter(() => shell.execute(line, signal)))) break;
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
