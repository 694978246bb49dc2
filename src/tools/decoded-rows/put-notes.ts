/**
 * Finds the effects of a `put` that its user may not intend: a new collection, whose name may be misspelt, and dropped
 * fields.
 */

import type { RowStore } from '../row-store/row-store.js';
import { isShownAsJson, type ViewFlags } from './app-view.js';
import { firstRows, formatPath, prefixOfPath } from './collections.js';
import { sampleOr } from './encoding-sample.js';
import { RowFields } from './row-fields.js';

/** A note names at most this many fields. */
const NAMED_MAX = 20;
const OPENING_BRACE = 0x7b;

/**
 * Call it before the write, and print the notes after it. A read that fails yields no note, and never fails the
 * command. `flags` come from `withDefinition`, and `key` and `value` are stored bytes.
 */
export function putNotes(store: RowStore, flags: ViewFlags, key: Uint8Array, value: Uint8Array): Promise<string[]> {
  const { collection, 'column-family': columnFamily = 'default' } = flags;
  const find = async (): Promise<string[]> => {
    if (collection !== undefined && flags.isDefined !== true) {
      const range = { prefix: prefixOfPath(collection), columnFamily, limit: 1 };
      if ((await firstRows(store, range)).length === 0) return [`created the collection ${formatPath(collection)}`];
    }
    if (!isShownAsJson(flags['value-encoding']) && value[0] !== OPENING_BRACE) return [];
    const stored = await store.get(key, { columnFamily });
    const names = stored && new RowFields(flags['value-encoding']).erased(stored.value, value);
    return names === undefined || names.length === 0 ? [] : [droppedNote(names, '--merge keeps the fields')];
  };
  return sampleOr([], find());
}

/** `remedy` begins a clause that ends with "that you do not give". */
export function droppedNote(names: readonly string[], remedy: string): string {
  const named = names.slice(0, NAMED_MAX).map((name) => JSON.stringify(name));
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '';
  return `dropped the field${names.length > 1 ? 's' : ''} ${named.join(', ')}${more}; ${remedy} that you do not give`;
}
