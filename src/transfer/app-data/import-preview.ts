/** The dry run of an import. It takes the same steps as the import, in transactions that write nothing, and counts what they would do. */
import { formatCountOf } from '../../base/text/units.js';
import type { CollectionKeys } from '../../indexes/collection-keys.js';
import { DryRun } from '../../indexes/tools/dry-run.js';
import { listedNames } from '../csv/column-names.js';
import { shown } from '../lines/row-line.js';
import type { RowFields } from './row-fields.js';

/** Rows that are dictionaries may have any number of names, so the erased fields beyond this many are not counted. */
const ERASED_NAMES_MAX = 1000;

export class ImportPreview {
  newRows = 0;
  /** The rows that would be replaced or merged. */
  replacedRows = 0;
  readonly #dry: DryRun;
  readonly #fields: RowFields;
  readonly #onWarning: (text: string) => void;
  /** The number of rows that would lose each field. */
  readonly #erased = new Map<string, number>();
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
    const { indexes = [] } =
      (isDefined ? await keys.readableDefinition(keys.host.store) : undefined) ?? {};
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
    for (const name of this.#fields.erased(before, after)) {
      const rows = this.#erased.get(name) ?? 0;
      if (rows > 0 || this.#erased.size < ERASED_NAMES_MAX) this.#erased.set(name, rows + 1);
    }
  };

  /** Warns of the fields that the replaced rows would lose. Unlike the comparison at the start, it covers every row. */
  finish(): void {
    if (this.#erased.size === 0) return;
    const list = listedNames(
      [...this.#erased.keys()],
      (name) => `${shown(name)} in ${formatCountOf(this.#erased.get(name) ?? 0, 'row')}`,
    );
    this.#onWarning(
      `the import would erase ${list}. Give --merge to keep the stored fields that the file lacks`,
    );
  }
}
