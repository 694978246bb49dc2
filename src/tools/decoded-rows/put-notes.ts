/**
 * Finds the effects of a `put` that its user may not intend: a new collection, whose name may be misspelt, and dropped
 * fields.
 */

import { isShownAsJson, type RowSource, type ViewFlags } from './app-view.js';
import { firstRows, formatPath, prefixOfPath } from './collections.js';
import { sampleOr } from './encoding-sample.js';
import { RowFields } from './row-fields.js';

/** A note names at most this many fields. */
const NAMED_MAX = 20;
const OPENING_BRACE = 0x7b;

export interface NoteOptions {
  /** The way to merge, as the user would type it. Default: `--merge`. */
  readonly merge?: string;
  /** True to read only the key itself, because a scan would widen the conflicts of a transaction. */
  readonly isInTransaction?: boolean;
}

/**
 * Call it before the write, and print the notes after it. A read that fails yields no note, and never fails the
 * command. `flags` come from `withDefinition`, and `key` and `value` are stored bytes.
 */
export function putNotes(
  store: RowSource,
  flags: ViewFlags,
  key: Uint8Array,
  value: Uint8Array,
  { merge = '--merge', isInTransaction = false }: NoteOptions = {},
): Promise<string[]> {
  const { collection, 'column-family': columnFamily = 'default' } = flags;
  const find = async (): Promise<string[]> => {
    if (collection !== undefined && flags.isDefined !== true && !isInTransaction) {
      const range = { prefix: prefixOfPath(collection), columnFamily, limit: 1 };
      if ((await firstRows(store, range)).length === 0) return [`created the collection ${formatPath(collection)}`];
    }
    if (!isShownAsJson(flags['value-encoding']) && value[0] !== OPENING_BRACE) return [];
    const stored = await store.get(key, { columnFamily });
    const names = stored && new RowFields(flags['value-encoding']).erased(stored.value, value);
    return names === undefined || names.length === 0 ? [] : [droppedNote(names, `${merge} keeps the fields`)];
  };
  return sampleOr([], find());
}

/** `remedy` begins a clause that ends with "that you do not give". */
export function droppedNote(names: readonly string[], remedy: string): string {
  const named = names.slice(0, NAMED_MAX).map((name) => JSON.stringify(name));
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '';
  return `dropped the field${names.length > 1 ? 's' : ''} ${named.join(', ')}${more}; ${remedy} that you do not give`;
}
