/** Commands that nobody types: of `--exec`, or of standard input. The first error ends them, and says where. */
import { NokvError } from '../../base/errors.js';
import { failureOf } from '../command/failure.js';
import type { Shell } from './shell.js';

/** `where`: of the first line, "line 1" or "--exec 1"; the number grows. @throws NokvError; the reason of the signal */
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
      if (!(await shell.execute(line, signal))) break;
    } catch (error) {
      signal.throwIfAborted();
      throw withPlace(error, where, number);
    }
  }
  if (!shell.end()) return;
  throw new NokvError('NOKV_INVALID', 'The transaction was rolled back: there is no commit', {
    hint: 'End it by commit, or by rollback',
  });
}

function withPlace(error: unknown, where: string, number: number): unknown {
  const { code, message, hint, details, isDefect } = failureOf(error);
  if (isDefect || code === 'NOKV_INTERNAL' || code === 'NOKV_INTERRUPTED') return error;
  return new NokvError(code, `${where} ${number}: ${message}`, {
    hint,
    details: { ...details, line: number },
  });
}
