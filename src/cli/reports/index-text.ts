/** Describes indexes for `nokv index list` and the shell. */

import type { IndexInfo } from '../../library/indexes/types.js';

/** An index, as --json prints it. An option appears only if the index has it. */
export interface ListedIndex extends Pick<IndexInfo, 'name' | 'fields' | 'unique' | 'state'> {
  readonly ignore_case?: readonly string[];
  readonly each?: string;
  readonly sparse?: true;
  readonly backfilled_rows: number | null;
}

export function listedIndex({ backfilledRows, ignoreCase = [], each, sparse, ...index }: IndexInfo): ListedIndex {
  return {
    ...index,
    ...(ignoreCase.length > 0 && { ignore_case: ignoreCase }),
    ...(each !== undefined && { each }),
    ...(sparse === true && { sparse }),
    backfilled_rows: backfilledRows ?? null,
  };
}

/** Returns the fields, followed by the options if there are any: "tags,createdAt (each: tags; sparse)". */
export function fieldsText({ fields, ignore_case: folded, each, sparse }: ListedIndex): string {
  const options = [
    ...(folded === undefined ? [] : [`ignoreCase: ${folded.join(',')}`]),
    ...(each === undefined ? [] : [`each: ${each}`]),
    ...(sparse === true ? ['sparse'] : []),
  ];
  return fields.join(',') + (options.length === 0 ? '' : ` (${options.join('; ')})`);
}
