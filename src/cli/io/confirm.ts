/** Asks the user to confirm an irreversible action. */

import { createInterface } from 'node:readline/promises';
import { NokvError } from '../../base/errors.js';
import { harmless } from '../../base/text/harmless-text.js';

/**
 * Resolves if the user answers y or yes. `what` is the question, such as "Delete 5 rows", and `declined` is the error
 * otherwise.
 * @throws NokvError NOKV_INVALID for any other answer or without a terminal; the signal's reason on abort
 */
export async function confirm(what: string, signal: AbortSignal, declined = 'Nothing was deleted'): Promise<void> {
  const { stdin, stderr } = process;
  if (!stdin.isTTY || !stderr.isTTY) {
    throw new NokvError('NOKV_INVALID', `${what}? Cannot ask without a terminal`, {
      hint: 'Give --yes to confirm',
    });
  }
  const terminal = createInterface({ input: stdin, output: stderr });
  // The prompt reads Ctrl-C as a key, so the terminal sends no signal.
  terminal.on('SIGINT', () => process.emit('SIGINT', 'SIGINT'));
  // The question stays open if the input ends, and under Deno also after Ctrl-D. Both decline.
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  try {
    const question = terminal.question(`${harmless(what)}? [y/N] `, { signal });
    const answer = await Promise.race([closed, question]);
    if (/^y(es)?$/i.test(answer.trim())) return;
  } catch (error) {
    signal.throwIfAborted();
    // Under Node and Bun, Ctrl-D rejects the question with an AbortError.
    if (!(error instanceof Error && error.name === 'AbortError')) throw error;
  } finally {
    terminal.close();
  }
  throw new NokvError('NOKV_INVALID', declined, { hint: 'Answer y, or give --yes' });
}
