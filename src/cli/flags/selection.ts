/**
 * Keeps a command that changes rows from ignoring a variable that selects rows. An operator who has exported such a
 * variable sees only the selected rows in `nokv get` and `nokv scan`, and expects a write in the same shell to stay
 * among them. The parser refuses a flag that a command lacks, and this module does the same for the flag's variable.
 */

import type { FlagInput } from '@oclif/core/interfaces';
import { NokvError } from '../../base/errors.js';
import { ambiguousNameOf, isSet } from './variables.js';

/** The static property with which a command declares that it changes rows. */
export interface SelectionRules {
  /**
   * `unaffectedBy` lists the variables, as NAME or NAME=VALUE, that the command can ignore without leaving the
   * selection.
   */
  readonly changesRows?: { readonly unaffectedBy: readonly string[] };
}

/** The variables that say where a key is stored, each with the values that leave it where it is by default. */
const KEY_SPACES: Readonly<Record<string, readonly string[]>> = {
  NOKV_COLLECTION: [],
  NOKV_COLUMN_FAMILY: ['default'],
  NOKV_KEY_ENCODING: ['bytes', 'utf8'],
  NOKV_REDIS_DB: [],
};

/**
 * The variables that narrow the rows of a prefix. They do not concern a command whose arguments or input name each key.
 */
const BOUNDS: readonly string[] = [
  'NOKV_FROM_KEY',
  'NOKV_TO_KEY',
  'NOKV_ROW_LIMIT',
  'NOKV_ROW_WHERE',
  'NOKV_ROW_CONTAINS',
  'NOKV_READ_AS_OF',
];

/**
 * @throws NokvError NOKV_INVALID if a variable is set that selects rows, and the command has no flag that applies it
 */
export function refuseIgnoredSelection(
  values: Readonly<Record<string, unknown>>,
  flags: FlagInput,
  { changesRows }: SelectionRules,
): void {
  if (changesRows === undefined) return;
  const handled = [...Object.values(flags).map(({ env }) => env), ...changesRows.unaffectedBy];
  for (const own of [...Object.keys(KEY_SPACES), ...(values['prefix'] === undefined ? [] : BOUNDS)]) {
    const variable = isSet(own) ? own : ambiguousNameOf(own);
    if (variable === undefined) continue;
    const value = process.env[variable] ?? '';
    if (handled.includes(own) || handled.includes(`${own}=${value}`) || KEY_SPACES[own]?.includes(value) === true) {
      continue;
    }
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot apply ${variable}: it selects rows, and this command could change others`,
      {
        hint: `Nothing was changed. To run the command without that selection, put ${variable}= in front of it`,
        details: { variable },
      },
    );
  }
}
