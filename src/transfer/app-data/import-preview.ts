/**
 * The dry run of an import. It takes the same steps as the import, in transactions that write nothing, and counts what
 * they would do.
 */

import { formatCountOf } from '../../base/text/units.js';
import type { CollectionKeys } from '../../indexes/collection-keys.js';
import { DryRun } from '../../indexes/tools/dry-run.js';
import { FieldCounts } from './field-counts.js';
import type { RowFields } from './row-fields.js';

export class ImportPreview {
  newRows = 0;
  /** The rows that would be replaced or merged. */
  replacedRows = 0;
  readonly #dry: DryRun;
  readonly #fields: RowFields;
  readonly #onWarning: (text: string) => void;
  /** The number of rows that would lose each field. */
  readonly #erased = new FieldCounts();
  #isFull = false;

  private constructor(dry: DryRun, fields: RowFields, onWarning: (text: string) => void) {
    this.#dry = dry;
    this.#fields = fields;
    this.#onWarning = onWarning;
  }

  static async open(
    keys: CollectionKeys,
    isDefined: boolean,
    fields: RowFields,
    onWarning: (text: string) => void,
  ): Promise<ImportPreview> {
    const { indexes = [] } = (isDefined ? await keys.readableDefinition(keys.host.store) : undefined) ?? {};
    const dry = new DryRun(keys, { indexes }, isDefined ? keys.format.prefix : keys.plainPrefix);
    return new ImportPreview(dry, fields, onWarning);
  }

  /** The keys of the collection, whose transactions write nothing. */
  get keys(): CollectionKeys {
    return this.#dry.keys;
  }

  /** Implements `ImportWriterOptions.onWritten`. */
  readonly count = (before: Uint8Array | undefined, after: Uint8Array): void => {
    if (this.#dry.isFull && !this.#isFull) {
      this.#isFull = true;
      this.#onWarning(
        `the dry run remembers only the first ${formatCountOf(this.newRows + this.replacedRows, 'row')}, ` +
          'so it may misjudge the keys and unique values that later lines repeat',
      );
    }
    if (before === undefined) {
      this.newRows++;
      return;
    }
    this.replacedRows++;
    for (const name of this.#fields.erased(before, after)) this.#erased.add(name);
  };

  /** Warns of the fields that the replaced rows would lose. Unlike the comparison at the start, it covers every row. */
  finish(): void {
    if (this.#erased.isEmpty) return;
    this.#onWarning(
      `the import would erase ${this.#erased.listed()}. Give --merge to keep the stored fields that the file lacks`,
    );
  }
}
