/** Converts an error for the page. Like the error of a command, the result contains no secret of the process. */

import { failureOf } from '../../command/failure.js';
import type { Problem } from '../shared/messages.js';

/** The shared layers name flags in their hints. The page has controls instead of these flags. */
const FLAGS_OF_ROWS = /--(?:collection|(?:key|value)-(?:format|encoding)|prefix)\b/;
const PAGE_HINT =
  'Check the text and the chosen encodings. A key or a value is JSON, in which a bare word counts as a string';
const UNDECODABLE_HINT =
  'Choose the encoding bytes above the table, which fits every row, or leave that row out with a prefix or a filter';

export function problemOf(error: unknown): Problem {
  const { code, message, hint } = failureOf(error);
  const isAboutFlags = code !== 'NOKV_DENIED' && FLAGS_OF_ROWS.test(hint);
  const own = code === 'NOKV_ENCODING' ? UNDECODABLE_HINT : PAGE_HINT;
  return { code, message, hint: isAboutFlags ? own : hint };
}
