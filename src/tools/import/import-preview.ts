/**
 * The dry run of an import. It takes the same steps as the import, in transactions that write nothing, and counts what
 * they would do.
 */

import { formatCountOf } from '../../base/text/units.js';
import type { CollectionKeys } from '../../library/indexes/collection-keys.js';
import { DryRun } from '../../library/indexes/tools/dry-run.js';

export class ImportPreview {
  newRows = 0;
  /** The rows that would be replaced or merged. */
  replacedRows = 0;
  readonly #dry: DryRun;
  readonly #onWarning: (text: string) => void;
  #isFull = false;

  private constructor(dry: DryRun, onWarning: (text: string) => void) {
    this.#dry = dry;
    this.#onWarning = onWarning;
  }

  static async open(
    keys: CollectionKeys,
    isDefined: boolean,
    onWarning: (text: string) => void,
  ): Promise<ImportPreview> {
    const { indexes = [] } = (isDefined ? await keys.readableDefinition(keys.host.store) : undefined) ?? {};
    const dry = new DryRun(keys, { indexes }, isDefined ? keys.format.prefix : keys.plainPrefix);
    return new ImportPreview(dry, onWarning);
  }

  /** The keys of the collection, whose transactions write nothing. */
  get keys(): CollectionKeys {
    return this.#dry.keys;
  }

  /** Implements `ImportWriterOptions.onWritten`. */
  readonly count = (isNew: boolean): void => {
    if (this.#dry.isFull && !this.#isFull) {
      this.#isFull = true;
      this.#onWarning(
        `the dry run remembers only the first ${formatCountOf(this.newRows + this.replacedRows, 'row')}, ` +
          'so it may misjudge the unique values that later lines repeat',
      );
    }
    if (isNew) this.newRows++;
    else this.replacedRows++;
  };
}
