/** Asks before what cannot be undone. */
import { createInterface } from 'node:readline/promises';
import { NokvError } from '../../base/errors.js';
import { harmless } from '../../base/harmless-text.js';

/**
 * Resolves when the question is answered with y or yes. `what` begins it: "Delete 5 rows".
 * @throws NokvError NOKV_INVALID for any other answer, and without a terminal to ask on; the reason of the signal
 */
export async function confirm(what: string, signal: AbortSignal): Promise<void> {
  const { stdin, stderr } = process;
  if (!stdin.isTTY || !stderr.isTTY) {
    throw new NokvError('NOKV_INVALID', `${what}? There is no terminal to ask on`, {
      hint: 'Give --yes if that is meant',
    });
  }
  const terminal = createInterface({ input: stdin, output: stderr });
  try {
    const answer = await terminal.question(`${harmless(what)}? [y/N] `, { signal });
    if (/^y(es)?$/i.test(answer.trim())) return;
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    terminal.close();
  }
  throw new NokvError('NOKV_INVALID', 'Nothing was deleted', { hint: 'Answer y, or give --yes' });
}
