/**
 * Counts the effects of `import --merge` that its user may not intend, over all rows, and words a warning for each of
 * them. A warning names its fix, and never quotes a value, because a value may be a secret.
 */

import { formatCountOf } from '../../base/text/units.js';
import { FieldCounts } from './field-counts.js';
import { droppedPaths, fieldAt, isPath } from './field-paths.js';
import type { FieldChange, MergedRow } from './row-merger.js';

/** A warning names at most this many keys. */
const NAMED_KEYS_MAX = 5;
/** The number of columns for which the report remembers whether the collection has them. */
const COLUMNS_MAX = 20_000;

export interface MergeReportOptions {
  readonly isDryRun: boolean;
  readonly isDeep: boolean;
  /** With --update-only, the columns have been checked against the whole collection. */
  readonly areColumnsKnown: boolean;
  /** True if the fields are the cells of a CSV file. In JSON, null and empty text are given on purpose. */
  readonly hasCells: boolean;
  /** The fields of the file's values that also hold the key. */
  readonly keyFields: readonly string[];
  /** Formats a stored key for a message. */
  readonly showKey: (key: Uint8Array) => string;
}

export class MergeReport {
  /** Decoded rows that the collection had before the import wrote any. */
  sample: readonly unknown[] = [];
  readonly #options: MergeReportOptions;
  /**
   * Tells whether the collection has a column. The first row decides, because a later line may meet a row that this
   * import has written.
   */
  readonly #isKnown = new Map<string, boolean>();
  readonly #strayFields = new FieldCounts();
  readonly #strayPaths = new FieldCounts();
  readonly #addedKeys = new FieldCounts();
  readonly #blanked = new FieldCounts();
  readonly #dropped = new FieldCounts();
  readonly #newKeys: string[] = [];
  #newRows = 0;
  #hasStoredRows = false;

  constructor(options: MergeReportOptions) {
    this.#options = options;
  }

  /** Implements `ImportWriterOptions.onMerged`. */
  readonly add = (key: Uint8Array, { stored, changes }: MergedRow): void => {
    this.#hasStoredRows ||= stored !== undefined;
    if (stored !== undefined) for (const change of changes) this.#count(change);
    else if (++this.#newRows <= NAMED_KEYS_MAX) this.#newKeys.push(this.#options.showKey(key));
  };

  #count({ path, column, isNew, before, after }: FieldChange): void {
    const { hasCells, keyFields, isDeep } = this.#options;
    for (const name of droppedPaths(path, before, after)) this.#dropped.add(name);
    if (column === undefined) return;
    if (hasCells && isEmpty(after) && !isEmpty(before)) this.#blanked.add(column);
    const isKnown = this.#knows(column, isNew);
    if (!isNew) return;
    if (keyFields.includes(column)) this.#addedKeys.add(column);
    else if (!isKnown) (isPath(column) && !isDeep ? this.#strayPaths : this.#strayFields).add(column);
  }

  #knows(column: string, isNew: boolean): boolean {
    const { areColumnsKnown, isDeep } = this.#options;
    let isKnown = this.#isKnown.get(column);
    if (isKnown !== undefined) return isKnown;
    isKnown = areColumnsKnown || !isNew || this.sample.some((row) => fieldAt(row, column, isDeep) !== undefined);
    if (this.#isKnown.size < COLUMNS_MAX) this.#isKnown.set(column, isKnown);
    return isKnown;
  }

  warnings(): string[] {
    const { isDryRun } = this.#options;
    const does = (verb: string, participle: string): string => (isDryRun ? `would ${verb}` : `has ${participle}`);
    const adds = `the merge ${does('add', 'added')}`;
    const stays = 'An added field stays until you put its row without it';
    const texts: [FieldCounts, (list: string) => string][] = [
      [
        this.#strayPaths,
        (list) =>
          `${adds} ${list} at the top level, because a name with dots is not a path. ${stays}. Give --deep to change nested fields`,
      ],
      [
        this.#strayFields,
        (list) =>
          `${adds} a field that the stored rows do not seem to have: ${list}. ${stays}. ` +
          'Check the spelling, or give --update-only to refuse such a column',
      ],
      [
        this.#addedKeys,
        (list) => `${adds} the key column as a field: ${list}. ${stays}. Give --update-only to leave it out`,
      ],
      [
        this.#blanked,
        (list) =>
          `the merge ${does('overwrite', 'overwritten')} stored values with empty cells: ${list}. Give --omit-empty to keep such values`,
      ],
      [
        this.#dropped,
        (list) => `the merge ${does('drop', 'dropped')} nested fields: ${list}. Give --deep to keep such fields`,
      ],
    ];
    const warnings = texts.filter(([counts]) => !counts.isEmpty).map(([counts, textOf]) => textOf(counts.listed()));
    // All rows of the first import into a collection are new.
    if (this.#newRows === 0 || (this.sample.length === 0 && !this.#hasStoredRows)) return warnings;
    const keys = this.#newKeys.join(', ') + (this.#newRows > NAMED_KEYS_MAX ? ', ...' : '');
    return [
      ...warnings,
      `the merge ${does('create', 'created')} ${formatCountOf(this.#newRows, 'row')} with a new key: ${keys}. ` +
        `${isDryRun ? '' : 'Delete a wrong row with "nokv del". '}Give --update-only to leave out such lines`,
    ];
  }
}

function isEmpty(value: unknown): boolean {
  return value === undefined || value === null || (typeof value === 'string' && value.trim() === '');
}
